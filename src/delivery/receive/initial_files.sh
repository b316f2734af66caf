# Updates the delivered files below `persist` that the application has not changed.
#
# They change just before `apply`, and back in a rollback. Until the send ends, both releases hold their version in
# initial/. Checksums decide each replacement, so it can be repeated.

# Moves the delivered file or directory $1, which belongs at $path, into the incoming release.
keep_initial_files() {
	local home="$staging"
	! is_prebuilt || home=$releases/$new
	set -- "$1" "$home/initial/services/$svc/$path"
	has_service "$old_services" "$svc" && ! exists "$2" && make_private "$home/initial" &&
		mkdir -p "${2%/*}" && mv -T -- "$1" "$2"
}
# Sets $data to the real directory that has the data of $path, and $prefix to the path of that data within it.
locate_initial_data() {
	local real
	prefix=""
	[ "$kind" = file ] || { locate_own_data; return; }
	real=$(readlink -f "$stored") && prefix=${real##*/} || return 1
	local stored="${real%/*}"
	! locate_own_data || return 0
	data=$stored
	# An adopted file may lie at the top of a service's directory.
	case $data in "$(cd -P "$root" && pwd)"/releases/*/services/"$svc") ;; *) [ "$data" -ef "$root/data/$svc" ] ;; esac
}
# Whether the relative path $1 below $data has the content that the checksums $3 give for $2, and is no open database.
has_delivered_content() {
	local sum
	! exists "$data/$1-wal" && ! exists "$data/$1-journal" &&
		sum=$(enter "$data" "$1" && is_file "./$name" && timeout 300 sha256sum <"./$name") || return 1
	case $3 in *"${sum%% *}  ./$2$nl"*) ;; *) return 1 ;; esac
}
# Replaces the file $1 of $path, which is relative to the release.
update_initial_file() {
	local relative="$prefix${1#services/"$svc"/"$path"}" saved="$releases/$leaving/initial/$1"
	relative=${relative#/}
	announce verify - 300
	! has_delivered_content "$relative" "$1" "$arrivals" || return 0
	if has_delivered_content "$relative" "$1" "$differences"; then
		make_private "$releases/$leaving/initial" && mkdir -p "${saved%/*}" && link_out "$data" "$relative" "$saved" &&
			link_into "$data" "$relative" "$releases/$arriving/initial/$1"
	elif [ -z "$rolling_back" ]; then
		local remedy="delete it there to get the next version's"
		note "${1#services/"$svc"/} of $svc has changed on the machine, so it stays; $remedy" || :
	fi
}
update_initial_path() {
	local data prefix file files source="$releases/$arriving/initial"
	# Only a file that both releases deliver has two lines.
	files=$(for file in $(say "$differences" | cut -b69- | select_lines -d); do
		case $file/ in "services/$svc/$path/"*) ! is_file "$source/$file" || say "$file" ;; esac
	done)
	# A build may have rewritten a file.
	[ -z "$files" ] || files=$(print_difference "$files" "$(print_modified "$source" "$releases/$arriving/sums" "$files")")
	[ "$files" ] || return 0
	locate_initial_data || {
		note "$path of $svc lies outside $root, so its delivered files are not updated" || :
		return 0
	}
	for file in $files; do update_initial_file "$file" || return 1; done
}
# Changes the files from their version in release $1 to that in release $2.
update_initial_files() {
	local leaving="$1" arriving="$2" differences arrivals
	[ "$1" != "$2" ] && [ -d "$releases/$2/initial/services/$svc" ] && [ -f "$releases/$1/sums" ] || return 0
	differences=$(cat "$releases/$1/sums" "$releases/$2/sums" | select_lines -u)$nl
	arrivals=$({ say "$differences" && cat "$releases/$2/sums"; } | select_lines -d)$nl
	each_persistent "$releases/$new" update_initial_path 2>&6 || read_error ||
		fail persist "$svc" "failed to update a delivered file: $error" root-io
}
# The old process may have written to a replaced file that it still had open.
set_aside_replaced_files() {
	local file source="$releases/$old/initial"
	[ "$old" != "$new" ] && [ -d "$source/services/$svc" ] || return 0
	for file in $(print_modified "$source" "$releases/$old/sums" "$(cut -b69- "$releases/$old/sums")"); do
		case $file in "services/$svc/"*) set_aside_file "$source/services/$svc" "${file#services/"$svc"/}" || : ;; esac
	done
}
