# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# Restarts a web process that has gone silent. A failing check is no reason: a restart cures neither overload nor the
# outage of a database.
#
# commands/SERVICE/hang-test has the line `UNIT PORT SILENCE PATIENCE [SANDBOX]`, and then the request of the check.
# $state/SERVICE.answered has the uptime of the last answered request, or "restarted" if a restart has followed it.

# A container is tested inside its network, because its proxy accepts connections and times out by itself.
select_service() {
	service=$1 address=127.0.0.1 network_pid=$$
	IFS=" " read -r unit port silence patience sandbox <"$commands/$1/hang-test" || return
	[ "$sandbox" ] || return 0
	IFS=" " read -r network_pid namespace address <"$sandbox" &&
		[ "$(readlink "/proc/$network_pid/ns/net")" = "$namespace" ]
} 2>/dev/null
in_network() { if [ "$sandbox" ]; then nsenter --target "$network_pid" --net "$@"; else "$@"; fi; }

# Fails with 124 after $1 seconds without a byte, and with 1 if the connection is refused or closed.
# A full backlog makes the connection time out, which is silence too. The rest of the answer is read, or the server
# would log a reset.
send_request() {
	read_uptime
	in_network timeout "$1" bash --norc -c '
		until SECONDS=0; exec 3<>"/dev/tcp/$1/$2"; do ((SECONDS > 60)) || exit 1; done
		sed 1d "$3" >&3 && read -rN1 <&3 || exit 1
		timeout 1 head -c 1048576 <&3 || :' request "$address" "$port" "$commands/$service/hang-test" >/dev/null 2>&1 &&
		say "$now" >"$state/$service.answered"
}
# A silent process gets a unit of its own, so that it delays no other test.
test_services() {
	! is_busy || return 0
	list_directory "$commands"
	for path in $entries; do
		select_service "${path##*/}" && ! is_paused "$service" || continue
		{ send_request 5 || [ $? != 124 ] || systemctl start --no-block "$name@silent-$service.service"; } &
	done
	wait
}

# --- signs of life

# Prints "PEER STATE QUEUE INODE" for each socket of the port. A connection has no inode until it is accepted.
print_sockets() {
	cat "/proc/$network_pid/net/tcp" "/proc/$network_pid/net/tcp6" 2>/dev/null | awk -v port="$port" '
		substr($2, length($2) - 4) == sprintf(":%04X", port) { print ($4 == "0A" ? $10 : $3), $4, substr($5, 10), $10 }'
}
# Whether, between the listings $1 and $2, the process has ended a connection or has accepted one that was waiting.
# The states are 01 established, 04 to 06 closed by this side, 08 closed by the client, and 0A listening.
has_served() {
	printf '%s\n' "$1" - "$2" | awk '
		$1 == "-" { is_later = 1; next }
		!is_later { state[$1] = $2; queue[$1] = "x" $3; inode[$1] = $4; next }
		$2 ~ /^0[456]$/ && state[$1] !~ /^0[456]$/ { found = 1 }
		$2 == "0A" && "x" $3 < queue[$1] { found = 1 }
		$4 != 0 && state[$1] ~ /^0[18]$/ && inode[$1] == 0 { found = 1 }
		END { exit !found }'
}
# Prints "PEER PROGRESS" for each connection. The time stands for the progress while the process waits for a slow
# client, and on a machine without ss, which alone shows the counters.
print_transfers() {
	read_uptime
	installed ss || { print_sockets | awk -v now="$now" '$2 == "01" && $4 != 0 { print $1, now }' && return; }
	in_network ss -HtinO state established "sport = :$port" | awk -v now="$now" '
		function counter(key) { return match($0, key ":[0-9]+") ? substr($0, RSTART + length(key) + 1) + 0 : 0 }
		{ printf "%s %s/%.0f/%.0f\n", $4, ($2 ? now : ""), counter("bytes_acked"), counter("bytes_received") - $1 }'
}
has_transferred() {
	printf '%s\n' "$1" "$2" | awk '($1 in old) && old[$1] != $2 { found = 1 } { old[$1] = $2 } END { exit !found }'
}

# --- restarting

property() { systemctl show --value --property "$1" "$unit"; }
is_left_alone() { is_busy || is_paused "$service"; }
# Whether a push has started the process at the uptime $1, and has checked it.
has_passed_check() {
	set -- $(($(date +%s) - now + $1 - 1))
	read_line "/run/${unit%.*.*}.applied"
	[ "${first_line:-0}" -ge "$1" ] && [ "$(stat -c %Y "$root/current/.applied")" -ge "$1" ]
}
# Sets $invocation. A process that has never answered may be a slow starter. If it follows a restart, that has not
# helped, and neither would another.
may_restart() {
	! is_left_alone && [ "$(property ActiveState)" = active ] || return 1
	invocation=$(property InvocationID) started=$(($(property ActiveEnterTimestampMonotonic) / 1000000))
	read_uptime
	read_line "$state/$service.spared"
	[ "$first_line" != "$invocation" ] || return 1
	! has_passed_check "$started" || return 0
	read_line "$state/$service.answered"
	[ "$first_line" != restarted ] || return 1
	[ "${first_line:--1}" -ge "$started" ] || [ $((now - started)) -ge "$patience" ]
}
# The output may quote the application's files, so it goes only to the journal.
on_container() {
	[ -f "$root/current/services/$service/.container" ] || return 0
	GRID_UNITS=$unit sh -c "$(cat "$own/containers")" grid "$1" "$root" "$service" "$root/current" "" \
		"$(date -u +%Y%m%dT%H%M%SZ)"
}
restart_process() {
	process=${unit#grid.*.} && process=${process%.service}
	verb=restart
	on_container check && on_container set-aside || verb=start
	# Setting files aside stops the container, and takes time in which a transfer or a push may have stopped it too.
	! is_paused "$service" && [ -f "$commands/$service/hang-test" ] || return 0
	systemctl "$verb" --no-block "$unit" || return
	if [ $verb = start ]; then
		say "$invocation" >"$state/$service.spared"
		announce "$process hangs, and was not restarted, because its container would lose files. $pointer"
		return
	fi
	say restarted >"$state/$service.answered"
	date +%s >>"/run/$unit.hangs"
	announce "$process was restarted, because it had been silent for $silence seconds."
	# The next test would miss an answer that is soon followed by another hang.
	for _ in $(seq 90); do
		sleep 1
		[ "$(property InvocationID)" != "$invocation" ] && select_service "$service" || continue
		send_request 30
		[ $? = 1 ] || break
	done
}
follow_silence() {
	select_service "$1" && may_restart || return 0
	silent_invocation=$invocation transfers=$(print_transfers) sockets=$(print_sockets)
	send_request "$silence" &
	request=$!
	while sleep 1 && kill -0 $request 2>/dev/null; do
		earlier=$sockets sockets=$(print_sockets)
		! has_served "$earlier" "$sockets" && ! is_left_alone || return 0
	done
	wait $request
	[ $? = 124 ] && ! has_transferred "$transfers" "$(print_transfers)" || return 0
	if may_restart && [ "$invocation" = "$silent_invocation" ]; then restart_process; fi
}
