# Compares a release with its checksums, modes and owners.

# Sets $login_owner to the numeric owner and group of $1.
read_login_owner() { login_owner=$(stat -c %u:%g "$1"); }
# Completes the declared owner $1 into $full_owner.
resolve_owner() {
	case $1 in -) full_owner=$login_owner ;; *:*) full_owner=$1 ;; *) full_owner=$1:${login_owner#*:} ;; esac
}
# Prints the paths that differ from their argument, which is "MODE OWNER PATH".
print_wrong_attributes() {
	local line paths="" actual
	for line; do paths=$paths${line#* * }$nl; done
	actual=$nl$(stat -c "%f %U:%G %n$nl%f %u:%g %n$nl%f %U:%g %n$nl%f %u:%G %n" -- $paths)$nl
	for line; do case $actual in *"$nl$line$nl"*) ;; *) say "${line#* * }" ;; esac done
}
# Prints the paths that the output $1 of "sha256sum -c" names as failed.
print_failed_sums() {
	local line
	for line in $1; do case $line in *": OK") ;; *) line=${line#./} && say "${line%: FAILED*}" ;; esac done
}

# Whether the symbolic link $1 has its recorded target. Only a dangling link needs a process.
has_recorded_target() {
	read_line "links/$1"
	[ "$1" -ef "${1%/*}/$first_line" ] || [ "$(readlink "$1")" = "$first_line" ]
}
# Adds the files of a batch to $expected. Name lookups are slow, so one file stands for a large, uniform batch.
expect_batch() {
	local path first all
	resolve_owner "$batch_owner"
	[ "$batch_mode" != a1ff ] || for path; do has_recorded_target "$path" || say "$path"; done
	if [ $# -gt 20 ] && all=$(stat -c "%f %u:%g" -- "$@"); then
		# Takes the first line. "%%" would need quadratic time.
		for first in $all; do break; done
		# The two orders are equal only if every line is the first.
		if [ "$first$nl$all" = "$all$nl$first" ]; then
			[ "$first" != "$batch_mode $full_owner" ] || return 0
			[ "$(print_wrong_attributes "$batch_mode $full_owner $1")" ] || return 0
		fi
	fi
	for path; do expected="$expected$batch_mode $full_owner $path$nl"; done
}

# Whether path $1, or one of its parents below the directory of its service, is a symbolic link.
is_linked() {
	local path="$1"
	until [ -L "$path" ]; do
		case $path in services/*/*/*) path=${path%/*} ;; *) return 1 ;; esac
	done
}
# Prints the files of a batch that must not be opened. With $refuses_links, so are those that a link leads to.
print_special_files() {
	local path
	[ "$batch_mode" != a1ff ] || return 0
	for path; do
		if [ "${refuses_links-}" ] && is_linked "$path"; then
			say "$path"
		else
			[ -f "$path" ] || [ -d "$path" ] || [ ! -e "$path" ] || say "$path"
		fi
	done
}
# Stands for a part of the checksums that cannot be read.
print_failing_sum() { say "$nl$request_sums  ./plan"; }
# Prints the sums file $1 without the skipped services.
print_verified_sums() {
	local range
	say "$request_sums  ./sums"
	[ "$skipped" ] || { cat "$1" || print_failing_sum; return; }
	for range in $request_verified; do
		print_range "$1" "${range% *}" "${range#* }" || print_failing_sum
	done
}
# Whether the working directory matches the sums file $1, by two processes that take alternate lines. sed is optional.
passes_in_parallel() {
	local status=0
	printf "%s  ./sums\n" "$request_sums" | sha256sum -c || return 1
	{ LC_ALL=C sed -n "p;n" "$1" || print_failing_sum; } | check_other_files &
	{ LC_ALL=C sed -n "n;p" "$1" || print_failing_sum; } | check_other_files || status=1
	wait $! && return $status
}
# Checks the working directory against the sums file $1. The files $2 fail unread, since reading a FIFO or a device
# would never end.
check_sums() {
	local special="$2" line
	[ "$special$skipped$large_sums" ] || { printf "%s  ./sums\n" "$request_sums" | sha256sum -c - "$1"; return; }
	[ "$special" ] || { print_verified_sums "$1" | check_other_files; return; }
	for line in "$request_sums  ./sums" $(cat "$1"); do has_line "$special" "${line#*  ./}" || say "$line"; done |
		check_other_files
	for line in $special; do say "$line: FAILED"; done
	return 1
}
# Sets $drift to the files in directory $1 that are missing or differ from the sums of the requested release, which are
# in directory $2. $modified keeps this list.
find_content_drift() {
	local output special parallel_check=""
	drift=""
	select_large_files "$1"
	special=$(cd "$1" && each_batch print_special_files)
	if [ "$request_indexed" ] && [ -z "$special$skipped" ]; then
		(cd "$1" && passes_in_parallel "$2/sums") >/dev/null &
		parallel_check=$!
	fi
	check_large_files "$1"
	{ [ "$parallel_check" ] && wait "$parallel_check"; } || output=$(cd "$1" && check_sums "$2/sums" "$special") || {
		drift=$(print_failed_sums "$output")
		drift=${drift:-sums}$nl
	}
	drift=$drift$large_drift
	modified=$drift
}
# Adds the files in directory $1 whose mode, owner or link target differs from the requested release to $drift.
add_attribute_drift() {
	local path
	for path in $(
		expected=""
		cd "$1" && read_login_owner . && each_batch expect_batch &&
			in_chunks print_wrong_attributes "$expected" || say sums
	); do
		has_line "$drift" "$path" || drift=$drift$path$nl
	done
}
# Removes the files that may differ from $drift: persistent paths, other data, and files that a build rewrote or
# the service may rewrite. The services are in release directory $1, and their declarations in $2.
drop_exempt_drift() {
	local path all="$drift" svc=- exempt=""
	drift=""
	for path in $all; do
		case $path in
		services/"$svc"/*) ;;
		services/*/*) svc=${path#services/} && svc=${svc%%/*} && exempt=$(print_exempt "$1" "$2") ;;
		*) drift=$drift$path$nl && continue ;;
		esac
		is_within "$exempt" "${path#services/"$svc"/}" || is_live_data "$1" "$2" "$path" ||
			is_rewritable "$1" "$2" "$path" || drift=$drift$path$nl
	done
}
print_exempt() {
	each_persistent "$2" print_persistent
	locate_directory "$1" || return 0
	[ ! -s "$record.rewritten" ] || cat "$record.rewritten"
	# A directory that returns may still be the home of carried data.
	is_live "$directory" || { find_pinned && say "$pinned"; }
}
# Sets $drift to the files of release directory $1 that need a repair. $2 has an intact copy of its metadata.
find_drift() {
	local refuses_links=1
	find_content_drift "$1" "$2"
	add_attribute_drift "$1"
	drop_exempt_drift "$1" "$2"
}
# Like find_drift, for the directory of $svc alone.
find_service_drift() {
	local refuses_links=1 batches="$batches" special files
	batches=$(each_batch print_service_batch)
	special=$(cd "$1" && each_batch print_special_files)
	files=$(print_difference "$(each_batch print_paths)" "$special")
	drift=$special$nl$(print_modified "$1" "$1/sums" "$files")$nl
	add_attribute_drift "$1"
	drop_exempt_drift "$1" "$1"
}
print_service_batch() {
	local path paths=""
	for path; do case $path in "services/$svc/"*) paths=$paths$tab$path ;; esac done
	[ -z "$paths" ] || say "$batch_mode$tab$batch_owner$tab-$tab-$tab-$paths"
}
print_paths() { printf "%s\n" "$@"; }

fail_verification() {
	stat -c %f "$root" >/dev/null || fail start - "this machine lacks: stat with -c" missing-tools
	fail verify - "$1 ${drift%%"$nl"*} is modified or missing"
}
# Whether the drifted path $3 of release directory $1 is a file that the running version may rewrite. $2 has the
# declarations. Only an exact name counts, since a pattern or a directory may also match files that need their repair.
is_rewritable() {
	local caches
	is_live "$1/services/$svc" && is_file "$1/$3" && read_caches "$2" && is_named_cache "${3#services/"$svc"/}"
}
