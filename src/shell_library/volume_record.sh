# shellcheck shell=sh disable=SC2015
# Records the volumes that hold persistent data, in ROOT/volumes/SERVICE. A mount point without its volume is an
# ordinary empty directory, which nothing else tells from a service that has no files yet.
#
# Needs: nothing; the functions set their own shell options
# Provides: observe_volumes, record_volumes

# observe_volumes ROOT SERVICE: prints the cause and fails if a recorded volume is missing.
# Otherwise updates the record.
observe_volumes() (
	record=$1/volumes/$2 list=$1/current/commands/$2/persist
	[ -f "$record" ] || [ -f "$list" ] || exit 0
	set -f
	newline="
"
	IFS="$newline	" recorded="" volumes=""
	# An automounter attaches a volume on its first use.
	places=$(print_data_directories "$1/data/$2" "$list")
	mounted=$(print_mount_points)
	[ ! -f "$record" ] || recorded=$(cat "$record") || exit
	for volume in $recorded; do
		case $newline$mounted$newline in *"$newline$volume$newline"*) continue ;; esac
		printf '%s;\t%s\n' "the volume at $volume, which has the data of $2, is not mounted" \
			"mount it, or if the data is no longer on it, run \`grid forget --volume $2\`"
		exit 1
	done
	cd -P "$1" || exit
	for volume in $mounted; do
		case $PWD/ in "${volume%/}"/*) continue ;; esac
		for place in $places; do
			case $place/ in "$volume"/*) ;; *) case $volume in "$place"/*) ;; *) continue ;; esac ;; esac
			volumes=${volumes:+$volumes$newline}$volume
			break
		done
	done
	# A full disk must not fail the caller, and the next observation tries again.
	[ -z "$volumes$recorded" ] || record_volumes "$1" "$2" "$volumes" 2>/dev/null || :
)
# record_volumes ROOT SERVICE VOLUMES: also keeps the service's units from starting without those. A drop-in file
# changes no unit, and so restarts nothing.
record_volumes() (
	set +f
	unset IFS
	text=""
	if [ "$3" ]; then
		mkdir -p "$1/volumes" && update_file "$1/volumes/$2" "$3" || exit
		text=$(echo "[Unit]" && printf '%s\n' "$3" | sed 's/%/%%/g; s/.*/RequiresMountsFor="&"\nAssertPathIsMountPoint=&/')
	else
		rm -f "$1/volumes/$2" || exit
	fi
	mesh=$(head -c 300 "$1/current/manifest.json" | sed -n 's/.*"mesh":"\([^"]*\)".*/\1/p')
	has_changed="" prefix=/etc/systemd/system/grid.$mesh.$2.
	for file in "$prefix"*.service.d/grid-volumes.conf; do
		[ -f "$file" ] && { [ -z "$text" ] || [ ! -f "${file%.d/*}" ]; } || continue
		rm "$file" && has_changed=1 || exit
		rmdir "${file%/*}" 2>/dev/null
	done
	for unit in "$prefix"*.service; do
		[ "$text" ] && [ -f "$unit" ] || continue
		mkdir -p "$unit.d" && update_file "$unit.d/grid-volumes.conf" "$text" || exit
	done
	[ -z "$has_changed" ] || [ ! -d /run/systemd/system ] || timeout 60 systemctl daemon-reload
)
update_file() {
	[ ! -f "$1" ] || [ "$(cat "$1")" != "$2" ] || return 0
	has_changed=1
	printf '%s\n' "$2" >"$1.$$" && sync "$1.$$" && mv -T "$1.$$" "$1"
}

# Prints the real directory of each entry below $1 that the file $2 lists. That of a file is its parent.
print_data_directories() {
	[ -f "$2" ] || return 0
	while read -r type name _; do
		case $type in
		directory) ! cd -P "$1/$name" 2>/dev/null || printf '%s\n' "$PWD" ;;
		file) ! name=$(readlink -f "$1/$name") || printf '%s\n' "${name%/*}" ;;
		esac
	done <"$2"
}
# Omits the names that a unit file could not have as they are.
print_mount_points() {
	while IFS=" " read -r _ _ _ _ point rest; do
		case $point,$rest in *\\0[!4]*,* | *\\1*,* | *\"*,* | *" - autofs "*) continue ;; esac
		while [ "${point#*\\040}" != "$point" ]; do point="${point%%\\040*} ${point#*\\040}"; done
		printf '%s\n' "$point"
	done </proc/self/mountinfo
}
