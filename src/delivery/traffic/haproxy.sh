# shellcheck shell=sh disable=SC2013,SC2015,SC2016,SC2086
# Controls backends through HAProxy's admin socket: ACTION PROXY BACKENDS NODE ADDRESS TIMEOUT
# For the action `health`, NODE is a list of NAME=ADDRESS.
#
# A file in $marks records that grid drained a server, so that an operator's drain or maintenance is never ended.
#
# Drains take turns, and starting processes dominates their time, so answers are parsed with built-ins. Lists have one
# item per line: IFS is a newline and globbing is off.
set -uf
action=$1 proxy=$2 declared=$3 node=$4 address=$5 limit=$6
all_marks=${GRID_RELEASE%/current}/drained/haproxy
reloading=$all_marks/.${declared%% *}.pid
nl="
"
IFS=$nl

has_line() { case $nl$1$nl in *"$nl$2$nl"*) ;; *) return 1 ;; esac }
is_number() { case $1 in "" | *[!0-9]*) return 1 ;; esac }
# Calls the function $1 with the fields of the text $3, which the characters $2 separate.
with_fields() {
	field_action=$1 IFS=$2
	set -- $3
	IFS=$nl
	"$field_action" "$@"
}
# Replaces a subshell with a command, whose input is the text $1. A pipe would take two more processes.
feed() {
	input=$1
	shift
	exec "$@" <<-END
		$input
	END
}

read_clock() { IFS=. read -r now _ </proc/uptime; }
set_limit() { read_clock && limit=$1 end=$((now + $1)); }
# Fails once the timeout has passed.
pause() { read_clock && [ "$now" -lt "$end" ] && { sleep 0.2 2>/dev/null || sleep 1; }; }

# --- the configuration

# Adds the lines of the files "$@" that matter here to $config, without comments, quotes and carriage returns.
read_settings() {
	keywords='global|backend|listen|server|stats|server-state-(file|base)|load-server-state-from-file'
	keywords="$keywords|cookie|stick|use-server|persist"
	for line in $(grep -rhE "^[[:space:]]*($keywords)([[:space:]]|\$)|shutdown-sessions" "$@" 2>/dev/null); do
		with_fields concatenate "\"'" "${line%%#*}"
		with_fields add_setting " 	" "${joined%[[:cntrl:]]}"
	done
}
concatenate() { joined="" && for part; do joined=$joined$part; done; }
add_setting() {
	IFS=" " && setting=$* && IFS=$nl
	config=$config$setting$nl
	case $setting in *shutdown-sessions*) shuts_sessions=1 ;; esac
	case "$setting " in
	"global "*) has_global=1 ;;
	"stats socket "*"level admin"*) case ${3#unix@} in *[@:]*) ;; *) socket=${socket:-${3#unix@}} ;; esac ;;
	"server-state-file "*) state_name=${2-} ;;
	"server-state-base "*) state_base=${2-}/ ;;
	"load-server-state-from-file global "*) loads_state=1 ;;
	"cookie "* | "stick "* | "use-server "* | "persist "*) is_sticky=1 ;;
	esac
}
config="" socket="" state_file="" shuts_sessions="" is_sticky=""
read_config() {
	cd "$GRID_RELEASE/services/$proxy" || exit
	has_global="" state_name="" state_base="" loads_state=""
	read_settings . "$GRID_RELEASE/installs/$proxy"
	# The service may deliver only some sections.
	[ "$has_global" ] || read_settings /etc/haproxy/haproxy.cfg
	example="stats socket /run/haproxy/admin.sock level admin"
	[ "$socket" ] || fail "HAProxy has no admin socket: add \`$example\` to its global section"
	[ "$loads_state" ] && [ "$state_name" ] || return 0
	case $state_name in /*) state_file=$state_name ;; *) state_file=$state_base$state_name ;; esac
}

# --- the socket

# Runs in a subshell.
ask() {
	if installed socat; then
		feed "$1" socat -t 10 - "UNIX-CONNECT:$socket"
	elif installed perl; then
		exec perl -MSocket -e 'socket(S, AF_UNIX, SOCK_STREAM, 0) && connect(S, sockaddr_un($ARGV[0])) or die "$!\n";
			syswrite(S, "$ARGV[1]\n"); print while <S>' "$socket" "$1"
	elif installed python3; then
		connect='import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1])'
		exec python3 -c "$connect"'; s.sendall(sys.argv[2].encode() + b"\n"); print(s.makefile().read())' "$socket" "$1"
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
	fail "failed to connect to $socket: ${answer##*"$nl"}"
}
order() {
	query "$1"
	[ -z "$answer" ] || fail "HAProxy rejected \`$1\`: $answer"
}

# --- servers

# Sets the srv_* variables from a line of `show servers state`. Fails for a line without a server.
parse_server() { with_fields set_server " " "$1"; }
set_server() {
	[ $# -gt 17 ] && is_number "$6$7$8${14}${15}" || return 1
	srv_backend=$2 srv_name=$4 srv_address=$5 srv_health=$6 srv_admin=$7 srv_weight=$8
	srv_check=${14} srv_agent=${15} srv_host=${18} srv_port=${19:-0}
	# A server on a Unix socket has no target.
	srv_target=$srv_address:$srv_port
	[ "$srv_address" != - ] && [ "$srv_port" != 0 ] || srv_target=""
}
# These test the server that was parsed last. The admin flag 1 is a forced maintenance, 4 one from the configuration,
# and 8 a forced drain. The flags 2, 16 and 32 come from a tracked server or from name resolution.
has_no_flag() { [ $((srv_admin & $1)) = 0 ]; }
is_in_maintenance() { ! has_no_flag 1; }
is_drained() { ! has_no_flag 8; }
is_forced() { is_in_maintenance || is_drained; }
is_unforced() { ! is_forced; }
is_enabled() { is_unforced && has_no_flag 4; }
is_healthy() { [ "$srv_health" = 1 ] || [ "$srv_health" = 2 ]; }
is_active() { is_healthy && is_unforced && has_no_flag $((2 | 16 | 32)) && [ "$srv_weight" -gt 0 ]; }
has_check() { [ $((srv_check & 4)) != 0 ]; }
has_agent() { [ $((srv_agent & 4)) != 0 ]; }
has_address() { [ "$srv_address" = "$address" ] || [ "$srv_host" = "$address" ]; }
has_target() { [ "$srv_target" ] && has_line "$targets" "$srv_target"; }

# Sets $servers to the lines of $backend in the answer $1.
keep_servers() {
	servers=""
	for line in $1; do
		! parse_server "$line" || [ "$srv_backend" != "$backend" ] || servers=$servers$line$nl
	done
}
read_servers() {
	query "show servers state $backend"
	case $answer in
	1*) keep_servers "$answer" ;;
	*) fail "HAProxy has no backend $backend: $answer" ;;
	esac
}
# Parses the server with the name $1. Fails if there is none.
find_server() {
	for line in $servers; do
		case $line in *" $1 "*) parse_server "$line" && [ "$srv_name" = "$1" ] && return ;; esac
	done
	return 1
}
server_is() { find_server "$1" && "$2"; }
# Sets $selected to the names of the servers that pass the test $1. Fails if there is none.
select_servers() {
	selected=""
	for line in $servers; do parse_server "$line" && "$1" && selected=$selected$srv_name$nl; done
	[ "$selected" ]
}
# Sets $own to the servers of the machine.
find_own() {
	if find_server "$node"; then selected=$node$nl; else select_servers has_address; fi
	own=$selected
}
select_backend() {
	backend=$1 marks=$all_marks/$1
	read_servers
	# In a backend that is not declared, the machine may have servers of other services.
	if has_line "$declared_backends" "$1"; then find_own; else select_servers has_target; own=$selected; fi
}
# Sets $backends to the declared ones, and to those that have one of their servers under another name.
find_backends() {
	query "show servers state"
	all_servers=$answer targets="" backends=$declared_backends
	for backend in $declared_backends; do
		keep_servers "$all_servers"
		# This tells an empty backend from a missing one.
		[ "$servers" ] || read_servers
		find_own
		for line in $servers; do
			parse_server "$line"
			[ "$node" ] && ! has_line "$own" "$srv_name" || targets=$targets$srv_target$nl
		done
	done
	for line in $all_servers; do
		parse_server "$line" && has_target && ! has_line "$backends" "$srv_backend" || continue
		backends=$backends$nl$srv_backend
	done
}

# A frontend may have the backend's name, so all proxies are listed.
read_statistics() { query "show stat -1 4 -1" && statistics=$answer; }
# Sets the row_* variables to the statistics of server $1.
find_row() {
	for line in $statistics; do
		case $line in "$backend,$1,"*) with_fields set_row , "$line" && return ;; esac
	done
	fail "HAProxy has no statistics for $backend/$1"
}
set_row() {
	[ $# -gt 37 ] && is_number "0$3$5" || return 1
	row_open=$((${3:-0} + ${5:-0})) row_status=${18} row_tracked=${32} row_check=${37} row_code=${38}
	# HAProxy resets the code while a check runs.
	[ "$row_code" != 0 ] || row_code=""
}

# --- processes

read_pid() {
	query "show info"
	pid=""
	for line in $answer; do case $line in "Pid: "*) pid=${line#* } ;; esac done
}
# Whether the process $1 is a live HAProxy. Sets $parent.
is_haproxy() {
	IFS=" " read -r _ program process_state parent _ <"/proc/$1/stat" &&
		[ "$program" = "(haproxy)" ] && [ "$process_state" != Z ]
}
# Whether a reload has replaced a process. It finishes its requests, which the current process does not count.
has_old_workers() {
	is_haproxy "$pid" || return 1
	master=$parent
	if is_haproxy "$master"; then
		set +f
		set -- /proc/[0-9]*/status
		set -f
		workers=$(grep -lx "PPid:[[:space:]]*$master" "$@")
	else
		workers=$(tr '\000' '\n' <"/proc/$pid/cmdline" | sed -n '1,/^-sf$/d; /^[0-9][0-9]*$/p')
	fi
	for worker in $workers; do
		worker=${worker#/proc/} && worker=${worker%/status}
		[ "$worker" = "$pid" ] || ! is_haproxy "$worker" || return 0
	done
	return 1
} 2>/dev/null

# --- the state file

# Brings the backend's forced states in the state file up to date. grid adds lines only while it has a drain or, with
# $1, for a reload, because a line also restores a server's old port. A comment identifies the added lines. They end
# before the fields that would restore old TLS and check settings, and leave out the servers that the
# configuration disables. $servers must be newer than the last order.
save_state() {
	adds=${1-}
	set +f
	set -- "$marks"/*
	set -f
	for mark; do
		[ -f "$mark" ] || continue
		if find_server "${mark##*/}"; then adds=1; else rm -f "$mark"; fi
	done
	[ "$state_file" ] || return 0
	saved=$(cat "$state_file" 2>/dev/null)
	updated=$(feed "$saved$nl--$nl$servers" awk -v backend="$backend" -v adds="${adds:+1}" '
		function forced() { return $7 % 2 || int($7 / 8) % 2 }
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
		}') || fail "failed to update $state_file"
	[ "$updated" != "$saved" ] || return 0
	# The directory may belong to HAProxy's user, so no existing name is followed.
	(umask 022 && set -C && rm -f "$state_file.grid" && printf '%s\n' "$updated" >"$state_file.grid" &&
		sync "$state_file.grid" && exec mv -T "$state_file.grid" "$state_file") || fail "failed to write $state_file"
}

# Gives each server that grid saved for a reload its configured port, which the saved line has overridden.
correct_ports() {
	[ -f "$reloading" ] && [ -f "$state_file" ] || return 0
	for line in $servers; do
		parse_server "$line"
		[ "$srv_address" != - ] && grep -qxF "# grid $backend $srv_name" "$state_file" || continue
		port=$(printf '%s\n' "$config" | awk -v backend="$backend" -v name="$srv_name" '
			$1 == "backend" || $1 == "listen" { section = $2 }
			section == backend && $1 == "server" && $2 == name && sub(/.*:/, "", $3) { print $3 }' | sort -u)
		is_number "$port" && [ "$srv_port" -ne "$port" ] || continue
		query "set server $backend/$srv_name addr $srv_address port $port"
	done
	return 0
}

# --- the actions

# A mark has a line for each further change that the return must undo.
has_mark() {
	while read -r line; do [ "$line" != "$2" ] || return 0; done <"$marks/$1"
	return 1
}
# A boot reads the mark, and an empty one has a meaning. So the mark appears whole, and is on disk before the drain.
write_mark() { # SERVER TEXT
	draft=$all_marks/.$backend.$1
	mkdir -p "$marks" && printf %s "$2" >"$draft" && sync "$draft" && mv "$draft" "$marks/$1" && sync "$marks" "$all_marks"
}
drain_server() {
	# An agent that answers "ready" would end the drain.
	! server_is "$1" has_agent || { echo agent >>"$marks/$1" && order "disable agent $backend/$1"; }
	order "set server $backend/$1 state drain"
	[ "$shuts_sessions" ] || stop_sticky_requests "$1"
	read_servers
	server_is "$1" is_forced || fail "HAProxy did not drain $backend/$1"
}
# A drain still admits requests that stick to the server. Marking it as down sends those elsewhere too. A server
# that tracks another has no health of its own.
stop_sticky_requests() {
	[ "$is_sticky" ] && server_is "$1" is_healthy || return 0
	read_statistics && find_row "$1"
	if [ "$row_tracked" ]; then
		echo maintenance >>"$marks/$1" && order "set server $backend/$1 state maint"
	else
		if server_is "$1" has_check; then echo checked; else echo unchecked; fi >>"$marks/$1"
		order "disable health $backend/$1; set server $backend/$1 health down"
	fi
}
# Fails, since only a managed balancer can let requests wait for its last server.
hold_requests() { return 1; }
takes_requests() { select_servers is_active; }
# A second server with the same address and port, such as a backup that tracks the first, is no alternative.
is_alternative() { is_active && ! has_line "$own_targets" "${srv_target:-$srv_name}"; }
drain_servers() {
	[ "$own" ] || { [ "$backend" != "${declared%% *}" ] || echo unlisted; return; }
	own_targets=""
	for server in $own; do find_server "$server" && own_targets=$own_targets${srv_target:-$srv_name}$nl; done
	select_servers is_alternative || ! takes_requests || hold_requests || {
		[ "$backend" != "${declared%% *}" ] || { echo last && exit; }
		echo "note $backend has no other server, so it was not drained" && return
	}
	for server in $own; do
		! server_is "$server" is_forced || continue
		[ -f "$marks/$server" ] || write_mark "$server" "" || exit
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
			[ ! -f "$marks/$server" ] || ! server_is "$server" is_unforced || drain_server "$server"
			read_statistics && find_row "$server"
			open=$((open + row_open))
		done
		read_pid
		[ $open != 0 ] || has_old_workers || {
			# With shutdown-sessions this had to wait for the open requests.
			for server in $own; do
				[ ! -f "$marks/$server" ] || server_is "$server" is_in_maintenance || stop_sticky_requests "$server"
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
	[ "$action" != wait ] || end_streams
}
# An operator's own balancer has its own rules for these.
end_streams() { :; }
report_drain() { :; }
return_servers() {
	returned=""
	correct_ports
	for server in $own; do
		[ -f "$marks/$server" ] || continue
		if server_is "$server" is_drained || has_mark "$server" maintenance; then
			order "set server $backend/$server state ready"
			returned=$returned$server$nl
		elif has_mark "$server" returned && server_is "$server" is_unforced; then
			returned=$returned$server$nl
		fi
		! has_mark "$server" checked && ! has_mark "$server" unchecked || query "set server $backend/$server health up"
		! has_mark "$server" checked || query "enable health $backend/$server"
		! has_mark "$server" agent || query "enable agent $backend/$server"
		rm -f "$marks/$server"
	done
	read_servers
	save_state
	rmdir "$marks" 2>/dev/null
	for server in $returned; do
		! server_is "$server" is_forced || fail "$backend/$server is still drained"
		await_return "$server"
	done
}
# The health check may have failed during the restart, and the next batch relies on this machine.
await_return() {
	until server_is "$1" is_healthy; do
		# Without a timeout, a second call does the waiting.
		[ "$limit" != 0 ] || { mkdir -p "$marks" && echo returned >"$marks/$1"; }
		pause || { echo "note $backend/$1 is still down after $limit s" && break; }
		read_servers
	done
}
# Sets $cause unless server $1 is up or exempt. HAProxy itself counts a server as up before its first health check.
judge_server() {
	find_row "$1"
	check=${row_check#\*} && check=${check# }
	case $row_status in
	*resolution*) ;;
	MAINT* | DRAIN* | NOLB*) return ;;
	"no check") try_connection "$1"; return ;;
	UP*) case $check in *OK | *OKC) return ;; *) [ -z "$row_tracked" ] || return ;; esac ;;
	esac
	case $check in
	"" | INI) cause="$backend/$1 is down: HAProxy has not checked it" ;;
	*) cause="$backend/$1 is down: its health check fails ($check${row_code:+ $row_code})" ;;
	esac
}
try_connection() {
	find_server "$1" && [ "$srv_target" ] && installed bash || return 0
	timeout 5 bash -c ': <>"/dev/tcp/$1"' connect "$srv_address/$srv_port" 2>/dev/null ||
		cause="$backend/$1 is down: $srv_address accepts no connection on port $srv_port"
}
# Sets $cause, and fails if the machine's servers are up.
find_cause() {
	cause=""
	for server in $own; do judge_server "$server"; done
	[ "$cause" ]
}
# Only a managed balancer fails open.
report_fallback() { :; }
report_members() {
	for member; do
		node=${member%%=*} address=${member#*=}
		while find_own && find_cause && pause; do read_servers && read_statistics; done
		if [ "$cause" ]; then echo "down $node $cause"; elif [ "$own" ]; then echo "listed $node"; fi
	done
}
report_health() {
	backend=$1
	read_servers && read_statistics
	with_fields report_members " " "$members"
	report_fallback
	select_servers is_enabled || [ -z "$servers" ] || echo "idle every server of $1 is drained or in maintenance"
}
report_active() {
	select_backend "${declared%% *}"
	for line in $servers; do
		parse_server "$line"
		! is_active || echo "up $srv_name $srv_address $srv_host"
	done
}
# A reload command may return before the new process has started.
await_reload() {
	set_limit 5
	while read_pid && [ "$pid" = "$(cat "$reloading")" ] && pause; do :; done
}

declare_backends() { declared_backends=$*; }
main() {
	set_limit "$limit"
	with_fields declare_backends " " "$declared"
	if [ "$action" = enable ]; then
		report_drain
		[ "$(find "$all_marks" -mindepth 2 2>/dev/null)" ] || exit 0
	fi
	read_config
	case $action in
	before-reload) [ -S "$socket" ] && read_pid && mkdir -p "$all_marks" && echo "$pid" >"$reloading" || exit 0 ;;
	after-reload) [ ! -f "$reloading" ] || await_reload ;;
	list) report_active && exit ;;
	health)
		members=$node
		for name in $declared_backends; do report_health "$name"; done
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
		after-reload) correct_ports && read_servers && save_state ;;
		esac
	done
	case $action in
	disable | withdraw) [ "$is_busy" ] || echo idle ;;
	after-reload) rm -f "$reloading" ;;
	esac
}
