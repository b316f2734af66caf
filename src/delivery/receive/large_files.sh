# Spares a flush the hashing of the large files that an earlier send has verified.
#
# A verification is a file's checksum line, a tab, and its modification time, inode and size. The change time cannot
# serve, since each release links the file again.

# Those of earlier sends, and those of this one, latest first.
earlier_verifications="" verifications=""

# Only a success writes the record again, so the send after a failure or a crash hashes every file.
take_verifications() {
	[ -f "$root/verified" ] || return 0
	earlier_verifications=$(cat "$root/verified")
	rm -f "$root/verified"
}
# Records the latest verification of each large file of the release. A lost record only costs time.
save_verifications() {
	local line seen=""
	[ "$request_large$request_large_installs" ] || return 0
	umask 077
	for line in $verifications $earlier_verifications; do
		has_line "$request_large$nl$request_large_installs" "${line%"$tab"*}" || continue
		has_line "$seen" "${line%"$tab"*}" || say "$line"
		seen=$seen${line%"$tab"*}$nl
	done >"$root/verified"
	umask 022
}

trusts_verifications() { [ "$request_skips_unchanged" = 1 ] && [ "$transfer" = delta ] && [ -z "${rolling_back-}" ]; }
# Whether a write from now on would change the attributes $2 of file $1.
is_old_enough() {
	case $2 in
	# The file system, or stat, has only seconds.
	*.000000000*) [ $((${2%% *} + 2)) -lt "$(date +%s)" ] ;;
	*) true >"$scratch/now" && [ "$scratch/now" -nt "$1" ] ;;
	esac
}
# Whether the regular file $1 matches the checksum line $2.
check_large_file() {
	local attributes status=0
	attributes=$(TZ=UTC0 stat -c "%Y %y %i %s" -- "$1") || return 1
	trusts_verifications && has_line "$earlier_verifications" "$2$tab$attributes" && return
	is_old_enough "$1" "$attributes" || attributes=-
	[ "$(sha256sum <"$1")" = "${2%% *}  -" ] || attributes=- status=1
	verifications=$2$tab$attributes$nl$verifications
	return $status
}
# Sets $large_sums to the checksum lines of the large files in release directory $1. Anything but a regular file is
# left to check_sums.
select_large_files() {
	local line path service
	large_sums=""
	for line in $request_large; do
		path=${line#*  ./} && service=${path#services/}
		[ "$service" = "$path" ] || ! has "$skipped" "${service%%/*}" || continue
		(cd "$1" && [ -f "$path" ] && ! is_linked "$path") || continue
		large_sums=$large_sums$line$nl
	done
}
# Sets $large_drift to the selected files that differ in release directory $1.
check_large_files() {
	local line path
	large_drift=""
	for line in $large_sums; do
		path=${line#*  ./}
		check_large_file "$1/$path" "$line" || large_drift=$large_drift$path$nl
	done
}
# Like "sha256sum -c", without the lines in $large_sums.
check_other_files() {
	[ "$large_sums" ] || { sha256sum -c; return; }
	{ LC_ALL=C sort -u || print_failing_sum; printf %s "$large_sums" "$large_sums"; } |
		{ LC_ALL=C sort -k 2 || print_failing_sum; } | LC_ALL=C uniq -u | sha256sum -c
}
