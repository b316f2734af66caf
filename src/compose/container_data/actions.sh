# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154,SC3043
# Acts on the running containers of a service: ACTION ROOT SERVICE RUNNING [NEXT RUN]
# RUNNING and NEXT are the release directories before and after a restart, and RUN is a name in set-aside/.
#
#   check       fails if a container has an SQLite database that a restart would delete, or files that find no room
#   review      fails for such a database, and warns of the other written directories and of unwritable volumes
#   review-backup  also reports the files that a backup omits as a problem
#   check-room  fails if the databases could not be set aside
#   set-aside   stops each container that has written files, and saves those
#   end-overlap does the same for the temporary instance of the web process
#   copy-early  sets aside a copy of the paths that become persistent, while the container runs
#   drop-early  deletes that copy, unless the container's own files are gone and never reached their volume
#   mounts      copies the mounts that become persistent, through `copy-mounts` and `end-copy` in a unit. It needs this
#               script in $GRID_SCRIPT, and "accept", "roll-back" or "deploy" in $GRID_INTENT
#   end-mounts  clears the records of that copy
#   new-volumes empties them below the mounts that stay, once NEXT is active
#   connect     restores the containers' connections to other hosts
#   check-net   fails without those connections
#
# The last line of a failure is its cause. The status 3 means that the cause ends with a `persist` line.
set -u
umask 022
next=${5:-/dev/null} run_name=${6-} GRID_RELEASE=$current
prefix=grid at_risk="" data_directories="" code_directories=""

print_volumes() { cut -s -f3 "$1/commands/$service/persist" 2>/dev/null | sed 1d; }

# Calls function $1 for each container, after `find_written_files`. A job's files never outlast its run.
# $GRID_UNITS, if set, lists the only units to look at.
for_each_container() {
	local mesh copy
	mesh=$(head -qc 300 "$running/manifest.json" "$next/manifest.json" 2>/dev/null |
		sed -n 's/.*"mesh":"\([^"]*\)".*/\1/p' | head -n 1)
	for copy in "$copies/$prefix.$mesh.$service".*/; do
		container=${copy%/} && container=${container##*/}
		case " ${GRID_UNITS-$container.service} " in *" $container.service "*) ;; *) continue ;; esac
		[ -d "$copy" ] && [ "$(unit_property Type)" != oneshot ] || continue
		read -r engine <"$root/engine" || exit
		if ! select_container "$container"; then
			[ "$(unit_property ActiveState)" != active ] || output=$($engine ps 2>&1) || fail_to_list "$output"
		elif find_written_files; then
			# A named volume outlasts the container, as a directory of the machine does.
			mounted=$(say "$mounted" | sed -E '\,/[0-9a-f]{64}/_data:,!s/^volume:/bind:/')
			"$1"
		else
			has_stopped || fail_to_list "\`${engine%% *} diff\` failed"
		fi
	done
}
fail_to_list() { fail "failed to list the files that $container has written: ${1##*"$nl"}"; }

# --- findings

classify_directory() {
	if has_code "$1"; then code_directories=$code_directories$1$nl; else data_directories=$data_directories$1$nl; fi
}
collect_databases() {
	[ "$databases" ] || return 0
	at_risk=$at_risk$databases$nl
	for_each classify_directory "$(say "$databases" | sed 's,^,/,; s,[^/]*$,,' | sort -u)"
}
# No entry of `persist` may lie inside another.
print_persist_line() {
	local declared="$volumes" paths
	[ -d "$next" ] || declared=$(print_volumes "$running")
	paths=$({ say "$declared" | sed 's,..*,/&/,' && say "$data_directories"; } | LC_ALL=C sort -u |
		awk '$0 != "" && (last == "" || index($0, last) != 1) { print; last = $0 }')
	say "persist = [$(with_lines print_toml_items "$paths")]"
}
report_databases() {
	local text accept="push with \`--accept-data $service\`, which sets the database aside" rest=it
	[ "$at_risk" ] || return 0
	databases=$(printf %s "$at_risk" | sort -u)
	text="a restart would delete the SQLite data that $service has written in $(name_databases)"
	if [ "$code_directories" ]; then
		text="$text; a volume would hide the code in $(printf %s "$code_directories" | sort -u | print_first 3)"
		text="$text;${tab}make $service store its data elsewhere, and $accept" rest="the other data"
	elif [ -d "$next" ] && [ ! -f "$next/services/$service/.container" ]; then
		fail "$text; the new version has no image, so $accept"
	fi
	[ "$data_directories" ] || fail "$text"
	say "$text;${tab}to keep $rest, set: $(print_persist_line)"
	exit 3
}
review() { collect_databases && collect_directories && collect_unwritable_volumes && warn_of_hidden_volumes; }
# Prints the written files that count for a backup. Entry points render their settings into /etc.
print_omitted_files() {
	local path
	for path in $(print_plain_files); do
		case $path in etc/*) continue ;; esac
		! is_disposable "$path" && ! is_journal "$files/$path" || continue
		! { has_line "$added" "/$path" || is_data_file "$path"; } || say "$path"
	done
}
review_backup() {
	local omitted
	review
	omitted=$(with_lines print_omitted_files | sed 's,^,/,' | print_first 2)
	[ -z "$omitted" ] ||
		say "grid-problem: the backup omits the files that $service has written outside its volumes, such as $omitted"
}

# --- setting aside

# Runs a command on the container's files whose paths are the input.
on_files() { (cd "$files" && xargs -r -d '\n' "$@"); }
# Whether a copy of the files $1 fits, with a reserve of $2% of the disk or 256 MiB.
# Sets $needed and $free, in KiB.
has_room_for() {
	local place="$root/set-aside"
	[ -d "$place" ] || place=$root
	needed=$(say "$1" | on_files du -k -- 2>/dev/null | awk '{ sum += $1 } END { printf "%.0f", sum * 1.1 + 1024 }')
	free=$(df -Pk "$place" | awk 'NR == 2 { print $4 }')
	needed=$((needed + $(df -Pk "$place" | awk -v share="$2" '
		NR == 2 { reserve = $2 * share / 100 } END { print (reserve < 262144 ? int(reserve) : 262144) }')))
	[ "$free" -gt "$needed" ]
}
require_room_for_databases() {
	[ -z "$databases" ] || has_room_for "$(print_database_files)" 0 ||
		fail "setting aside $(name_databases) of $container needs $needed KiB, but $root has $free KiB free"
}
name_written() { [ -z "$written" ] || list_written_directories | cut -f1 | print_first 3; }
describe_shortage() { say "a copy and a reserve need $needed KiB, but $root has $free KiB free"; }
check() {
	local remedy="free some space, or discard them with \`grid push --behind --accept-data $service\`"
	collect_databases
	[ "$databases" ] || [ -z "$(name_written)" ] || has_room_for "$(print_plain_files)" 5 ||
		fail "a restart would delete the files of $container in $(name_written): $(describe_shortage); $remedy"
}
# The record from which a new `persist` entry takes files back (receive/take_back.sh).
origins=$root/set-aside/.written/$service.$run_name
record_origins() {
	{ print_plain_files && printf '%s\n' "$added" | cut -c2-; } | select_lines -d | sed "s,^,${aside##*/}/./," >>"$origins"
}
# Creates $aside. A send that rolls back stops two containers of the same name.
create_aside() {
	local first="$root/set-aside/$service/$run_name/${container##*.}" number=1
	aside=$first
	while [ -e "$aside" ]; do aside=$first.$((number += 1)); done
	make_private "$root/set-aside" && mkdir -p "$aside" "${origins%/*}" && true >>"$origins"
}
# $2 is a further option of cp.
copy_aside() { printf %s "$1" | on_files cp -pP ${2-} --parents -t "$aside" -- && sync -f "$aside"; }
copy_databases() { find_written_files && copy_aside "$(print_database_files)"; }
# Sets $aside, or reports the loss of the plain files. Neither a rollback nor a revocation may fail for them.
prepare_plain_copy() {
	names=$(name_written)
	[ "$names" ] || return 1
	if ! has_room_for "$(print_plain_files)" 5; then
		report_loss "$(describe_shortage)"
	else
		[ "$aside" ] || create_aside || report_loss "failed to create $aside"
	fi
}
report_loss() { say "grid-note: warning(data): files of $container in $names are lost: $1" && false; }
copy_plain_files() {
	if output=$(copy_aside "$(print_plain_files)" "${1-}" 2>&1); then
		record_origins
		say "grid-note: set aside the files of $container from $names in $aside"
	else
		report_loss "${output%%"$nl"*}; the others are in $aside"
	fi
}
# Fails if the container was not stopped. `hold_container` reads descriptor 8 of the main shell.
stop_and_update_copy() {
	(
		trap 'kill ${!:-} 2>/dev/null' EXIT
		hold_container
		stop_processes
		find_written_files
		copy_plain_files "$1" || :
	) || return
} 8<"$files"
# The first copy keeps the stop short, and outlasts an interruption.
set_aside_plain_files() {
	local option=--update
	prepare_plain_copy || return 0
	copy_aside "$(print_plain_files)" 2>/dev/null || option=""
	# The stop for a new volume belongs to `apply`, which saves the last writes too.
	if [ -z "$new_paths" ] && stop_and_update_copy "$option"; then
		systemctl stop "$container.service"
	else
		copy_plain_files "$option"
	fi
}
# The copy follows the last write. Every failure before the stop leaves the container running.
stop_and_set_aside() {
	require_room_for_databases
	create_aside && scratch=$(mktemp -d "$copies/.keep.XXXXXX") || exit
	trap 'kill ${!:-} 2>/dev/null; rm -rf "$scratch"' EXIT
	hold_container
	stop_processes
	insist copy_databases
	[ -z "$databases" ] || say "grid-note: set aside $(name_databases) of $container in $aside"
	! prepare_plain_copy || copy_plain_files
	# `apply` will find no container from which to fill a new volume.
	insist find_written_paths
	for_each insist_on_path "$written_paths"
	exec 7<&- 8<&-
	kill $!
	rm -rf "$scratch"
	rmdir "$aside" "${aside%/*}" "$root/set-aside/$service" 2>/dev/null
	trap - EXIT
	control_unit stop
}
set_aside() {
	aside=""
	collect_directories
	if [ "$databases" ] || is_marked_as_current; then stop_and_set_aside; else set_aside_plain_files; fi
}
# The requests return to the main instance first.
end_overlap() {
	[ "$written" ] || return 0
	GRID_ACTION=switch-back sh "$root/overlap/$service" >/dev/null || exit
	set_aside
}

# --- early copies
# The final copy follows the container's stop, when a failure can no longer be undone.

early_copies=$root/set-aside/$service/$run_name/before-stop
copy_path_early() (
	# The status 1 means that a file changed meanwhile.
	# shellcheck disable=SC2329 # copy_from_container calls it
	tar() { command tar "$@" || [ $? = 1 ]; }
	copy_from_container "$1" "$early_copies/$container/$1"
)
require_early_copy() {
	output=$(copy_path_early "$1" 2>&1) && return
	fail "failed to copy /$1/ of $container, which keeps running: $(say "$output" | head -n 1)"
}
copy_early() {
	[ "$new_paths" ] || return 0
	scratch=$(mktemp -d "$copies/.keep.XXXXXX") || exit
	trap 'rm -rf "$scratch"' EXIT
	needed=0
	find_written_paths && for_each require_room "$written_paths" || exit
	if [ "$written_paths" ]; then
		make_private "$root/set-aside" && mkdir -p "$early_copies" || exit
		free=$(df -Pk "$early_copies" | awk 'NR == 2 { print $4 }')
		[ "$free" -gt "$needed" ] || fail "a first copy of $container needs $needed KiB, but $root has $free KiB free"
		say "$pid$nl$written_paths" >"$early_copies/$container.paths" || exit
		for_each require_early_copy "$written_paths"
	fi
	rm -rf "$scratch"
}
print_if_unsaved() { was_persistent "$1" || cut -d: -f1 "$kept_volumes" 2>/dev/null | grep -qxF "$1" || say "$1"; }
drop_early() {
	local list first_pid unsaved
	for list in "$early_copies"/*.paths; do
		[ -f "$list" ] && read -r first_pid <"$list" || continue
		unsaved=$(for_each print_if_unsaved "$(sed 1d "$list")")
		if [ "$unsaved" ] && [ ! -d "/proc/$first_pid/root" ]; then
			say "grid-note: warning(data): the files of $(basename "$list" .paths) from before its stop are in ${list%.paths}"
		else
			rm -rf "${list%.paths}"
		fi
		rm "$list"
	done
	rmdir "$early_copies" "${early_copies%/*}" "$root/set-aside/$service" 2>/dev/null
	return 0
}

case $action in
connect) connect_network; exit ;;
check-net) check_network; exit ;;
esac
# The next version copies the files at its new volumes.
volumes=""
[ ! -f "$next/services/$service/.container" ] || volumes=$(print_volumes "$next")
read_caches "$running" "$next"
caches=$caches$nl$container_caches
case $action in
check) for_each_container check ;;
review) for_each_container review ;;
review-backup) for_each_container review_backup ;;
check-room) for_each_container require_room_for_databases ;;
set-aside) for_each_container set_aside; remember_directories ;;
end-overlap) prefix=grid-overlap && for_each_container end_overlap ;;
copy-early) for_each_container copy_early ;;
drop-early) drop_early ;;
mounts) replace_mounts ;;
copy-mounts) copy_mounts ;;
end-copy) end_copy ;;
end-mounts) end_redirection ;;
new-volumes) read_mounts "$next" && for_each clear_mount_point "$(list_remaining_mounts)" ;;
esac
case $action in review*) warn_of_directories; warn_of_unwritable_volumes; warn_of_stranded_files ;; esac
report_databases
