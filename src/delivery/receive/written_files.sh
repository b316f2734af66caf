# Tells the files that an application has written from those of its deployment.
# There may be very many. Appending to a variable takes quadratic time, so lists are printed instead.

# Prints the regular files below the relative directory $1 of the working directory: "+PATH" if newer than the file
# $since, otherwise "=PATH". "*" means that an entry is not clearly older. Skips $caches, $pinned, and hard links into
# the directory $live. A name that a line cannot hold is represented by its directory.
print_files() {
	local entry prefix="$1"
	[ "$since" -nt "./$prefix" ] || say "*"
	set +f
	set -- "$prefix".[!.]* "$prefix"..?* "$prefix"*
	set -f
	for entry; do
		[ ! -L "./$entry" ] && ! has_line "$pinned" "$entry" || continue
		case $entry in *"$nl"*) say "+${prefix:-.}$nl*" && continue ;; esac
		if [ -d "./$entry" ]; then
			is_cache "$entry/" || print_files "$entry/"
		elif [ ! -f "./$entry" ] || [ "./$entry" -ef "$live/$entry" ]; then
			continue
		elif [ "$since" -nt "./$entry" ]; then
			say "=$entry"
		elif is_cache "$entry"; then
			continue
		elif [ ! -f "$since" ] || [ "./$entry" -nt "$since" ]; then
			say "+$entry$nl*"
		else
			say "=$entry$nl*"
		fi
	done
}
# Prints the files of the selected directory, as print_files does. $1 is the value of $live. Runs in a subshell.
print_listing() {
	since=$record.time live=$1
	read_caches "$releases/$new" "$releases/$old"
	find_pinned
	cd "$directory" || exit
	# Only a directory without a build has hard links into the live one.
	{ [ "$live" = /dev/null ] || [ -s "$record.built" ]; } && [ -z "$pinned" ] && read_deployed_time && find_files ||
		print_files ""
}
# Sets $time for "-newermt", which then matches the entries that are not clearly older than the record. Fails without
# GNU find, and for a small directory, which the shell lists faster than a process starts.
read_deployed_time() {
	[ "$request_indexed" ] || [ -s "$record.built" ] && time=$(LC_ALL=C find "$record.time" -printf %T@) || return 1
	# The time has ten decimals, and -newermt needs the nanosecond before it.
	case $time in [1-9]*.??????????) time=${time%?} && time=$((${time%.*}${time#*.} - 1)) ;; *) return 1 ;; esac
	time=@${time%?????????}.${time#"${time%?????????}"}
}
# Does the work of print_files ten times faster.
find_files() {
	local cache_test
	build_cache_test
	LC_ALL=C find . -type l -o -name "*$nl*" -printf "+%h$nl*$nl" -prune -o \
		-type d \( ! -path . $cache_test -prune -o -newermt "$time" -printf "*$nl" \) -o \
		-type f \( ! -newermt "$time" -printf "=%P$nl" -o $cache_test -o \
		-newer "$since" -printf "+%P$nl*$nl" -o -printf "=%P$nl*$nl" \)
}
# Whether the listing of the selected directory would have no "*". That is the usual case, and needs no listing.
is_untouched() {
	local time found caches cache_test
	read_deployed_time || return 1
	read_caches "$releases/$new" "$releases/$old"
	build_cache_test
	# Most entries are old files, which need no comparison with the caches.
	found=$(
		cd "$directory" && LC_ALL=C exec find . -name "*$nl*" -print -quit -o -type f ! -newermt "$time" -o \
			! -path . $cache_test -prune -o ! -type l -newermt "$time" -print -quit
	) && [ -z "$found" ]
}
# Records the files of the selected directory as deployed. Without room for the names, only the time is known.
record_files() {
	umask 077
	(print_listing /dev/null) >"$record.files" || rm -f "$record.files"
	umask 022
}
has_new_files() { ! is_untouched && case $nl$(print_listing /dev/null) in *"$nl+"*) ;; *) return 1 ;; esac }

# Prints the files in listing $1 that were written after the deployment.
print_later_files() {
	local path
	if [ -f "$record.files" ]; then
		{ say "$1" | LC_ALL=C sort -u && cat "$record.files" "$record.files"; } | select_lines -u | cut -b2-
	else
		for path in $1; do case $path in +*) say "${path#+}" ;; esac done | LC_ALL=C sort -u
	fi
}
# Like print_later_files, but a delivered file counts only if it differs from the sums file $2.
print_written() {
	local written delivered path
	written=$(print_later_files "$1")
	[ -f "$2" ] || { say "$written"; return; }
	delivered=$({ for path in $1; do say "services/$svc/${path#?}"; done | LC_ALL=C sort -u && cut -b69- "$2"; } |
		select_lines -d)
	# The checksums do not apply to the files that the build changed.
	# shellcheck disable=SC2013 # IFS is a newline
	[ ! -s "$record.rewritten" ] ||
		delivered=$(print_difference "$delivered" "$(for path in $(cat "$record.rewritten"); do say "services/$svc/$path"; done)")
	for path in $(print_modified "${directory%/services/*}" "$2" "$delivered"); do say "${path#services/"$svc"/}"; done
	[ -z "$written" ] || print_difference "$written" "$(for path in $delivered; do say "${path#services/"$svc"/}"; done)"
}

# --- the end of a deployment
# The files of a first `apply` belong to the deployment until requests can reach the service.

# Lines with the names of the services that have yet to reach that point, of those that start after it, and of those
# whose workers may.
deploying_services="" exposed_services="" exposed_held_services=""

begin_deployment() {
	has "$fresh_services" "$svc" && ! has_line "$exposed_services" "$svc" && locate_directory "$releases/$new" || return 0
	# The running version may have written through "current".
	! has_new_files || return 0
	deploying_services=$deploying_services$svc$nl
	! is_reached_at_start || expose_service
}
# Only a managed balancer keeps requests from the processes of `run`, and it learns of a new service later.
is_reached_at_start() {
	[ -f "$releases/$new/commands/$svc/stop" ] && ! has_line "$drained_services" "$svc" || return 1
	! has "$changes" new || ! has_balancers "$new"
}
expose_service() {
	exposed_services=$exposed_services$svc$nl
	end_deployment
}
expose_held_service() {
	has_line "$deploying_services" "$svc" || return 0
	exposed_held_services=$exposed_held_services$svc$nl
	end_deployment
}
# A temporary instance serves from the new directory before the commit.
expose_overlap() {
	mark_used
	has "$fresh_services" "$svc" || return 0
	deploying_services=$deploying_services$svc$nl
	expose_service
}
end_deployment() {
	local name others=""
	has_line "$deploying_services" "$svc" && locate_directory "$releases/$new" || return 0
	for name in $deploying_services; do [ "$name" = "$svc" ] || others=$others$name$nl; done
	deploying_services=$others
	true >"$record.time" && record_files || :
}
end_first_apply() {
	end_deployment
	! has_line "$exposed_services" "$svc" || ! locate_directory "$releases/$new" || true >"$record.started"
	! has_line "$exposed_held_services" "$svc" || ! locate_directory "$releases/$new" || say held >"$record.started"
}
# Whether the file $1 of the selected directory may be the output of its first start.
is_from_start() { [ -f "$record.started" ] && ! [ "$directory/$1" -nt "$record.started" ]; }
# Whether the live version has its own copy of such output.
is_recreated() { is_from_start "$1" && is_file "$releases/$current/services/$svc/$1"; }
# Prints the files $1, except for those that were recreated with the same content.
print_without_recreated() {
	local path early side copies="" live="$releases/$current/services/$svc"
	[ "$1" ] || return 0
	early=$(for path in $1; do ! is_recreated "$path" || say "./$path"; done)
	if [ "$early" ] && ! is_live "$directory"; then
		copies=$(for side in "$directory" "$live"; do cd "$side" && in_chunks print_sums "$early"; done |
			select_lines -d | cut -b69-)
	fi
	print_difference "$1" "$copies"
}
