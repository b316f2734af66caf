# shellcheck shell=sh disable=SC2016
# Controls one backend through HAProxy's admin socket: ACTION PROXY BACKEND NODE ADDRESS TIMEOUT
#
# A file in $marks records that grid drained a server, so that an operator's drain or maintenance is never ended.
# The fields of `show servers state`: 4 name, 5 address, 6 health, 7 admin flags, 8 weight, 14 check flags, 18 host name,
# 19 port.
set -u
action=$1 proxy=$2 backend=$3 node=$4 address=$5 limit=$6
marks=${GRID_RELEASE%/current}/drained/haproxy/$backend
reloading=${marks%/*}/.$backend.pid
end=$(($(date +%s) + limit))
# The admin flag 1 is a forced maintenance, 8 a forced drain.
predicates='function drained() { return int($7 / 8) % 2 } function forced() { return $7 % 2 || drained() }
	function healthy() { return $6 == 1 || $6 == 2 } function active() { return healthy() && $7 % 4 == 0 && $7 % 64 < 8 && $8 > 0 }'

# Fails once the timeout has passed.
pause() { [ "$(date +%s)" -lt "$end" ] && { sleep 0.2 2>/dev/null || sleep 1; }; }

# --- the configuration

settings() {
	grep -rhE '^[[:space:]]*(global|backend|listen|server|stats|server-state-(file|base)|load-server-state-from-file|cookie|stick|use-server|persist)([[:space:]]|$)|shutdown-sessions' \
		"$@" 2>/dev/null | sed "s/#.*//" | tr -d "\"'\r"
}
setting() { printf '%s\n' "$config" | awk "$1"; }
read_config() {
	cd "$GRID_RELEASE/services/$proxy" || exit
	config=$(settings . "$GRID_RELEASE/installs/$proxy")
	# The service may deliver only some sections.
	[ "$(setting '$1 == "global"')" ] || config=$config$(echo && settings /etc/haproxy/haproxy.cfg)
	socket=$(setting '$1 == "stats" && $2 == "socket" && /level[ \t]+admin/ { sub(/^unix@/, "", $3); if ($3 !~ /[@:]/) { print $3; exit } }')
	[ "$socket" ] || fail "HAProxy has no admin socket: add \`stats socket /run/haproxy/admin.sock level admin\` to its global section"
	state_file=$(setting '$1 == "server-state-file" { file = $2 } $1 == "server-state-base" { base = $2 "/" }
		$1 == "load-server-state-from-file" && $2 == "global" { loads = 1 }
		END { if (loads && file) print (file ~ /^\// ? "" : base) file }')
}

# --- the socket

ask() {
	if installed socat; then
		printf '%s\n' "$1" | socat -t 10 - "UNIX-CONNECT:$socket"
	elif installed perl; then
		perl -MSocket -e 'socket(S, AF_UNIX, SOCK_STREAM, 0) && connect(S, sockaddr_un($ARGV[0])) or die "$!\n";
			syswrite(S, "$ARGV[1]\n"); print while <S>' "$socket" "$1"
	elif installed python3; then
		python3 -c 'import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.sendall(sys.argv[2].encode() + b"\n"); print(s.makefile().read())' \
			"$socket" "$1"
	else
		echo "add socat to the \`packages\` of $proxy" && return 1
	fi 2>&1
}
# Sets $answer. The socket is briefly unavailable during a reload.
query() {
	for delay in 1 1 0; do
		answer=$(ask "$1") && return
		sleep $delay
	done
	fail "failed to connect to $socket: $(printf '%s\n' "$answer" | tail -n 1)"
}
order() {
	query "$1"
	[ -z "$answer" ] || fail "HAProxy rejected \`$1\`: $answer"
}
read_servers() {
	query "show servers state $backend"
	case $answer in 1*) servers=$(printf '%s\n' "$answer" | awk 'NF > 17 && $1 != "#"') ;; *) fail "HAProxy has no backend $backend: $answer" ;; esac
}
# Prints the servers that match the awk condition $1, in which `name` is $2.
select_servers() { printf '%s\n' "$servers" | awk -v name="${2-}" "$predicates NF && ($1) { print \$4 }"; }
server_is() { [ "$(select_servers "\$4 == name && ($2)" "$1")" ]; }
# Sets $own to the servers of the machine.
find_own() {
	own=$(select_servers '$4 == name' "$node")
	[ "$own" ] || own=$(select_servers '$5 == name || $18 == name' "$address")
}
read_pid() {
	query "show info"
	pid=$(printf '%s\n' "$answer" | sed -n 's/^Pid: //p')
}
# Prints the processes that a reload replaced. They finish their requests, which the current process does not count.
old_workers() {
	[ "$(cat "/proc/$pid/comm")" = haproxy ] || return 0
	parent=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$pid/status")
	if [ "$(cat "/proc/$parent/comm")" = haproxy ]; then
		grep -lx "PPid:[[:space:]]*$parent" /proc/[0-9]*/status | cut -d/ -f3
	else
		tr '\000' '\n' <"/proc/$pid/cmdline" | sed '1,/^-sf$/d' | grep -x '[0-9][0-9]*'
	fi | while read -r other; do
		[ "$other" = "$pid" ] || ! grep -q '^[0-9]* (haproxy) [^Z]' "/proc/$other/stat" || echo "$other"
	done
} 2>/dev/null

# --- the state file

# Brings the backend's forced states in the state file up to date. grid adds lines only while it has a drain or, with
# $1, for a reload, because a line also restores a server's old port. A comment identifies the added lines.
save_state() {
	read_servers
	for mark in "$marks"/*; do [ ! -f "$mark" ] || server_is "${mark##*/}" 1 || rm -f "$mark"; done
	[ "$state_file" ] || return 0
	adds=${1-}$(ls "$marks" 2>/dev/null)
	saved=$(cat "$state_file" 2>/dev/null)
	updated=$(printf '%s\n' "$saved" "--" "$servers" | awk -v backend="$backend" -v adds="${adds:+1}" "$predicates"'
		BEGIN { print 1 }
		$0 == "--" { live = 1; next }
		!live && $1 == "#" && $2 == "grid" && $3 == backend { added[$4] = 1; next }
		!live && $1 != "#" && $2 == backend { if (!($4 in added)) { theirs[$4] = $0; was_forced[$4] = forced() }; next }
		!live { if ($1 == "#" && ($2 == "grid" || $2 == "be_id") || $1 ~ /^[0-9]+$/ && NF > 17) print; next }
		!NF { next }
		$4 in theirs { print (forced() || was_forced[$4] ? $0 : theirs[$4]); next }
		forced() && adds { print "# grid", backend, $4; print }')
	[ "$updated" != "$saved" ] || return 0
	# The directory may belong to HAProxy's user, so no existing name is followed.
	(umask 022 && set -C && rm -f "$state_file.grid" && printf '%s\n' "$updated" >"$state_file.grid" && mv -T "$state_file.grid" "$state_file") ||
		fail "failed to write $state_file"
}

# Gives each server that grid saved for a reload its configured port, which the saved line has overridden.
correct_ports() {
	[ -f "$reloading" ] && [ -f "$state_file" ] || return 0
	for server in $(select_servers '$5 != "-"'); do
		grep -qxF "# grid $backend $server" "$state_file" || continue
		port=$(printf '%s\n' "$config" | awk -v backend="$backend" -v name="$server" '
			$1 == "backend" || $1 == "listen" { section = $2 }
			section == backend && $1 == "server" && $2 == name && sub(/.*:/, "", $3) { print $3 }' | sort -u)
		case $port in "" | *[!0-9]*) continue ;; esac
		host=$(printf '%s\n' "$servers" | awk -v name="$server" -v port="$port" '$4 == name && $19 != port { print $5 }')
		[ -z "$host" ] || query "set server $backend/$server addr $host port $port"
	done
}

# --- the actions

# A drain still admits requests that stick to the server. Marking it as down sends those elsewhere too.
stop_sticky_requests() {
	[ "$(setting '$1 ~ /^(cookie|stick|use-server|persist)$/')" ] && [ -z "$(setting /shutdown-sessions/)" ] && server_is "$1" 'healthy()' || return 0
	if server_is "$1" 'int($14 / 4) % 2'; then echo checked; else echo unchecked; fi >"$marks/$1"
	query "disable health $backend/$1; set server $backend/$1 health down"
}
drain_servers() {
	[ "$own" ] || { echo unlisted && return; }
	# A second server with the same address and port, such as a backup that tracks the first, is no alternative.
	others=$(printf '%s\n' "$servers" | awk -v own=" $(printf '%s\n' "$own" | tr '\n' ' ')" "$predicates"'
		{ target = $5 == "-" || $19 == 0 ? $4 : $5 " " $19 }
		index(own, " " $4 " ") { is_own[target] = 1 }
		NF && active() { is_active[target] = 1 }
		END { for (target in is_active) if (!(target in is_own)) print target }')
	[ "$others" ] || [ -z "$(select_servers 'active()')" ] || { echo last && return; }
	for server in $own; do
		! server_is "$server" 'forced()' || continue
		{ mkdir -p "$marks" && true >>"$marks/$server"; } || exit
		order "set server $backend/$server state drain"
		stop_sticky_requests "$server"
	done
	save_state
	[ "$state_file" ] || echo "note HAProxy would forget the drain on a reload: set \`server-state-file\` and \`load-server-state-from-file global\`"
}
await_requests() {
	while :; do
		open=0
		for server in $own; do
			# A reload may have lost the drain.
			[ ! -f "$marks/$server" ] || ! server_is "$server" '!forced()' || order "set server $backend/$server state drain"
			query "show stat $backend 4 -1"
			open=$((open + $(printf '%s\n' "$answer" | awk -F, -v name="$server" '$2 == name { sum += $3 + $5 } END { print sum + 0 }')))
		done
		read_pid
		[ $open != 0 ] || [ "$(old_workers)" ] || return 0
		pause || break
		read_servers
	done
	case $open in
	0) echo "note a replaced HAProxy process still had connections after $limit s" ;;
	1) echo "note 1 request was still open after $limit s" ;;
	*) echo "note $open requests were still open after $limit s" ;;
	esac
}
return_servers() {
	returned=""
	correct_ports
	for server in $own; do
		[ -f "$marks/$server" ] || continue
		! server_is "$server" 'drained()' || { order "set server $backend/$server state ready" && returned="$returned $server"; }
		[ ! -s "$marks/$server" ] || query "set server $backend/$server health up"
		[ "$(cat "$marks/$server")" != checked ] || query "enable health $backend/$server"
		rm -f "$marks/$server"
	done
	save_state
	rmdir "$marks" 2>/dev/null
	# The health check may have failed during the restart, and the next wave relies on this machine.
	for server in $returned; do
		until server_is "$server" 'healthy()'; do
			pause || { echo "note $backend/$server is still down after $limit s" && break; }
			read_servers
		done
	done
}
before_reload() {
	read_pid
	mkdir -p "${marks%/*}" && echo "$pid" >"$reloading" && save_state all
}
# A reload command may return before the new process has read the state file.
after_reload() {
	end=$(($(date +%s) + 5))
	if [ "$state_file" ] && grep -q "^# grid $backend " "$state_file"; then
		while read_pid && [ "$pid" = "$(cat "$reloading")" ] && pause; do :; done
		read_servers
		correct_ports
	fi
	rm -f "$reloading"
	save_state
}

[ "$action" != enable ] || [ -d "$marks" ] || exit 0
read_config
[ "$action" != before-reload ] || [ -S "$socket" ] || exit 0
read_servers
find_own
case $action in
list) printf '%s\n' "$servers" | awk "$predicates"' NF && active() { print "up", $4, $5, $18 }' ;;
disable) drain_servers ;;
wait) await_requests ;;
enable) return_servers ;;
before-reload) before_reload ;;
after-reload) after_reload ;;
esac
