# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Lists the files of a copy, and adds those of another machine to a new copy.
#
# A merge changes only the new copy. The controller has compared the lists, so a path in both has equal contents.

print_listed_file() { case $1 in *file) printf '%s\0' "$2" ;; esac }
print_listed_other() {
	case $1 in
	link) printf 'link-%.64s  %s\n' "$(readlink "$2" | sha256sum)" "$(print_name "$2")" ;;
	*directory | special) [ "$2" = . ] || printf '%s  %s\n' "${1#linked-}" "$(print_name "$2")" ;;
	esac
	complain_if_unreadable "$@"
}
print_listing() {
	if [ "$kind" = file ]; then
		printf '%.64s  ./\n' "$(print_checksums "$real" | sha256sum)"
	else
		walk print_listed_other
		or_complain walk print_listed_file | or_complain xargs -0 -r sha256sum
	fi
}
# Prints "CONTENT  ./NAME" for each file of $path. A running service may delete files meanwhile.
list_path() {
	local messages
	if locate_copy; then
		enter_data || return
		{ messages=$(print_listing 2>&1 >&3); } 3>&1
		[ -z "$messages" ] || are_only_changes "$messages" || fail_with_messages "failed to read $path" "$messages"
	fi
	echo end
}

merge_path() {
	local messages new="$incoming/$entry"
	! find_volume || [ -z "$inner_volumes" ] || fail "cannot merge files into $path: it contains a mounted volume"
	each_stage select_outer_stage || return
	if [ "$kind" = file ] && locate_in "$new"; then
		cat >/dev/null
		return
	fi
	unpack_through forward_leaving_room "$new" || fail_with_messages "failed to unpack $path in ${new%/*/*}" "$messages"
	[ "$kind" = directory ] || [ "$new" = "$incoming/$entry" ] || rename_for_destination || return
	sync
}
