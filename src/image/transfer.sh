# shellcheck shell=sh disable=SC2015,SC2154
# Runs $action for the image $repository:$id of $service. Each tag has a file in $records, with its user.
root=${GRID_RELEASE%/current} tag=$repository:$id
records=$root/images/$service
require_root "run containers"
[ ! -f "$root/token" ] || [ "$takes_over" ] || case $(cat "$root/token") in "$store"-*) ;; *) echo fenced && exit ;; esac

# The choice is stored, with its options, since only that engine can stop the containers.
choose_engine() {
	if installed dockerd; then
		engine=docker options=""
	else
		installed podman || install_packages podman zstd >&2
		# By default its events would fill the service's journal.
		engine=podman options="--events-backend file"
	fi
	mkdir -p "$root" && echo "$engine $options" >"$root/engine.new" && sync "$root/engine.new" && mv "$root/engine.new" "$root/engine" || exit
}
{ read -r engine options <"$root/engine" && installed "$engine"; } 2>/dev/null || [ "$action" = save ] || choose_engine

has_image() { "$engine" image inspect "$tag" >/dev/null 2>&1; }
# Keeps the running image and the two that were wanted last. The engine keeps one that a job still uses.
prune() {
	# shellcheck disable=SC2012
	for old in $(ls -t "$records" 2>/dev/null | tail -n +3); do
		[ "$old" != "$id" ] && [ ! -e "$root/current/commands/$service/image.$old" ] || continue
		"$engine" rmi "$repository:$old" >/dev/null 2>&1 || ! "$engine" image inspect "$repository:$old" >/dev/null 2>&1 && rm "$records/$old"
	done
}
# Prints field 3 of the line for $2 in the image's file /etc/$1, and field 4 of /etc/passwd.
look_up() { "$engine" cp "$container:/etc/$1" - 2>/dev/null | tar -xO 2>/dev/null | awk -F: -v name="$2" '$1 == name || $3 == name { print $3 ":" $4; exit }'; }
record_user() {
	user=$("$engine" image inspect --format '{{.Config.User}}' "$tag") || exit
	user=${user%%:*} ids=0:0
	if [ "$user" ]; then
		container=$("$engine" create --pull never --network none "$tag" true) || exit
		ids=$(look_up passwd "$user")
		"$engine" rm --volumes "$container" >/dev/null
		case $ids,$user in ?*,*) ;; *,*[!0-9]*) fail "the image has no user $user in /etc/passwd" ;; *) ids=$user:0 ;; esac
	fi
	mkdir -p "$records" && echo "$ids" >"$records/$id" && sync -f "$records" || exit
}

case $action in
inspect)
	output=$("$engine" version 2>&1) || fail "$engine does not answer: $(printf '%s\n' "$output" | tail -n 1)"
	if has_image; then
		if [ -s "$records/$id" ]; then touch "$records/$id"; else record_user; fi
		echo present
		exit
	fi
	prune
	echo "machine $(uname -m)"
	! installed zstd || echo zstd
	for image in $("$engine" images --quiet | sort -u | head -n 200); do set -- "$@" "$image"; done
	[ $# = 0 ] || "$engine" image inspect --format 'layers{{range .RootFS.Layers}} {{.}}{{end}}' "$@" || :
	;;
load)
	# The engine verifies each layer.
	$decompress | "$engine" load --quiet >/dev/null && has_image || fail "$engine did not load the image"
	record_user
	;;
save) "$engine" save "$tag" | gzip -1 ;;
esac
