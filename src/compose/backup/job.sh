# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Saves each service: the $servers first, and then the $holders of files, so that every row has its upload.
# The $others are only reviewed. The file $faults/SERVICE has the faults of a service's last backup.
#
# A send, a restore or a move never waits for a dump. It ends the dump, which then starts again.
quiet_seconds=5 patience_seconds=3600 pairing_seconds=1800

# Sets $activity once nothing has happened for a moment. Fails after $deadline.
await_quiet() {
	until activity=$(print_activity) && is_undisturbed &&
		[ $(($(date +%s) - $(stat -c %Y "$root/"))) -ge $quiet_seconds ]; do
		[ "$(date +%s)" -lt "$deadline" ] && sleep 1 || return
	done
}
# Runs the action $1 for $service in a process group of its own, with the scripts of the active release.
attempt() {
	[ -f "$own/source.$service" ] || return 0
	mkdir "$work/attempt" || return
	timeout -k 10 24h sh "$own/backup" "$1" "$service" "$work/attempt" "$activity" 2>"$work/attempt/messages" &
	worker=$!
	{ while sleep 1 && is_undisturbed; do :; done && kill "$worker"; } >/dev/null 2>&1 &
	wait "$worker"
	status=$?
	kill $! 2>/dev/null
	messages=$(cat "$work/attempt/messages")
	rm -rf "$work/attempt"
	return $status
}
# Repeats the action $1 while something disturbs it. Sets $messages.
persevere() {
	deadline=$(($(date +%s) + patience_seconds)) messages=""
	while await_quiet; do
		attempt "$1" && return
		! is_undisturbed || return 1
		say "a push or a transfer has interrupted the backup of $service, which will start again"
		[ "$(date +%s)" -lt "$deadline" ] || break
	done
	messages="pushes or a transfer have kept it waiting for an hour"
	return 1
}

record_fault() { say "$1" | tee -a "$faults/$service"; }
record_gaps() {
	for gap in $(say "$messages" | sed -n 's/^grid-problem: //p' | sort -u); do
		record_fault "the backup of $service is incomplete: $gap"
	done
}
# The controller shortens a longer line, and would drop its remedy.
print_cause() { say "$messages" | sed '/^grid-note: /d; /^$/d; s/^grid-problem: //' | tr -s '\t\n' '  ' | cut -c-300; }
save_service() {
	persevere save
	status=$?
	rm -f "$faults/$service"
	say "$messages" | sed '/^$/d; /^grid-problem: /d; s/^grid-note: //'
	if [ $status = 0 ]; then
		say "backed up $service"
		record_gaps
	else
		has_failed=1 cause=$(print_cause)
		record_fault "the backup of $service has failed: ${cause:-it exited with $status}"
	fi
}
# Another machine dumps its databases at the same time of the schedule. A run at any other time does not wait.
await_remote_databases() {
	due=$(print_next_time $((started - 60)))
	[ "$has_remote_database" ] && [ "$due" ] && [ "$due" -le "$started" ] || return 0
	next=$(print_next_time "$due")
	delay=$(((${next:-$((due + 86400))} - due) / 2))
	[ $delay -le $pairing_seconds ] || delay=$pairing_seconds
	delay=$((started + delay - $(date +%s)))
	[ $delay -le 0 ] || { say "waiting $delay s for the databases of other machines" && sleep $delay; }
}
run_job() {
	started=$(date +%s) has_failed=""
	mkdir -p "${faults%/*}" && make_private "$faults" || exit
	for service in $servers; do save_service; done
	await_remote_databases
	for service in $holders; do save_service; done
	[ "$has_failed" ] || touch -d "@$started" "$last_success"
	for service in $others; do rm -f "$faults/$service"; done
	for service in $servers $holders $others; do
		persevere review
		record_gaps
	done
	[ -z "$(print_faults)" ]
}

print_faults() { for service in $servers $holders $others; do cat "$faults/$service" 2>/dev/null; done; }
# A run may have been lost with its faults, in a reboot or a power cut.
is_overdue() {
	due=$(print_next_time "$(stat -c %Y "$last_success")") grace=600
	[ "$(systemctl show --value --property ActiveState "$unit.service")" != activating ] || grace=86400
	[ "$due" ] && [ "$(date +%s)" -gt $((due + grace)) ]
}
