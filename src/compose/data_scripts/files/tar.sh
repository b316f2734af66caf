# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Writes files as the members of a tar archive. Each run of tar loses its two final blocks, so that the runs join.
#
# A *lister* is a function that prints names, each followed by a zero byte.

# A pipeline hides the status of its first commands, so readers are judged by their standard error.
or_complain() { ("$@") || echo "$1 exited with $?" >&2; }
# Whether the messages $1 say only that files changed or vanished, as they do while the service runs.
are_only_changes() {
	local changes='No such file or directory$|file changed as we read it$|File removed before|File shrank by'
	local endings='previous errors$|^tar exited with [12]$|^find exited with 1$|^xargs exited with 123$'
	printf '%s\n' "$1" | grep -qE "$changes" && ! printf '%s\n' "$1" | grep -qvE "$changes|$endings"
}

# A larger record would end with an unknown amount of padding.
run_gnu_tar() { or_complain tar -cf - -b 1 --no-recursion "$@" | or_complain head -c -1024; }
# BusyBox's tar may take names only as arguments.
run_busybox_tar() {
	or_complain xargs -0 -r sh -c '
		{ tar -cf - --no-recursion "$@" || echo "tar exited with $?" >&2; } | head -c -1024
	' sh
}

# Only ls shows an ACL without further packages: as a plus sign after the mode.
with_acl='^.\{10\}+' without_acl='^.\{10\}[^+]'
print_modes() { or_complain "$1" | or_complain xargs -0 -r ls -ldnU --quoting-style=c; }
lists_acl() { print_modes "$1" 2>/dev/null | grep -q "$with_acl"; }
# Prints those names of lister $1 whose mode matches $2, with the escapes that tar reads.
select_by_mode() {
	print_modes "$1" | sed -e "/$2/!d" -e 's/^[^"]*"//; s/" -> ".*/"/; s/"$//; s/\\"/"/g; s/ /\\040/g'
}

# Writes the files of lister $1.
write_members() {
	if ! has_gnu_tar; then
		or_complain "$1" | run_busybox_tar
	elif lists_acl "$1"; then
		select_by_mode "$1" "$without_acl" | run_gnu_tar -T -
		# An ACL restores its file's mode. Without it, that mode would give the group the rights of the mask.
		select_by_mode "$1" "$with_acl" | run_gnu_tar --acls --mode=go-rwx -T -
	else
		or_complain "$1" | run_gnu_tar --no-unquote --null -T -
	fi
}
end_archive() { head -c 1024 /dev/zero; }
