# The further work of a probe, which $request_inspection selects and $request_subjects limits. delivery/inspect.rs
# parses the frames.

max_listed_directories=500 max_listed_files=100 max_described_edits=1000 max_read_edits=100 max_edit_bytes=65536

send_detail() { printf "frame detail - %d\n%s\n" "$(($(printf %s "$1" | wc -c)))" "$1"; }
inspect() {
	case $request_inspection in
	status)
		list_set_aside
		describe_runtimes
		;;
	set-aside) list_set_aside ;;
	remove) remove_set_aside ;;
	edits) describe_edits ;;
	esac
}

# --- set-aside files

# Adds the files $@ to $file_count and $byte_count, and the first ones to $file_records.
measure_files() {
	local size
	[ $# != 0 ] || return 0
	heartbeat verify
	[ $file_count -ge $max_listed_files ] ||
		file_records=$file_records$(stat -c "%s %n//" -- "$@" | head -n $((max_listed_files - file_count)))$nl
	for size in $(stat -c %s -- "$@"); do file_count=$((file_count + 1)) byte_count=$((byte_count + size)); done
}
# Measures everything below directory $1. Names may contain newlines, so they stay in the arguments.
measure_tree() {
	local entry is_first=1
	set +f
	set -- "$1"/.[!.]* "$1"/..?* "$1"/*
	set -f
	for entry; do
		[ -z "$is_first" ] || { is_first="" && set --; }
		if is_directory "$entry"; then measure_tree "$entry"; elif exists "$entry"; then set -- "$@" "$entry"; fi
		[ $# -lt 200 ] || { measure_files "$@" && set --; }
	done
	measure_files "$@"
}
# Sets $file_count, and $description to the frame for set-aside/$1, where $1 is SERVICE/RUN.
measure_set_aside() {
	file_count=0 byte_count=0 file_records=""
	is_directory "$root/set-aside/${1%/*}" && is_directory "$root/set-aside/$1" && cd "$root/set-aside/$1" || return 1
	measure_tree .
	cd / && description="set-aside ${1%/*} ${1#*/} $file_count $byte_count$nl$(printf %.16000s "$file_records")$nl"
}
list_set_aside() {
	local path count=0
	set +f
	set -- "$root/set-aside"/${request_subjects:-*}/*
	set -f
	for path; do
		path=${path#"$root/set-aside/"}
		# Other names are not grid's.
		case ${path%/*} in *[!a-z0-9-]* | -* | *-) continue ;; esac
		case ${path#*/} in *[!0-9TZ-]* | [!0-9]*) continue ;; esac
		count=$((count + 1))
		[ $count -le $max_listed_directories ] || {
			send_detail "set-aside-error only the first $max_listed_directories directories are listed$nl"
			break
		}
		! measure_set_aside "$path" || send_detail "$description"
	done
}
# Deletes the directories in $request_subjects, whose lines are "SERVICE/RUN FILE-COUNT".
remove_set_aside() {
	local line path
	acquire_lock
	open_scratch
	for line in $request_subjects; do
		path=${line% *}
		measure_set_aside "$path" || continue
		[ "$file_count" = "${line#* }" ] || { fail verify - "$root/set-aside/$path changed after it was listed, so it was kept" || continue; }
		announce tidy - 300
		error=$(rm -rf -- "$root/set-aside/$path" 2>&1) || { fail verify - "failed to delete $root/set-aside/$path: $error" || continue; }
		send_detail "$description"
		rmdir -- "$root/set-aside/${path%/*}"
		rm -f "$origins/${path%/*}.${path#*/}"
		drop_unreported "$root/set-aside/$path"
	done
	[ -z "$failure_step" ] || refuse
	finish answered
}
# Drops the pending notes about directory $1.
drop_unreported() {
	local line kept=""
	[ -s "$root/set-aside/.unreported" ] || return 0
	while IFS= read -r line; do
		case $line in *" in $1" | *" in $1;"*) ;; *) kept=$kept$line$nl ;; esac
	done <"$root/set-aside/.unreported"
	printf %s "$kept" >"$root/set-aside/.unreported"
}

# --- edited files

describe_edits() {
	local path count=0 text
	[ "$drift" ] || return 0
	read_permissions "$releases/$current"
	for path in $drift; do
		count=$((count + 1))
		[ $count -le $max_described_edits ] || break
		heartbeat verify
		# The final "." preserves trailing newlines.
		text=$(describe_edit "$path" && echo .) && send_detail "edited $path$nl${text%.}"
	done
}
# Enters directory $1, which is absolute or relative to the working directory. Follows at most $links_left links, and
# only those that nobody but root can have made or replaced. Sets $obstacle on failure.
enter_trusted() {
	local part expected attributes rest="$1/"
	case $rest in /*) cd / ;; esac
	while [ "$rest" ]; do
		part=${rest%%/*} rest=${rest#*/}
		[ "$part" ] || continue
		if [ -L "./$part" ]; then
			obstacle=behind-link links_left=$((links_left - 1))
			attributes=$(stat -c "%u$nl%a" . "./$part")
			set -- $attributes
			[ $links_left -ge 0 ] && [ "${1-} ${3-}" = "0 0" ] && [ $((0$2 & 022)) = 0 ] || return 1
			enter_trusted "$(readlink "./$part")" || return 1
			continue
		fi
		obstacle=missing expected=${PWD%/}/$part
		cd -P "./$part" || return 1
		obstacle=behind-link
		case $part in . | ..) ;; *) [ "$(readlink /proc/self/cwd)" = "$expected" ] || return 1 ;; esac
	done
}
# Prints the state of $1, a path in the current release or an installed one. Call it in a subshell.
describe_edit() {
	local name="${1##*/}" rest attributes obstacle=missing links_left=0
	case $1 in
	# A service may run as root, so no link is followed inside the release.
	/*) links_left=40 && enter_trusted "${1%/*}/" ;;
	services/*/*)
		rest=${1#services/*/}
		cd -P -- "$releases/$current/${1%/"$rest"}" && rest=./$rest && enter_trusted "${rest%/*}"
		;;
	*) cd -P -- "$releases/$current" && rest=./$1 && enter_trusted "${rest%/*}" ;;
	esac && obstacle=missing && exists "./$name" || { say $obstacle && return; }
	attributes=$(stat -c "%f$nl%s$nl%d:%i$nl%u$nl%g$nl%U$nl%G" "./$name") && describe_file "$1" $attributes
}
# Prints the attributes of $name in the working directory, and its content if that may be shown. The arguments are
# PATH MODE SIZE INODE UID GID USER GROUP.
describe_file() {
	local fields content
	[ $# = 8 ] || return 1
	kept_result=- kept_owner=- file_path=$1
	find_kept_permissions
	fields="$2 $3 $kept_result $kept_owner $login_owner $5:$6 $7:$8"
	if [ "$2" = a1ff ]; then
		printf "read %s\n%s" "$fields" "$(readlink "./$name")"
	elif [ $((0x$2 & 0170000)) = $((0100000)) ] && [ "$3" -le $max_edit_bytes ] && [ "$count" -le $max_read_edits ] &&
		{ [ $((0x$2 & 4)) != 0 ] || has_line "$request_subjects" "$1"; } &&
		content=$(read_if_unchanged "$2 $4" | LC_ALL=C tr "\000" "\377") && [ "${content%.}" != "$content" ]; then
		printf "read %s\n%s" "$fields" "${content%.}"
	else
		say "unread $fields"
	fi
}
# Prints $name and a final ".", if the opened file still has mode and inode $1. Opening a FIFO that just took its place
# would block, hence the timeout.
read_if_unchanged() {
	# shellcheck disable=SC2016 # for the inner shell
	timeout 5 sh -c 'exec <"$1" && [ "$(stat -L -c "%f %d:%i" /proc/self/fd/0)" = "$2" ] && head -c "$3" && echo .' \
		sh "./$name" "$1" $((max_edit_bytes + 1))
}
