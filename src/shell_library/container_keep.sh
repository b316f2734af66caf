# shellcheck shell=sh disable=SC2015,SC2016,SC2086,SC2154,SC3013
# Keeps the files that a running container has at a path that becomes persistent. They are copied after its last write
# and before its removal, and no file in a volume is replaced. From then on, the old version mounts that volume too.
#
# The functions act on $container, whose process 1 is $pid and whose root directory is $files.
#
# Needs: CONTAINER_VOLUMES, $engine, $key (MESH.SERVICE), $volumes (a relative path on each line); for keep_files to run in
#   a unit, a script that calls it for the arguments `keep-files CONTAINER`
# Provides: whole actions in for_each_outdated_container, restart_with_volumes, stop_outdated_containers, keep_files,
#   require_idle_keepers and review_kept_volumes; their steps in select_container, unit_property, control_unit,
#   find_written_paths, list_other_files, require_room, hold_container, stop_processes, has_stopped,
#   copy_from_container, insist and insist_on_path

# Fails unless container $1 is running.
select_container() {
	container=$1
	recall_container || inspect_container || return
	files=/proc/$pid/root
	[ -d "$files" ] || return
	mount_points=$(cut -d' ' -f5 "/proc/$pid/mountinfo")
	new_paths=$(for_each print_if_new "$volumes")
}
# Sets $pid and $mounted. Neither changes while that process lives, so they are stored with the time of its start.
inspect_container() {
	format='{{.State.Pid}}{{range .Mounts}}{{println}}{{.Type}}:{{.Source}}:{{.Destination}}{{end}}'
	answer=$($engine container inspect --format "$format" "$container" 2>/dev/null)
	parse_inspection
	read_start_time || return 0
	{ printf '%s\n' "$answer" "started $start_time" >"$copies/$container.inspected" || :; } 2>/dev/null
}
recall_container() {
	[ -f "$copies/$container.inspected" ] && stored=$(cat "$copies/$container.inspected") || return
	answer=${stored%"$nl"*}
	parse_inspection
	read_start_time && [ "${stored##*"$nl"}" = "started $start_time" ]
}
parse_inspection() {
	pid=${answer%%"$nl"*}
	mounted=${answer#"$pid"} && mounted=${mounted#"$nl"}
}
read_start_time() {
	[ "$pid" ] && start_time=$(sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null | cut -d' ' -f20) && [ "$start_time" ]
}
# The paths of a standby send are placeholders, which the running version does not share.
print_if_new() {
	[ "$GRID_RELEASE/$1" -ef "$current/$1" ] || return 0
	[ "$files$(resolve_in "$files" "/$1")" -ef "$current/$1" ] || printf '%s\n' "$1"
}
# Calls function $1 for each running container that lacks a volume. A job's files never outlast its run.
for_each_outdated_container() {
	[ "$volumes" ] || return 0
	for copy in "$copies/grid.$key".*/; do
		[ -d "$copy" ] && [ "$(cat "$copy.volumes" 2>/dev/null)" != "$volumes" ] || continue
		select_container "$(basename "$copy")" && [ "$new_paths" ] && [ "$(unit_property Type)" != oneshot ] || continue
		"$1" || exit
	done
}
control_unit() { output=$(systemctl "$1" "$container.service" 2>&1) || fail "$output"; }
unit_property() { systemctl show --value --property "$1" "$container.service"; }

# Whether the container has files below the resolved path $1 in its layer, or in a temporary volume.
has_own_files() {
	while IFS=: read -r type source target; do
		case $type,$1/ in
		"bind,$target"/*) return 1 ;;
		"volume,$target"/*) is_empty "$source/${1#"$target"}" 2>/dev/null || return 0 ;;
		esac
		case $type,$target in "volume,$1"/*) is_empty "$source" || return 0 ;; esac
	done <<-END
		$mounted
	END
	printf '%s\n' "$changes" | grep -F "$1/" | {
		while IFS= read -r changed; do
			# The engine creates the mount points.
			case $mounted$nl in *":$changed$nl"* | *":$changed/"*) continue ;; esac
			case $changed in "$1"/*) exit 0 ;; esac
		done
		exit 1
	}
}
print_if_written() { ! has_own_files "$(resolve_in "$files" "/$1")" || printf '%s\n' "$1"; }
# Sets $changes to the added and changed paths of the layer, and $written_paths to those of $new_paths with own files.
find_written_paths() {
	changes=$($engine diff "$container") || return
	changes=$(printf '%s\n' "$changes" | sed -n 's/^[AC] //p')
	written_paths=$(for_each print_if_written "$new_paths")
}

# Enters path $1 of the container, and lists the mounts below it, which are the machine's files, in $scratch/mounts.
enter_path() {
	real_path=$(resolve_in "$files" "/$1") && cd "$files$real_path" || return
	printf '%s\n' "$mounted" | while IFS=: read -r type _ target; do
		case $type,$target in "bind,$real_path"/*) printf '.%s\n' "${target#"$real_path"}" ;; esac
	done >"$scratch/mounts"
}
# Adds path $1 to the $needed KiB.
require_room() {
	size=$(enter_path "$1" && du -sk --exclude-from "$scratch/mounts" . 2>/dev/null | cut -f1) || exit
	needed=$((needed + size + size / 10))
	for place in "$root/data" "$(readlink -f "$current/$1")"; do
		free=$(df -Pk "$place" | awk 'NR == 2 { print $4 }')
		[ "$free" -gt $needed ] || fail "keeping /$1/ of $container needs $needed KiB, but $place has $free KiB free"
	done
}

# Keeps the container's files until this unit ends. The engine deletes them once process 1 has exited, and Linux delays
# that exit while the namespace has a zombie whose parent is outside.
hold_container() {
	exec 7<"/proc/$pid/ns/mnt" 8<"$files"
	files=/proc/$$/fd/8
	nsenter --target "$pid" --pid --no-fork sh -c 'sleep 0.2 & exec sleep 1d' 7<&- 8<&- &
	await 10 is_held $! || fail "failed to hold the files of $container"
}
is_held() { [ "$(cat "/proc/$1/comm")" = sleep ] && grep -qsx "PPid:.$1" /proc/[0-9]*/status; }
# Repeats a command until it succeeds, for $1 seconds.
await() {
	deadline=$(($(date +%s) + $1))
	shift
	until "$@"; do
		[ "$(date +%s)" -lt $deadline ] && sleep 0.2 || return
	done
}
has_stopped() {
	for task in "/proc/$pid"/task/*; do [ ! -d "$task/root" ] || return; done
}
# Stops the processes as the unit would, which would also remove the container.
stop_processes() {
	signal=$($engine container inspect --format '{{.Config.StopSignal}}' "$container") || exit
	seconds=$(systemd-analyze timespan "$(unit_property TimeoutStopUSec)" |
		awk 'NR == 2 { print ($2 < 3600e6 ? int($2 / 1e6) : 3600) }')
	{ read -r proxy_pid <"$copies/$container.pid" && kill -USR1 "$proxy_pid"; } 2>/dev/null
	timeout 10 $engine kill --signal "${signal:-TERM}" "$container" >/dev/null
	await "${seconds:=30}" has_stopped && return
	echo "grid-note: $container was killed, because it had not stopped after $seconds s"
	kill -KILL "$pid"
	await 60 has_stopped
}

# Copies path $1 of the container to directory $2.
copy_from_container() {
	exact="--numeric-owner --xattrs --acls"
	rm -rf "$2" "$scratch/read" && mkdir -p "$2" || return
	(enter_path "$1" && tar -cSf - $exact --anchored --no-wildcards -X "$scratch/mounts" . && true >"$scratch/read") |
		tar -xpf - $exact -C "$2" && [ -f "$scratch/read" ]
}
# The volume stays the same directory, since another container may have mounted it.
add_to_volume() { cp -aln "$1/." "$data" 2>/dev/null || cp -an "$1/." "$data"; }
keep_path() {
	data=$(readlink -f "$current/$1") && copy_from_container "$1" "$aside/$1" || return
	printf '%s\n' "$1:$data" >>"$kept_volumes" || return
	if is_empty "$data"; then
		add_to_volume "$aside/$1" && sync -f "$data" && rm -rf "${aside:?}/$1" || return
		echo "grid-note: copied /$1/ of $container to its new volume"
	else
		add_to_volume "$aside/$1" 2>/dev/null
		sync -f "$aside" "$data" || return
		echo "grid-note: added /$1/ of $container to its volume, but replaced no file there; all are in $aside/$1"
	fi
}
# The container has the only copy, so a failure such as a full disk leaves an hour for its repair.
insist() { await 3600 attempt "$@" || fail "failed to keep the files of $container"; }
attempt() { "$@" || { sleep 5 && false; }; }
insist_on_path() { insist keep_path "$1"; }

print_resolved() { resolve_in "$files" "/$1"; }
# Prints the files that the container has written outside its volumes, apart from temporary ones.
list_other_files() {
	covered=$(for_each print_resolved "$volumes")$nl$mount_points
	printf '%s\n' "$changes" | grep -Ev '^/(tmp|run|var/(tmp|run|cache))/|/(__pycache__|\.cache)/' |
		COVERED=$covered awk '
			BEGIN { split(ENVIRON["COVERED"], paths, "\n"); for (i in paths) covered[paths[i]] }
			{ for (path = $0; path ~ /^\//; sub("/[^/]*$", "", path)) if (path in covered) next; print }' |
		while IFS= read -r changed; do
			[ -L "$files$changed" ] || [ ! -f "$files$changed" ] || printf '%s\n' "${changed#/}"
		done
}
# Prints the first ten of the outermost directories of the files in the input.
name_directories() {
	sed 's,^,/,; s,\(./\)[^/]*$,\1,' | LC_ALL=C sort -u | awk '
		last ~ /\/$/ && index($0, last) == 1 { next }
		{ last = $0 }
		++count <= 10 { printf "%s%s", (count > 1 ? ", " : ""), $0 }
		END { if (count > 10) printf " and %d more", count - 10 }'
}
# A declaration that lacked one path may lack others.
set_aside_other_files() {
	others=$(list_other_files)
	[ "$others" ] || return 0
	archive=$aside/other.tar
	outcome="those files are in $archive"
	if ! printf '%s\n' "$others" | tar -cf "$archive" --numeric-owner -C "$files" --verbatim-files-from -T -; then
		rm -f "$archive"
		outcome="failed to save those files"
	fi
	names=$(printf '%s\n' "$others" | name_directories)
	echo "grid-note: warning(data): $container also wrote to $names, which \`persist\` lacks; $outcome"
}

# Stops container $1 and copies its files. Every failure before the stop leaves the container running.
keep_files() {
	select_container "$1" || return 0
	scratch=$(mktemp -d "$copies/.keep.XXXXXX") || exit
	trap 'rm -rf "$scratch"' EXIT
	needed=0
	find_written_paths && for_each require_room "$written_paths" || exit
	aside=$(mktemp -d "$root/data/.kept.$service.XXXXXX") || exit
	hold_container
	stop_processes
	# Only one container may find a volume empty.
	exec 9<"$records"
	flock -w 43200 9
	insist find_written_paths
	for_each insist_on_path "$written_paths"
	set_aside_other_files
	[ "$(find "$aside" ! -type d | head -n 1)" ] || rm -r "$aside"
}
# Runs `keep_files` in a unit, which outlasts a push that is interrupted. The container's unit then restarts by itself.
run_keeper() {
	keeper=grid-keep.${container#grid.}.service
	log=$copies/$keeper
	rm -f "$log"
	systemd-run --quiet --collect --unit "$keeper" --setenv "GRID_RELEASE=$current" --property Type=oneshot \
		--property TimeoutStartSec=1d --property "StandardOutput=append:$log" sh "$0" keep-files "$container" \
		2>>"$log" || fail "$(tail -n 10 "$log")"
	report_log
}
require_idle_keepers() {
	for log in "$copies/grid-keep.$key".*; do
		[ -f "$log" ] || continue
		[ "$(systemctl is-active "${log##*/}")" != activating ] ||
			fail "$(tail -n 3 "$log")" "${log##*/} is still copying the files of its container"
		report_log
	done
}
report_log() { sed -n '/^grid-note: /p' "$log" && rm "$log"; }

# The launchers of earlier releases of grid do not read $kept_volumes.
update_launcher() {
	grep -q '^read -r engine <.*"$root/images/$service/$id"' "$current/.container" || return 0
	addition='volumes=$(echo "$volumes" | cut -d: -f1 - "$root/images/$service/.kept" 2>/dev/null | sort -u)'
	sed -i "s,^read -r engine <,$addition; &," "$current/.container"
}
passes_current_check() (
	cd "$current" && GRID_RELEASE=$current timeout 20 sh "$root/current/commands/$service/check" >/dev/null 2>&1
)
# The new version's `test`, `migrate` and temporary instance need the files, while the old version goes on writing.
restart_with_volumes() {
	update_launcher && find_written_paths || exit
	[ "$written_paths" ] || return 0
	echo "grid-note: $container has files for a new volume; it stops for their copy, and then restarts"
	run_keeper
	control_unit restart
	# The push may be the repair of a version that fails its check.
	await 20 passes_current_check || :
}
begin_stop() {
	(run_keeper && control_unit stop) &
	stops="$stops $!"
}
# A container may write its first file at any time, even as it stops.
stop_outdated_containers() {
	stops="" status=0
	for_each_outdated_container begin_stop
	for stop in $stops; do wait "$stop" || status=1; done
	return $status
}

# Prints line $1 of $kept_volumes if the running version depends on it.
print_if_undeclared() {
	was_persistent "${1%%:*}" || [ ! "$current/${1%%:*}" -ef "${1#*:}" ] || printf '%s\n' "$1"
}
note_if_dropped() {
	[ "$GRID_RELEASE/${1%%:*}" -ef "${1#*:}" ] ||
		echo "grid-note: /${1%%:*}/ is no longer persistent: its data stays in ${1#*:}"
}
# The receiver does not know the volumes of a push that failed.
review_kept_volumes() {
	[ -f "$kept_volumes" ] || return 0
	undeclared=$(for_each print_if_undeclared "$(sort -u "$kept_volumes")")
	if [ "$undeclared" ]; then for_each note_if_dropped "$undeclared"; else rm "$kept_volumes"; fi
}
