# Changes below a service's directory. The service's user may replace any entry there with a link at any time, so these
# functions enter a directory, confirm its location, and then use only plain names. Each runs in a subshell.
#
# The receiver never changes the owner of a reused file.

# uutils' mv refuses to put a dangling link in place of a link to a directory.
rename() {
	[ ! -L "$1" ] || [ -e "$1" ] || [ ! -L "$2" ] || [ ! -d "$2" ] || { mv -fT -- "$1" "$2" 2>/dev/null && return; rm -f -- "$2"; }
	mv -fT -- "$1" "$2"
}
# Renames file $3 to the relative path $2 below directory $1.
move_into() (
	enter "$1" "$2" replace && { ! is_directory "./$name" || displace "$name" "$2"; } && rename "$3" "./$name"
)
# Like move_into, but keeps file $3.
link_into() {
	! [ "$3" -ef "$1/$2" ] || [ -L "$1/$2" ] || return 0
	ln -f -- "$3" "$scratch/file" && move_into "$1" "$2" "$scratch/file"
}
# Makes the relative path $2 below directory $1 a symbolic link to $3.
symlink_into() { ln -sfT -- "$3" "$scratch/link" && move_into "$1" "$2" "$scratch/link"; }
# Links the file at the relative path $2 below directory $1, if there is one, to $3.
link_out() (
	enter "$1" "$2" && exists "./$name" && ! is_directory "./$name" || exit 0
	ln -f -- "./$name" "$3" || cp -pP -- "./$name" "$3"
)
# Removes the file at the relative path $2 below directory $1, and the directories that this empties.
remove_from() (
	enter "$1" "$2" || exit 0
	rm -f -- "./$name" || exit 1
	case $2 in */*) cd -P -- "$1" && rmdir -p -- "${2%/*}" 2>/dev/null ;; esac
	exit 0
)
# Prints the subdirectories of directory $1, at any depth.
print_directories() {
	local entry
	set +f
	set -- "$1"/.[!.]*/ "$1"/..?*/ "$1"/*/
	set -f
	for entry; do ! is_directory "${entry%/}" || { say "${entry%/}" && print_directories "${entry%/}"; }; done
}
