# shellcheck shell=sh disable=SC2015,SC2154
# Runs $action for the image $repository:$id of $service. A tag has a file in $records, with its user, only once the
# engine has shown that the image is whole.
root=${GRID_RELEASE%/current} tag=$repository:$id
records=$root/images/$service
require_root "run containers"
if [ -f "$root/token" ] && [ -z "$takes_over" ]; then
	case $(cat "$root/token") in "$store"-*) ;; *) echo fenced && exit ;; esac
fi

has_engine() { { read -r engine options <"$root/engine" && installed "$engine"; } 2>/dev/null; }
# The choice is stored, with its options, since only that engine can stop the containers.
choose_engine() {
	if installed dockerd; then
		engine=docker options=""
	else
		installed podman || install_packages podman zstd >&2
		# By default its events would fill the service's journal.
		engine=podman options="--events-backend file"
	fi
	mkdir -p "$root" && echo "$engine $options" >"$root/engine.new" && sync "$root/engine.new" &&
		mv "$root/engine.new" "$root/engine" || exit
}
# Debian's podman only recommends the program behind --init.
require_init() {
	[ "$engine" = docker ] || [ -x /usr/libexec/podman/catatonit ] || installed catatonit ||
		install_packages catatonit >&2
}
require_answer() {
	output=$("$engine" version 2>&1) || fail "$engine does not answer: $(printf '%s\n' "$output" | tail -n 1)"
}
uses_containerd() {
	[ "$engine" = docker ] && docker info --format '{{.DriverStatus}}' 2>/dev/null | grep -q io.containerd.snapshotter
}
has_tag() { "$engine" image inspect "$1" >/dev/null 2>&1; }
# Like has_tag, but exits if the engine does not answer.
look_up_tag() {
	output=$("$engine" image inspect "$tag" 2>&1 >/dev/null) && return
	case $output in *"image not known"* | *"No such image"*) ;; *) require_answer ;; esac
	return 1
}
is_running() { [ -e "$root/current/commands/$service/image.$1" ]; }
# shellcheck disable=SC2012
print_last_wanted() { ls -t "$records" 2>/dev/null; }
# A loaded image is "untried" until it is seen in an active release. Every send of another image looks first.
confirm_running_image() {
	[ -f "$root/current/.applied" ] || return 0
	for old in $(print_last_wanted); do ! is_running "$old" || rm -f "$records/.$old.untried"; done
}
# Prints the other images, those of failed versions last.
print_by_value() {
	failed=""
	for old in $(print_last_wanted); do
		[ "$old" != "$id" ] || continue
		if [ -e "$records/.$old.untried" ]; then failed="$failed $old"; else echo "$old"; fi
	done
	for old in $failed; do echo "$old"; done
}
# Keeps the two most valuable images, the running one, and image $1. The engine keeps one that a job still uses.
prune() {
	for old in $(print_by_value | tail -n +3); do
		[ "$old" != "$1" ] && ! is_running "$old" || continue
		if "$engine" rmi "$repository:$old" >/dev/null 2>&1 || ! has_tag "$repository:$old"; then
			rm -rf "${records:?}/$old" "$records/.$old" "$records/.$old.untried"
		fi
	done
}

# Reads the image back, and records it. The other stores tag an image only after they have verified each layer, but
# containerd's also tags one that it failed to unpack, or whose layers it has only in unpacked form.
read_back() (
	user=$("$engine" image inspect --format '{{.Config.User}}' "$tag") || exit
	ids=0:0
	if uses_containerd; then
		# Its export leaves out the configuration of an incomplete image.
		"$engine" save "$tag" | tar -tf - | grep -q "/$id" || fail "$engine lacks a layer of the image"
		user=${user:-0}
	fi
	if [ "$user" ]; then
		container=$("$engine" create --pull never --network none "$tag" true) || exit
		trap '"$engine" rm --volumes "$container" >/dev/null' EXIT
		ids=$(resolve_user "$container" "$user") || exit
	fi
	find_other_disks "$root"
	# shellcheck disable=SC2086 # plain paths
	mkdir -p "$records" && sync -f "$root" $other_disks && echo "$ids" >"$records/$id"
)
is_present() {
	look_up_tag || return
	if [ -s "$records/$id" ]; then touch "$records/$id"; else read_back 2>/dev/null; fi
}
print_inventory() {
	echo "machine $(uname -m)"
	! installed zstd || echo zstd
	! uses_containerd || echo containerd
	for image in $("$engine" images --quiet | sort -u | head -n 200); do set -- "$@" "$image"; done
	[ $# = 0 ] || "$engine" image inspect --format 'layers{{range .RootFS.Layers}} {{.}}{{end}}' "$@" || :
}
# After a power cut during a load, the engine may list an image, and offer its layers, although their files are empty.
drop_unsynced_loads() {
	for mark in "$root/images"/.loading.*; do
		{ read -r boot loaded <"$mark"; } 2>/dev/null && [ "$boot" != "$(print_boot)" ] || continue
		require_answer
		"$engine" rmi "$loaded" >/dev/null 2>&1
		[ "$engine" != podman ] || podman system check --repair >/dev/null 2>&1
		rm "$mark"
	done
}
load_image() {
	mark=$root/images/.loading.$service.$id
	rm -f "$records/$id"
	mkdir -p "$records" && echo "$(print_boot) $tag" >"$mark" && sync "$mark" "${mark%/*}" || return
	true >"$records/.$id.untried" || return
	output=$(${decompress:?} | "$engine" load --quiet) || return
	case $output in *"Error unpacking"*) printf '%s\n' "$output" >&2 && return 1 ;; esac
	read_back && rm "$mark"
}

case $action in
inspect)
	repair_unsynced_packages >&2
	has_engine || choose_engine
	require_init
	drop_unsynced_loads
	confirm_running_image
	if is_present; then
		rm -f "$root/images/.loading.$service.$id"
		echo present
	else
		# The image of a failed version stays for the load, since its fix probably shares its layers.
		prune "$(print_last_wanted | head -n 1)"
		print_inventory
	fi
	;;
load)
	has_engine || choose_engine
	if ! load_image; then
		"$engine" rmi "$tag" >/dev/null 2>&1
		rm -f "$records/.$id.untried"
		fail "$engine did not load the image"
	fi
	prune "$id"
	echo present
	;;
query)
	if has_engine && look_up_tag; then
		echo present
		echo "created $("$engine" image inspect --format '{{json .Created}}' "$tag")"
	else
		echo absent
	fi
	;;
save) has_engine && "$engine" save "$tag" | gzip -1 ;;
esac
