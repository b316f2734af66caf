# shellcheck shell=sh disable=SC2012,SC2015,SC2016,SC2086,SC2154
# Copies directories out of images and containers. Only a new, empty volume gets the image's files, no file in a volume
# is replaced, and no container is replaced while it has the only copy of files at a path that becomes persistent.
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

# Prints the root directory of container $1, which exists only while the container runs.
root_of() { echo "/proc/$($engine container inspect --format '{{.State.Pid}}' "$1" 2>/dev/null)/root"; }
# Prints the running containers of the service's processes that did not start with a volume at path $1.
containers_without() {
	for directory in "$copies/grid.$key".*/; do
		[ -d "$directory" ] && ! grep -qsxF -- "$1" "$directory.volumes" || continue
		candidate=$(basename "$directory")
		[ ! -d "$(root_of "$candidate")" ] || echo "$candidate"
	done
}
# Whether container $1 has files below path $2 that its removal would delete: in its layer, or in a temporary volume.
has_own_files() {
	real_path=$(resolve_in "$(root_of "$1")" "/$2") || exit
	set -- "$1" "${real_path#/}"
	format='{{range .Mounts}}{{.Type}}:{{.Source}}:{{.Destination}}{{println}}{{end}}'
	mounted=$($engine container inspect --format "$format" "$1") && changes=$($engine diff "$1") || exit
	while IFS=: read -r type source target; do
		case $type,/$2/ in
		"bind,$target"/*) return 1 ;;
		"volume,$target"/*) is_empty "$source/${2#"${target#/}"}" 2>/dev/null || return 0 ;;
		esac
		case $type,$target in "volume,/$2"/*) is_empty "$source" || return 0 ;; esac
	done <<-END
		$mounted
	END
	printf '%s\n' "$changes" | grep -F " /$2/" | {
		while read -r change changed; do
			# The engine creates the mount points.
			case $mounted$nl in *":$changed$nl"* | *":$changed/"*) continue ;; esac
			case $change$changed in [AC]"/$2"/*) exit 0 ;; esac
		done
		exit 1
	}
}
# Leaves a script that runs `keep_files`, because the refused release is deleted.
refuse_file_loss() {
	for container in $(containers_without "$1"); do
		has_own_files "$container" "$1" || continue
		keeper=$records/.keep
		rm -rf "$keeper" && mkdir -m 700 "$keeper" && cp "$0" "$keeper/files" || exit
		for_each link_for_keeper "$volumes"
		fail "the running container has files in /$1/, which the new volume would not have" \
			"to stop $service and copy them there, run \`grid exec $node -- sh $keeper/files keep\`, and push again"
	done
}
link_for_keeper() {
	mkdir -p "$(dirname "$keeper/release/$1")" && ln -s "$(readlink -f "$GRID_RELEASE/$1")" "$keeper/release/$1"
}
keep_path() {
	for container in $(containers_without "$1"); do
		has_own_files "$container" "$1" || continue
		case "$paused " in *" $container "*) ;; *) paused="$paused $container" && pause "$container" ;; esac
		data=$(readlink -m "$GRID_RELEASE/$1") && mkdir -p "$data" || exit
		copy_from_root "$(root_of "$container")" "/$1" || fail "/$1 has vanished from $container"
		if is_empty "$data"; then place_copy "$data"; else merge_copy "$1"; fi || exit
		echo "grid-note: copied /$1/ of $container to $data"
	done
}
pause() { $engine pause "$1" >/dev/null || exit; }
# The volume $data has files already, which stay. So the whole copy of path $1 is kept too.
merge_copy() {
	aside=$(mktemp -d "$root/data/.kept.$service.XXXXXX") && mv -T "$scratch/copy" "$aside/files" || return
	cp -an "$aside/files/." "$data"
	sync -f "$aside" "$data" && rm -rf "$scratch" || return
	echo "grid-note: no file in the volume /$1/ was replaced; all files of the container are in $aside/files"
}
# Copies the containers' own files to the new volumes. A container stays paused until it is killed, so it makes no write
# that the copy lacks.
keep_files() (
	paused=""
	trap '[ -z "$paused" ] || $engine unpause $paused >/dev/null 2>&1' EXIT
	trap 'exit 143' HUP INT TERM
	for_each keep_path "$volumes"
	for container in $paused; do
		$engine kill "$container" >/dev/null && systemctl stop "$container.service" || exit
	done
)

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
