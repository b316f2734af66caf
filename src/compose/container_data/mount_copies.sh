# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Copies the mounts of mounts.sh to their volumes. All processes share a mount, so all stop for one copy.
# The source is only read, and after any failure they restart on it.

# --- the running version
# It goes on with the volumes, which `test`, `migrate` and the temporary instance use too.

# Has "VOLUME PATH OPTION DIRECTORY", with tabs, for each finished copy.
redirections=$records/.redirected
is_redirected() { grep -q '# redirected$' "$launcher"; }
# An engine refuses two mounts at one path, so $kept_volumes cannot do this. A repair of the launcher undoes it all.
redirect_launcher() {
	local record='"$records/.redirected" 2>/dev/null'
	! is_redirected || return 0
	rm -f "$redirections"
	sed -i -f - "$launcher" <<-END && is_redirected && sync -f "$launcher" || fail "failed to edit $launcher"
		/^add_declared_options\$/ {
		i flock -sw 86400 "\$records/.copying" true || exit # redirected
		i declared_options=\$(printf %s "\$declared_options" | grep -vxFe "\$(cut -f3 $record)") # redirected
		i volumes=\$(printf %s "\$volumes" | cut -f1 - $record | sort -u) # redirected
		}
	END
}
restore_launcher() { ! is_redirected || sed -i '/# redirected$/d' "$launcher"; }
print_if_stranded() {
	local path directory="${1##*"$tab"}"
	path=$(say "$1" | cut -f2)
	! was_persistent "$path" || has_line "$(print_options "$running")" "$(say "$1" | cut -f3)" || return 0
	is_empty "$directory" 2>/dev/null || printf '%s;\t%s\n' \
		"grid-note: warning(data): /$path/ lacks the files that $service wrote to $directory after a failed push" \
		"copy those that it needs, and empty that directory"
}
warn_of_stranded_files() {
	[ ! -f "$redirections" ] || is_redirected || for_each print_if_stranded "$(cat "$redirections")"
}
# Follows the activation of the next version.
end_redirection() {
	restore_launcher
	running=$next
	[ "$(warn_of_stranded_files)" ] || rm -f "$redirections"
}

# --- the copy

sources=$records/.sources staged=$root/data/.mounts.$service
# Has each path that a copy has begun to fill, until a push has settled all replaced mounts.
unfinished_copies=$records/.unfinished

locate_named_volume() {
	local facts
	facts=$($engine volume inspect --format '{{.Driver}},{{index .Options "device"}} {{.Mountpoint}}' "$1") || return
	say "${facts#* }"
	case $facts in "local, "*) ;; *) mountpoint -q "${facts#* }" ;; esac
}
# Links $sources/NUMBER to the source. The engine unmounts a volume with its last container, so a process stays in it.
open_source() {
	local directory
	select_replaced "$1"
	number=$((number + 1)) directory=$mount_source
	[ "$mount_source" != - ] || return 0
	{ ! is_named_volume || directory=$(locate_named_volume "$mount_source"); } && cd "$directory" ||
		fail "$(name_source) is missing or not mounted; to skip its files, push with \`--accept-data $service\`"
	sleep 1d 6>&- &
	ln -s "/proc/$!/cwd" "$sources/$number" && cd / || exit
	! select_source || require_room_for_source
}
# Lets the source stand in for a container's root directory. Fails if it has nothing for the volume.
select_source() {
	files=$sources/$number mounted="" scratch=$sources
	[ -d "$files$(resolve_in "$files" "/$mount_subpath")" ]
}
require_room_for_source() {
	local size place free
	size=$(enter_path "$mount_subpath" && du -sk . 2>/dev/null | cut -f1) || exit
	needed=$((needed + size + size / 10))
	for place in "$root/data" "$(readlink -f "$current/$volume")"; do
		free=$(df -Pk "$place" | awk 'END { print $4 }')
		[ "$free" -gt $needed ] || fail "copying $(name_source) needs $needed KiB, but $place has $free KiB free"
	done
}
stage_source() {
	select_replaced "$1"
	number=$((number + 1))
	! select_source || output=$(copy_from_container "$mount_subpath" "$staged/$number" 2>&1) ||
		fail "failed to copy $(name_source), which stays in use: ${output%%"$nl"*}"
}
# A mount at a part of the volume must not keep the image's files from the rest.
seed_from_next_image() ( select_image_of "$next" && seed_volume "$volume" )
# Whether $data has the source, or a link to a volume of the running version.
has_live_files() {
	case $(readlink -f "$files") in "$data" | "$data"/*) return 0 ;; esac
	case $nl$(print_volumes "$running") in *"$nl$volume_path"/*) ;; *) return 1 ;; esac
}
# The mount has hidden these files, so they are outdated. A mixture could pair a database with another's journal.
displace_hidden_files() {
	local kept
	[ "$(find "$data" ! -type d | head -n 1)" ] || return 0
	kept=$(mktemp -d "$root/data/.kept.$service.XXXXXX")/$volume_path && mkdir -p "$kept" &&
		find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "$kept" {} + && sync -f "$kept" || return
	say "grid-note: warning(data): the volume had earlier files at /$volume_path/, which are now in $kept"
}
# The source's directory under a volume of the running version is only a mount point.
drop_mount_point() {
	case $1 in "$volume_path"/*) ;; *) return 0 ;; esac
	set -- "${1#"$volume_path"}"
	[ "$(resolve_in "$staged/$number" "$1")" != "$1" ] || rm -rf "${staged:?}/$number$1"
}
place_source() {
	select_replaced "$1"
	number=$((number + 1)) files=$sources/$number
	[ "$volume_path" = "$volume" ] && [ -d "$staged/$number" ] || seed_from_next_image || exit
	[ -d "$staged/$number" ] || return 0
	data=$(readlink -f "$current/$volume") && data=$data$(resolve_in "$data" "${volume_path#"$volume"}") || exit
	for_each drop_mount_point "$(print_volumes "$running")"
	say "$volume_path" >>"$unfinished_copies" && sync -f "$records" || exit
	output=$({
		mkdir -p "$data" && { has_live_files || displace_hidden_files; } &&
			add_to_volume "$staged/$number" && sync -f "$data"
	} 2>&1) || fail "$output" "failed to copy $(name_source), which stays in use: ${output##*"$nl"}"
	say "$output"
}
for_each_copy() { number=0 && for_each "$1" "$copied_mounts"; }
print_redirection() {
	select_replaced "$1"
	say "$volume$tab$volume_path$tab$mount_option$tab$(readlink -f "$current/$volume")${volume_path#"$volume"}"
}
record_copies() {
	{ cat "$redirections" 2>/dev/null; for_each_copy print_redirection; } >"$redirections.new" &&
		sync "$redirections.new" && mv "$redirections.new" "$redirections" || exit
	# The stop has saved the anonymous volumes.
	for_each_copy forget_kept_volume
	sync -f "$records"
}
forget_kept_volume() {
	select_replaced "$1"
	[ "$mount_source" = - ] && [ -f "$kept_volumes" ] || return 0
	output=$(grep -vxF "$volume:$(readlink -f "$current/$volume")" "$kept_volumes")
	say "$output" >"$kept_volumes"
}

# Prints the started units of the kind $1, which is "daemon" or "job".
list_units() {
	local unit container
	systemctl list-units --plain --no-legend --state active,activating "grid.$key.*.service" | while read -r unit _; do
		container=${unit%.service}
		case $1,$(unit_property Type) in
		job,oneshot) [ ! -d "$copies/$container" ] || say "$unit" ;;
		job,* | *,oneshot) ;;
		*) say "$unit" ;;
		esac
	done
}
has_no_job() { [ -z "$(list_units job)" ]; }
copy_mounts() {
	find_replaced_mounts
	exec 6>"$records/.copying"
	flock -w 60 6 && mkdir -m 700 "$sources" "$staged" || exit
	needed=0
	for_each_copy open_source
	redirect_launcher
	[ -z "$copied_mounts" ] || await 60 has_no_job ||
		fail "$(list_units job | print_first 3) may write to a mount that becomes persistent; push again after its run"
	say "grid-note: the containers of $service stop for the copy to a new volume, and then restart"
	for_each_container stop_and_set_aside 6>&-
	[ -z "$GRID_DAEMONS" ] || systemctl stop $GRID_DAEMONS || exit
	for_each_copy stage_source
	for_each_copy place_source
	record_copies
}
# Follows `copy_mounts`, however that has ended.
end_copy() {
	rm -rf "$sources" "$staged"
	[ -s "$redirections" ] || restore_launcher
	[ -z "$GRID_DAEMONS" ] || systemctl start --no-block $GRID_DAEMONS
}
# The unit outlasts a push that is interrupted. Its name is that of a keeper, for which later pushes wait.
run_copy() {
	local unit="grid-keep.$key.all.mounts.service" script="$copies/.script.$key" arguments status=0 daemons
	log=$copies/$unit arguments="$root $service $running $next $run_name" daemons=$(list_units daemon | xargs)
	make_private_directory "$copies" && say "$GRID_SCRIPT" >"$script" && rm -rf "$sources" "$staged" || exit
	output=$(systemd-run --quiet --collect --unit "$unit" --property Type=oneshot --property TimeoutStartSec=1d \
		--setenv "GRID_INTENT=$GRID_INTENT" --setenv "GRID_DAEMONS=$daemons" --property "StandardOutput=append:$log" \
		--property "ExecStopPost=/bin/sh $script end-copy $arguments" \
		sh "$script" copy-mounts $arguments 2>&1) || status=1
	[ $status = 0 ] || output=$({ say "$output" && grep -v '^grid-note: ' "$log"; } | grep . | tail -n 1)
	report_log
	# The push may be the repair of a version that fails its check.
	[ -z "$daemons" ] || { systemctl start $daemons 2>/dev/null; await 20 passes_current_check; }
	[ $status = 0 ] || fail "$output"
}

detect_written_paths() { find_written_paths || exit; needs_stop=$needs_stop$written_paths; }
# A release's own scripts copy every volume of the engine, unless a container seems to have all of $volumes.
mark_as_current() { say "$volumes" >"$copies/$container/.volumes" || exit; }
is_marked_as_current() { [ "$new_paths" ] && [ "$(cat "$copies/$container/.volumes" 2>/dev/null)" = "$volumes" ]; }
forget_unfinished_copy() {
	select_replaced "$1"
	[ -f "$unfinished_copies" ] || return 0
	output=$(grep -vxFe "$volume_path" "$unfinished_copies")
	say "$output" >"$unfinished_copies"
}
replace_mounts() {
	[ "$(list_mounts "$running")" ] || return 0
	key=$(print_key)
	require_idle_keepers
	find_replaced_mounts
	for_each refuse_hidden_files "$replaced_mounts"
	for_each skip_if_named "$(list_remaining_mounts)"
	needs_stop=$copied_mounts
	[ -z "$skips_named_volume" ] || for_each_container detect_written_paths
	[ -z "$needs_stop" ] || run_copy
	[ -z "$skips_named_volume" ] || for_each_container mark_as_current
	for_each warn_of_replaced "$replaced_mounts"
	for_each refill_mount_point "$(for_each list_running_in "$volumes")"
	for_each forget_unfinished_copy "$replaced_mounts"
	[ "$volumes" = "$(print_volumes "$running")" ] || for_each warn_if_unreplaced "$running_mounts"
}
