# shellcheck shell=sh disable=SC2012,SC2015,SC2016,SC2086,SC2154
# Copies directories out of images. Only a new, empty volume gets the image's files.
#
# Needs: CONTAINER_IMAGE, $GRID_RELEASE; $engine and $user from require_image
# Provides: $scratch, is_empty, resolve_in, was_persistent, seed_volume, extract_assets
scratch=$root/data/.copy.$service

is_empty() { [ -z "$(ls -A "$1" | head -n 1)" ]; }
# Prints the path to which path $2 leads for a process whose root directory is $1.
resolve_in() {
	resolved="" rest=$2/ hops=0
	while [ "$rest" ]; do
		part=${rest%%/*} rest=${rest#*/}
		case $part in
		"" | .) continue ;;
		..) resolved=${resolved%/*} && continue ;;
		esac
		if link=$(readlink "$1$resolved/$part"); then
			rest=$link/$rest hops=$((hops + 1))
			[ $hops -le 40 ] || fail "the links at $2 form a loop"
			case $link in /*) resolved="" ;; esac
		else
			resolved=$resolved/$part
		fi
	done
	printf '%s\n' "$resolved"
}
clear_scratch() { rm -rf "$scratch" && mkdir -p "$scratch/top" && chmod 700 "$scratch" || exit; }
# The next three functions copy a directory to $scratch/copy, with its owners and modes. They fail if the directory does
# not exist, and exit after any other error.
copy_from_root() { # ROOT PATH
	source=$1$(resolve_in "$1" "$2") || exit
	[ -e "$source" ] || return
	[ -d "$source" ] || fail "$2 is not a directory in the container"
	clear_scratch
	cp -a "$source/." "$scratch/copy" || { rm -rf "$scratch" && exit 1; }
}
copy_with_docker() { # PATH
	clear_scratch
	if { $engine cp "$sample:$1/" - 2>"$scratch/error" && rm "$scratch/error"; } |
		tar -xpf - --numeric-owner -C "$scratch/top" 2>"$scratch/log" && [ ! -f "$scratch/error" ]; then
		mv -T "$scratch/top/$(ls -A "$scratch/top")" "$scratch/copy" && [ ! -L "$scratch/copy" ] || exit
		return 0
	fi
	errors=$(cat "$scratch/error" "$scratch/log" 2>/dev/null)
	rm -rf "$scratch"
	printf '%s\n' "$errors" | grep -Eqi 'no such container:path|could not find the file' ||
		fail "$errors" "failed to copy $1 out of the image"
	return 1
}
copy_from_image() { # PATH
	[ "${sample-}" ] || create_sample
	is_podman || { copy_with_docker "$1"; return; }
	# `podman cp` would give every file to the image's user.
	[ "${sample_root-}" ] || sample_root=$($engine mount "$sample") || exit
	copy_from_root "$sample_root" "$1"
}
# Moves the copy into the empty directory $1, in one step unless that is on another file system.
place_copy() {
	sync -f "$scratch" || exit
	if [ "$(stat -c %d "$1")" != "$(stat -c %d "$scratch")" ] || ! mv -T "$scratch/copy" "$1" 2>/dev/null; then
		cp -an "$scratch/copy/." "$1" || exit
	fi
	sync -f "$1" && rm -rf "$scratch"
}

# Whether the current release keeps path $1, or a parent of it.
was_persistent() {
	cut -s -f3 "$root/current/commands/$service/persist" 2>/dev/null | {
		while IFS= read -r earlier; do
			case $1/ in "$earlier"/*) exit 0 ;; esac
		done
		exit 1
	}
}
# Whether directory $1 is as the receiver created it. A restored or moved one was last modified before its creation.
is_untouched() {
	is_empty "$1" && stat -c '%u %Y %W' "$1" | awk '{ exit !($1 == 0 && $2 >= $3 + 0) }'
}
seed_volume() {
	data=$(readlink -f "$GRID_RELEASE/$1") && [ -d "$data" ] || fail "the persistent directory /$1 is missing"
	is_untouched "$data" && ! was_persistent "$1" || return 0
	copy_from_image "/$1" || return 0
	is_usable_by_user "$scratch/copy" || chown -hR "$user" "$scratch/copy" || exit
	place_copy "$data"
}

# Other versions add their files to this copy as root, so a link must not lead them elsewhere.
extract_assets() {
	rm -rf "./.assets/$1" && mkdir -p "./.assets/$1" || exit
	if ! copy_from_image "/$1"; then
		echo "grid-note: the image has no directory /$1/, which \`assets\` names"
		return
	fi
	[ -z "$(find "$scratch/copy" ! -type f ! -type d | head -n 1)" ] ||
		fail "\`assets\`: /$1/ may have only regular files and directories"
	chown -R 0:0 "$scratch/copy" && chmod -R a+rX,a-s,go-w "$scratch/copy" && place_copy "./.assets/$1"
}
