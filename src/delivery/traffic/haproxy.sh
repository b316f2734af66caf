# shellcheck shell=sh disable=SC2016
# Controls backends through HAProxy's admin socket: ACTION PROXY BACKENDS NODE ADDRESS TIMEOUT
# For the action `health`, NODE is a list of NAME=ADDRESS.
#
# A file in $marks records that grid drained a server, so that an operator's drain or maintenance is never ended.
# The fields of `show servers state`: 4 name, 5 address, 6 health, 7 admin flags, 8 weight, 14 check flags,
# 15 agent flags, 18 host name, 19 port.
set -u
action=$1 proxy=$2 declared=$3 node=$4 address=$5 limit=$6
all_marks=${GRID_RELEASE%/current}/drained/haproxy
reloading=$all_marks/.${declared%% *}.pid
end=$(($(date +%s) + limit))
# The admin flag 1 is a forced maintenance, 4 one from the configuration, and 8 a forced drain.
predicates='function drained() { return int($7 / 8) % 2 } function forced() { return $7 % 2 || drained() }
	function healthy() { return $6 == 1 || $6 == 2 }
	function active() { return healthy() && $7 % 4 == 0 && $7 % 64 < 8 && $8 > 0 }'

# Fails once the timeout has passed.
pause() { [ "$(date +%s)" -lt "$end" ] && { sleep 0.2 2>/dev/null || sleep 1; }; }

# --- the configuration

settings() {
	keywords='global|backend|listen|server|stats|server-state-(file|base)|load-server-state-from-file'
	grep -rhE "^[[:space:]]*($keywords|cookie|stick|use-server|persist)([[:space:]]|\$)|shutdown-sessions" \
		"$@" 2>/dev/null | sed "s/#.*//" | tr -d "\"'\r"
}
setting() { printf '%s\n' "$config" | awk "$1"; }
read_config() {
	cd "$GRID_RELEASE/services/$proxy" || exit
	config=$(settings . "$GRID_RELEASE/installs/$proxy")
	# The service may deliver only some sections.
	[ "$(setting '$1 == "global"')" ] || config=$config$(echo && settings /etc/haproxy/haproxy.cfg)
	socket=$(setting '$1 == "stats" && $2 == "socket" && /level[ \t]+admin/ {
		sub(/^unix@/, "", $3); if ($3 !~ /[@:]/) { print $3; exit } }')
	example="stats socket /run/haproxy/admin.sock level admin"
	[ "$socket" ] || fail "HAProxy has no admin socket: add \`$example\` to its global section"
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
		connect='import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1])'
		python3 -c "$connect"'; s.sendall(sys.argv[2].encode() + b"\n"); print(s.makefile().read())' "$socket" "$1"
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
	case $answer in
	1*) servers=$(printf '%s\n' "$answer" | awk 'NF > 17 && $1 != "#"') ;;
	*) fail "HAProxy has no backend $backend: $answer" ;;
	esac
}
# Prints the servers that match the awk condition $1, in which `name` is $2.
select_servers() { printf '%s\n' "$servers" | awk -v name="${2-}" "$predicates NF && ($1) { print \$4 }"; }
server_is() { [ "$(select_servers "\$4 == name && ($2)" "$1")" ]; }
# Sets $own to the servers of the machine.
find_own() {
	own=$(select_servers '$4 == name' "$node")
	[ "$own" ] || own=$(select_servers '$5 == name || $18 == name' "$address")
}
select_backend() {
	backend=$1 marks=$all_marks/$1
	read_servers
	find_own
	# In a backend that is not declared, the machine may have servers of other services.
	case " $declared " in *" $1 "*) return ;; esac
	own=$(printf '%s\n' "$servers" | awk -v targets="$targets" 'index(targets, " " $5 ":" $19 " ") { print $4 }')
}
# Sets $backends to the declared ones, and to those that have one of their servers under another name.
find_backends() {
	targets=" "
	for name in $declared; do
		select_backend "$name"
		targets=$targets$(printf '%s\n' "$servers" | awk -v own=" $(echo "$own" | tr '\n' ' ')" -v node="$node" \
			'(node == "" || index(own, " " $4 " ")) && $5 != "-" && $19 != 0 { printf "%s:%s ", $5, $19 }')
	done
	query "show servers state"
	backends=$(printf '%s\n' "$answer" | awk -v targets="$targets" -v declared="$declared" '
		BEGIN { print declared }
		NF > 17 && $1 != "#" && index(targets, " " $5 ":" $19 " ") &&
			!index(" " declared " ", " " $2 " ") && !seen[$2]++ { print $2 }')
}
# A frontend may have the backend's name, so all proxies are listed.
read_statistics() { query "show stat -1 4 -1" && statistics=$answer; }
# Sets $row to the statistics of server $1.
find_row() {
	row=$(printf '%s\n' "$statistics" | awk -F, -v backend="$backend" -v name="$1" '$1 == backend && $2 == name')
	[ "$row" ] || fail "HAProxy has no statistics for $backend/$1"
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
# $1, for a reload, because a line also restores a server's old port. A comment identifies the added lines. They end
# before the fields that would restore old TLS and check settings, and leave out the servers that the
# configuration disables.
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
		forced() && adds && int($7 / 4) % 2 == 0 {
			print "# grid", backend, $4
			for (field = 1; field <= 20; field++) printf "%s%s", $field, field < 20 ? " " : "\n"
		}')
	[ "$updated" != "$saved" ] || return 0
	# The directory may belong to HAProxy's user, so no existing name is followed.
	(umask 022 && set -C && rm -f "$state_file.grid" && printf '%s\n' "$updated" >"$state_file.grid" &&
		mv -T "$state_file.grid" "$state_file") || fail "failed to write $state_file"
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
		host=$(printf '%s\n' "$servers" |
			awk -v name="$server" -v port="$port" '$4 == name && $19 != port { print $5 }')
		[ -z "$host" ] || query "set server $backend/$server addr $host port $port"
	done
	return 0
}

# --- the actions

# A mark has a line for each further change that the return must undo.
has_mark() { grep -qx "$2" "$marks/$1"; }
drain_server() {
	# An agent that answers "ready" would end the drain.
	! server_is "$1" 'int($15 / 4) % 2' || { echo agent >>"$marks/$1" && order "disable agent $backend/$1"; }
	order "set server $backend/$1 state drain"
	[ "$(setting /shutdown-sessions/)" ] || stop_sticky_requests "$1"
	read_servers
	server_is "$1" 'forced()' || fail "HAProxy did not drain $backend/$1"
}
# A drain still admits requests that stick to the server. Marking it as down sends those elsewhere too. A server
# that tracks another has no health of its own.
stop_sticky_requests() {
	[ "$(setting '$1 ~ /^(cookie|stick|use-server|persist)$/')" ] && server_is "$1" 'healthy()' || return 0
	read_statistics && find_row "$1"
	if [ "$(printf '%s\n' "$row" | cut -d, -f32)" ]; then
		echo maintenance >>"$marks/$1" && order "set server $backend/$1 state maint"
	else
		if server_is "$1" 'int($14 / 4) % 2'; then echo checked; else echo unchecked; fi >>"$marks/$1"
		order "disable health $backend/$1; set server $backend/$1 health down"
	fi
}
# Fails, since only a managed balancer can let requests wait for its last server.
hold_requests() { return 1; }
takes_requests() { [ "$(select_servers 'active()')" ]; }
drain_servers() {
	[ "$own" ] || { [ "$backend" != "${declared%% *}" ] || echo unlisted; return; }
	# A second server with the same address and port, such as a backup that tracks the first, is no alternative.
	others=$(printf '%s\n' "$servers" | awk -v own=" $(printf '%s\n' "$own" | tr '\n' ' ')" "$predicates"'
		{ target = $5 == "-" || $19 == 0 ? $4 : $5 " " $19 }
		index(own, " " $4 " ") { is_own[target] = 1 }
		NF && active() { is_active[target] = 1 }
		END { for (target in is_active) if (!(target in is_own)) print target }')
	[ "$others" ] || ! takes_requests || hold_requests || {
		[ "$backend" != "${declared%% *}" ] || { echo last && exit; }
		echo "note $backend has no other server, so it was not drained" && return
	}
	for server in $own; do
		! server_is "$server" 'forced()' || continue
		{ mkdir -p "$marks" && true >>"$marks/$server"; } || exit
		drain_server "$server"
	done
	save_state
	[ "$state_file" ] || [ "$backend" != "${declared%% *}" ] ||
		echo "note HAProxy would forget the drain on a reload:" \
			"set \`server-state-file\` and \`load-server-state-from-file global\`"
}
await_requests() {
	[ "$backend" = "${declared%% *}" ] || [ -d "$marks" ] || return 0
	while :; do
		open=0
		for server in $own; do
			# A reload may have lost the drain.
			[ ! -f "$marks/$server" ] || ! server_is "$server" '!forced()' || drain_server "$server"
			read_statistics && find_row "$server"
			open=$((open + $(printf '%s\n' "$row" | awk -F, '{ print $3 + $5 }')))
		done
		read_pid
		[ $open != 0 ] || [ "$(old_workers)" ] || {
			# With shutdown-sessions this had to wait for the open requests.
			for server in $own; do
				[ ! -f "$marks/$server" ] || server_is "$server" '$7 % 2' || stop_sticky_requests "$server"
			done
			return 0
		}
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
		if server_is "$server" 'drained()' || has_mark "$server" maintenance; then
			order "set server $backend/$server state ready"
			returned="$returned $server"
		elif has_mark "$server" returned && server_is "$server" '!forced()'; then
			returned="$returned $server"
		fi
		! has_mark "$server" '\(un\)*checked' || query "set server $backend/$server health up"
		! has_mark "$server" checked || query "enable health $backend/$server"
		! has_mark "$server" agent || query "enable agent $backend/$server"
		rm -f "$marks/$server"
	done
	save_state
	rmdir "$marks" 2>/dev/null
	for server in $returned; do
		! server_is "$server" 'forced()' || fail "$backend/$server is still drained"
		await_return "$server"
	done
}
# The health check may have failed during the restart, and the next batch relies on this machine.
await_return() {
	until server_is "$1" 'healthy()'; do
		# Without a timeout, a second call does the waiting.
		[ "$limit" != 0 ] || { mkdir -p "$marks" && echo returned >"$marks/$1"; }
		pause || { echo "note $backend/$1 is still down after $limit s" && break; }
		read_servers
	done
}
# Prints "up", "exempt", "unchecked" or a cause. HAProxy itself counts a server as up before its first health check.
server_health() {
	find_row "$1"
	printf '%s\n' "$row" | awk -F, '{ check = $37; sub(/^\* */, "", check) }
		$18 ~ /^(MAINT|DRAIN|NOLB)/ && $18 !~ /resolution/ { print "exempt"; next }
		$18 == "no check" { print "unchecked"; next }
		$18 ~ /^UP/ && (check ~ /OKC?$/ || $32 != "") { print "up"; next }
		check == "" || check == "INI" { print "HAProxy has not checked it"; next }
		{ print "its health check fails (" check ($38 == "" ? "" : " " $38) ")" }'
}
# Sets $cause unless the machine's servers are up.
find_cause() {
	cause=""
	for server in $own; do
		state=$(server_health "$server") || exit
		target=$(printf '%s\n' "$servers" |
			awk -v name="$server" '$4 == name && $5 != "-" && $19 != 0 { print $5 "/" $19 }')
		case $state in
		up | exempt) ;;
		unchecked) [ -z "$target" ] || ! installed bash ||
			timeout 5 bash -c ': <>"/dev/tcp/$1"' connect "$target" 2>/dev/null ||
			cause="$backend/$server is down: ${target%/*} accepts no connection on port ${target#*/}" ;;
		*) cause="$backend/$server is down: $state" ;;
		esac
	done
}
# Only a managed balancer fails open.
report_fallback() { :; }
report_health() {
	backend=$1
	read_servers && read_statistics
	for member in $members; do
		node=${member%%=*} address=${member#*=}
		while find_own && find_cause && [ "$cause" ] && pause; do read_servers && read_statistics; done
		if [ "$cause" ]; then echo "down $node $cause"; elif [ "$own" ]; then echo "listed $node"; fi
	done
	report_fallback
	[ "$(select_servers '!forced() && $7 % 8 < 4')" ] || [ -z "$servers" ] ||
		echo "idle every server of $1 is drained or in maintenance"
}
# A reload command may return before the new process has started.
await_reload() {
	end=$(($(date +%s) + 5))
	while read_pid && [ "$pid" = "$(cat "$reloading")" ] && pause; do :; done
}

main() {
	[ "$action" != enable ] || [ "$(find "$all_marks" -mindepth 2 2>/dev/null)" ] || exit 0
	read_config
	case $action in
	before-reload) [ -S "$socket" ] && read_pid && mkdir -p "$all_marks" && echo "$pid" >"$reloading" || exit 0 ;;
	after-reload) [ ! -f "$reloading" ] || await_reload ;;
	list) select_backend "${declared%% *}" && printf '%s\n' "$servers" |
		awk "$predicates"' NF && active() { print "up", $4, $5, $18 }' && exit ;;
	health)
		members=$node
		for name in $declared; do report_health "$name"; done
		echo end && exit
		;;
	esac
	find_backends
	is_busy=""
	for name in $backends; do
		select_backend "$name"
		case $action in
		disable | withdraw)
			drain_servers
			# Without a timeout, the wait is one test. Most servers are idle by now, which saves the controller a call.
			output=$(end=0 && await_requests 2>&1) && [ -z "$output" ] || is_busy=1
			;;
		wait) await_requests ;;
		enable) return_servers ;;
		before-reload) save_state all ;;
		after-reload) correct_ports && save_state ;;
		esac
	done
	case $action in
	disable | withdraw) [ "$is_busy" ] || echo idle ;;
	after-reload) rm -f "$reloading" ;;
	esac
}
