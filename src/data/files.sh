# shellcheck shell=sh disable=SC2154,SC3013
# Runs an action on the persistent paths of a service. $items has a line "directory|file ENTRY PATH" for each.
export LC_ALL=C
data=$root/data/$service incoming=$root/data/.incoming.$service paused=$root/paused/$service
exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_directory() { [ -d "$1" ] && ! [ -L "$1" ]; }
each_path() {
	while IFS="	" read -r kind entry path <&7; do "$1" || return; done 7<<-END
		$items
	END
}
is_inside() { case $1 in "$(readlink -f "$data")"/* | "$(readlink -f "$root")"/releases/*/services/"$service"/*) ;; *) return 1 ;; esac }
# Sets $real to the data of $path, and fails if there is none. The application may have renamed a file over its link.
# Its user may also point the link at a file that only root can read.
locate() {
	if [ "$copy" = new ]; then
		real=$incoming/$entry
		[ "$kind" = directory ] || for real in "$real"/* "$real"/.[!.]*; do [ ! -e "$real" ] || break; done
		[ -e "$real" ]
		return
	fi
	for real in "$live/$path" "$data/$entry"; do [ ! -e "$real" ] || break; done
	[ -e "$real" ] && real=$(readlink -f "$real") || return 1
	[ -z "$owner" ] || is_inside "$real" || [ "$(stat -c %U "$real")" = "${owner%:*}" ] ||
		fail "$path leads to $real, which does not belong to ${owner%:*}"
}
# Calls "$@" in the parent of the file $real, with its name and those of the journals that SQLite keeps beside it.
with_journals() (
	cd "${real%/*}" || exit
	for suffix in "" -wal -journal; do [ ! -f "${real##*/}$suffix" ] || set -- "$@" "./${real##*/}$suffix"; done
	"$@"
)

inspect_path() { ! locate || [ -z "$(find "$real" ! -type d | head -n 1)" ] || content=1; }
note_databases() {
	locate && [ ! -f "$paused" ] || return 0
	find "$real" -type f \( -name '*.db' -o -name '*.sqlite*' -o -path "$real" \) | head -n 20 | while IFS= read -r file; do
		[ "$(head -c 15 "$file" | tr -d '\000')" != "SQLite format 3" ] || note "$path${file#"$real"} is an SQLite database, whose copy may be corrupt if it is in use"
	done
}
dump_path() {
	locate || { head -c 10240 /dev/zero; return; } # an empty archive
	if [ "$kind" = directory ]; then tar -cf - -C "$real" .; else with_journals tar -cf -; fi && return
	# GNU tar exits with 1 if a file changed while it was read.
	[ $? = 1 ] && [ ! -f "$paused" ] && tar --version 2>/dev/null | grep -q GNU && note "$path changed while it was read"
}
summarize_path() {
	# A directory that is absent arrives as an empty one.
	if ! locate || [ -z "$(ls -A "$real")" ]; then echo "$path is empty" && return; fi
	if [ "$kind" = file ]; then
		with_journals cat
	else
		(cd "$real" && find . -type f -exec sha256sum {} + -o -print || echo "unreadable $$") | sort
	fi | sha256sum | { read -r sum _ && printf '%s %s\n' "$path" "$sum"; }
}
load_path() { mkdir -p "$root/data" && { [ -d "$incoming" ] || mkdir -m 700 "$incoming"; } && mkdir "$incoming/$entry" && tar -xpf - -C "$incoming/$entry" && cat >/dev/null && sync; }

# Moves the path $2 below directory $1 to set-aside, with its journals. A link holds no data.
set_aside() (
	enter "$1" "$2" 2>/dev/null || exit 0
	[ ! -L "./$name" ] || exec rm -f -- "./$name"
	! rmdir -- "./$name" 2>/dev/null || exit 0
	target=$aside/$entry
	while exists "$target"; do target=$target.earlier; done
	for suffix in -wal -shm -journal ""; do ! exists "./$name$suffix" || { make_aside && mv -T -- "./$name$suffix" "$target$suffix"; } || exit; done
)
# Can be repeated: the incoming path leaves last.
install_path() {
	[ -d "$incoming/$entry" ] || return 0
	# Adopted data is in a service directory, and its entry is a link.
	if [ -L "$data/$entry" ] && real=$(readlink -f "$data/$entry") && is_inside "$real"; then
		base=$(readlink -f "$data")
		case $real in "$base"/*) ;; *) base=$(readlink -f "$root") ;; esac
		set_aside "$base" "${real#"$base"/}" || return
	fi
	mkdir -p "$data" && set_aside "$data" "$entry" || return
	[ ! -d "$live" ] || { set_aside "$live" "$path" && (enter "$live" "$path" create && ln -sT "$data/$entry" "./$name"); } || return
	# The receiver changes the owner if the user does not exist yet.
	[ -z "$owner" ] || chown -hR -- "$owner" "$incoming/$entry" 2>/dev/null || true >"$root/data/.unowned.$service"
	[ -z "$owner" ] || chown -- "$owner" "$data" 2>/dev/null
	[ "$kind" = file ] || { mv -T "$incoming/$entry" "$data/$entry"; return; }
	copy=new
	if locate; then for suffix in "" -wal -journal; do [ ! -f "$real$suffix" ] || ln -T "$real$suffix" "$data/$entry$suffix" 2>/dev/null || cp -pT "$real$suffix" "$data/$entry$suffix" || return; done; fi
	mv -T "$incoming/$entry" "$incoming/.done.$entry"
}
resume() {
	rm -rf "$incoming"
	[ -f "$paused" ] || return 0
	{ run_step apply && load_accounts; } || echo unfinished
	rm "$paused"
}

case $action in
inspect)
	content=0 number=-
	[ ! -d "$data" ] || number=0
	each_path inspect_path && echo "found - $number - $content"
	;;
shut)
	[ -d "$commands" ] || exit 0
	mkdir -p "${paused%/*}" && true >"$paused" && sync "$paused" || exit
	run_step stop || fail "failed to stop the processes of $service"
	;;
describe) each_path note_databases && echo files ;;
dump | summarize | load) each_path "${action}_path" ;;
undo) resume ;;
finish)
	each_path install_path && sync || exit
	[ ! -d "$aside" ] || note "the replaced files are kept in $aside"
	resume
	;;
retire) note "the old copy is kept in $data" ;;
esac
