# Answers to the controller's queries.

# Sends file $3, if it exists, as a frame of type $1 for service $2.
send_frame() {
	[ -f "$3" ] || return 0
	say "frame $1 $2 $(($(wc -c <"$3")))"
	cat "$3"
	say ""
}
report_state() {
	local list
	say "token $held_token"
	say "current $current"
	[ ! -f "$releases/$current/.broken" ] || say broken
	read_line "$releases/$current/.down"
	report_down "$first_line"
	send_frame manifest - "$releases/$current/manifest.json"
	list_directory "$root/lists/$current"
	for list in $entries; do
		if [ -f "$list/unknown" ]; then say "unknown ${list##*/}"; else send_frame list "${list##*/}" "$list/manifest.json"; fi
	done
	report_log
}

# Exits if reading file $1 is denied, since it then cannot be compared.
require_readable() {
	error=$(LC_ALL=C cat -- "$1" 2>&1 >/dev/null)
	case $error in *"ermission denied"*) unusable_root "$error" ;; esac
}
# Exits unless the root, or its nearest existing ancestor, is a writable directory.
require_writable_root() {
	local path="$root" code=denied
	while ! exists "$path"; do
		case $path in */*) path=${path%/*} ;; *) path=. ;; esac
		path=${path:-/}
	done
	[ -d "$path" ] || unusable_root "$path: Not a directory" obstructed
	[ ! -w "$path" ] || return 0
	[ "$(id -u)" != 0 ] || code=read-only
	unusable_root "$path cannot be written by $(id -un)" $code
}
# Sets $drift to the files of the current release, and its installed files, that differ.
find_all_drift() {
	local release="$releases/$current" path
	find_drift "$release" "$release"
	require_readable "$release/sums"
	for path in $drift; do [ -r "$release/$path" ] || require_readable "$release/$path"; done
	select_new "$current"
	read_login_owner "$release"
	find_install_drift "$release" "$new_installs"
	drift=$drift$install_drift
}
report_drift() {
	local path count=0
	for path in $drift; do
		count=$((count + 1))
		[ $count -gt 20 ] || printf "differs %.1000s\n" "$path"
	done
	say "differing $count"
}
