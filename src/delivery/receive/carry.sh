# Carries the unsaved files of a service into a new directory with the same code, as after the rotation of a secret that
# its build has copied.
#
# The old process writes until it stops, so neither a copy nor a hard link would be safe. The files are adopted where
# they are, as if `persist` had them (persist.sh), and the new directory links to their entries.

# A store that takes a machine over cannot tell a new version, and must not be refused.
is_rebuild() { [ "$request_take_over" = 1 ] || [ "$request_base" != "$old" ] || has "$request_same_code" "$svc"; }
select_stored() {
	stored=$path
	case $path in *[%/]*) stored=$(say "$path" | sed 's,%,%25,g; s,/,%2F,g') ;; esac
	stored=$root/data/$svc/$stored
}
# Whether the relative path $2 of directory $1 is a file that links to its entry, or a placeholder below such a link.
is_carried() {
	local path="$2" stored
	[ -L "$1/$path" ] || ! is_placeholder "$path" || path=${path%/*}
	[ -L "$1/$path" ] && select_stored && [ "$(readlink "$1/$path")" = "$stored" ] &&
		if [ "$path" = "$2" ]; then [ -f "$stored" ]; else [ -d "$stored" ]; fi
}
# The user must be able to enter the directory once it is closed. An entry of `persist` may bring another owner later.
open_data_directory() {
	local user
	[ ! -f "$releases/$new/commands/$svc/persist" ] || return 0
	read_user "$releases/$new"
	mkdir -p "$root/data/$svc" || return 1
	[ -z "$user" ] || { true >"$root/data/.unowned.$svc" && chown_to_user "$root/data/$svc"; }
}
is_common_placeholder() {
	is_placeholder "${1##*/}" && ! is_template "$1" && is_file "$target/$1" && is_file "$directory/$1" &&
		cmp -s "$target/$1" "$directory/$1"
}
# Whether $path is a directory in $target that has nothing to add to the running version's, and may become a link.
is_vacant() {
	local top="$target"
	case $new_directories in *"${tab}services/$svc/$path$nl"* | *"${tab}services/$svc/$path/"*) return 1 ;; esac
	is_directory "$target/$path" && each_child is_common_placeholder "$path/"
}
link_carried_path() {
	! is_vacant || (enter "$target" "$path" && rm -rf -- "./$name") || return 1
	[ "$target/$path" -ef "$stored" ] || symlink_into "$target" "$path" "$stored"
}
# Sets $path to the top directory of the file $1 that $target lacks or has vacant, and that has no $outdated file, or
# else to the file. An entry for each upload would make every later send slow.
select_carried_path() {
	local rest="$1"
	path=""
	while [ "${rest#*/}" != "$rest" ]; do
		path=${path:+$path/}${rest%%/*} rest=${rest#*/}
		{ exists "$target/$path" && ! is_vacant; } || is_above "$outdated" "./$path" || return 0
	done
	path=${1%/}
}
carry_file() {
	local path stored
	select_carried_path "$1"
	# The target may have this directory, for the sake of a name that a line cannot hold.
	! is_directory "$target/$path" || { is_vacant && ! is_above "$outdated" "./$path"; } || return 0
	heartbeat unpack
	select_stored
	adopt "$directory" && link_carried_path && carried=$carried$path$nl
}
# A failure leaves the file to be set aside, since nothing may stop a rotation.
carry_files() {
	local databases files strays target path stored file outdated carried=""
	is_rebuild && locate_directory "$releases/$new" && target=$directory && select_replaced_directory || return 0
	find_unsaved
	[ "$databases$files$strays" ] && open_data_directory || return 0
	for path in $strays; do
		path=${path%/}
		select_stored
		link_carried_path && carried=$carried$path$nl
	done
	outdated=$(cat "$scratch/outdated.$svc")
	for file in $databases $files; do
		is_within "$carried" "${file%/}" || { has_line "$outdated" "./$file" && ! has_line "$databases" "$file"; } || carry_file "$file" || :
	done
	[ -z "$carried" ] || note "the new directory of $svc links to the files that it has written: $(name_files 3 $carried)" || :
}
