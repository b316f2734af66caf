# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Runs $action on the persistent paths of a service.
#
# While the file $paused exists, no push starts the service. It is removed only once the old or the new data is whole,
# or once an inspection would report the data as lost.
paused=$root/paused/$service

stop_at_content() { case $1 in *directory) ;; *) exit 0 ;; esac }
has_content() {
	locate || return
	[ -d "$real" ] || return 0
	(
		kind=directory
		cd "$real" && walk stop_at_content
		exit 1
	)
}
inspect_path() { ! has_content || content=1; }
inspect() {
	local content=0 number=-
	[ ! -d "$data" ] || number=0
	[ -f "$discarded" ] || each_path inspect_path || return
	echo "found - $number - $content"
}

shut() {
	[ -d "$commands" ] || return 0
	on_containers check || return
	mkdir -p "${paused%/*}" && true >>"$paused" && sync "$paused" || return
	stop_service
}
# Packaged daemons may still point to the old copy when a reboot, a rollback or another service starts them. So their
# workers lose access to the service's directory, whose mode is kept in $paused.
close_directory() {
	[ -f "$commands/units" ] && [ -f "$paused" ] && [ -d "$live" ] && [ "$(id -u)" = 0 ] || return 0
	[ -s "$paused" ] || { stat -c %a "$live/" >"$paused" && sync "$paused"; } || return
	chmod a-x "$live/" && sync "$live/"
}
reopen_directory() { [ ! -s "$paused" ] || chmod "$(cat "$paused")" "$live/"; }
print_linked_directory() { [ "$kind" = file ] || ! is_linked || printf '%s\n' "$path"; }
restore_link() { ! has_line "$linked" "$path" || link_live_path; }
# As in a push, a directory that `apply` puts in place of a link does not become the data.
resume() {
	local linked
	[ -f "$paused" ] || return 0
	linked=$(each_path print_linked_directory)
	{ reopen_directory && run_step apply && load_accounts; } || echo unfinished
	each_path restore_link && rm "$paused"
}
undo() {
	remove_workspace "$incoming" || note "failed to remove the new copy in $incoming"
	# An earlier move has left these files behind.
	[ "$copy" != old ] || return 0
	[ -f "$discarded" ] || { resume; return; }
	note "warning: $service stays stopped until a restore succeeds, because --force deleted its old files"
	echo unfinished
	rm -f "$paused"
}
finish() {
	switch_to_new_copy && resume && each_path tidy_volumes || return
	rmdir "$aside" "${aside%/*}" 2>/dev/null
	[ ! -d "$aside" ] || note "the replaced files are kept in $aside"
}

note_volume() { note "warning: the volume at $1 has only the old copy, unless the new place mounts it too"; }
retire() {
	close_directory && note "the old copy is kept in $data" || return
	each_line note_volume "$(cat "$root/volumes/$service" 2>/dev/null)"
}
forget_volumes() {
	[ -f "$root/volumes/$service" ] || return 0
	cat "$root/volumes/$service" && record_volumes "$root" "$service" ""
}

case $action in
inspect | find-own-file | list | dump | load) cause=$(observe_volumes "$root" "$service") || fail "$cause" ;;
esac
case $action in
dump | load | rehearse)
	# Without one of these, the search for databases would find none.
	for program in find grep sed xargs; do installed $program || fail "the program $program is not installed"; done
	;;
esac
case $action in
dump | summarize | load | rehearse | undo)
	remove_abandoned_scratch
	trap close_scratch EXIT
	trap 'exit 143' HUP INT PIPE TERM
	;;
esac
case $action in
inspect) inspect ;;
find-own-file) each_path find_own_file && echo end ;;
shut) shut ;;
describe) echo files ;;
dump | summarize | list | load | merge) each_path "${action}_path" ;;
rehearse) each_path rehearse_path && echo rehearsed ;;
replaced) list_replaced ;;
undo) undo ;;
finish) finish ;;
forget-volumes) forget_volumes ;;
retire) retire ;;
esac
