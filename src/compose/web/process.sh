# shellcheck shell=sh disable=SC2002,SC2015,SC2030,SC2031,SC2034,SC2154
# The running HAProxy and its units. No change loses a request or a drain, and each is read back from the process.
# Sends the command $1 to the socket $2, and sets $answer. A pipe would take two more processes.
ask() {
	answer=$(socat -t 10 - "UNIX-CONNECT:$run/${2:-admin}.sock" 2>&1 <<-END
		$1
	END
	)
}
try_order() {
	ask "$1"
	case $answer in
	"" | "New server registered"* | *"changed from"* | "no need to change"* | "nothing changed"*) ;;
	*) return 1 ;;
	esac
}
order_server() { try_order "$1" || fail "HAProxy rejected \`$1\`: $answer"; }
is_running() { systemctl is-active --quiet "$unit"; }
# Sets $live to a line NAME ADDRESS PORT for each server of the route: columns 4, 5 and 19 of the answer.
read_live_servers() {
	ask "show servers state $key"
	live=""
	while read -r id _ _ name ip _ _ _ _ _ _ _ _ _ _ _ _ _ port _; do
		[ "$id" = "#" ] || [ -z "$port" ] || live="$live$name $ip $port$nl"
	done <<-END
		$answer
	END
}

# --- units

write_unit() { # NAME LINE...
	file=/etc/systemd/system/$1
	shift
	text=""
	for line; do text=$text$line$nl; done
	read_file "$file"
	[ "$content" != "$text" ] || return 0
	(umask 022 && replace_file "$file" printf %s "$text") || exit
	is_unit_changed=1
}
install_script() { replace_file "$base/balancer" cat "$0" || exit; }
install_units() {
	is_unit_changed=""
	write_unit "$unit.service" "[Unit]" "Description=The balancer of grid's web services" \
		"After=network-online.target" StartLimitIntervalSec=0 \
		"[Service]" Type=notify "RuntimeDirectory=$unit" "ExecStartPre=/bin/sh $base/balancer start" \
		"ExecStart=$(command -v haproxy) -Ws -f $base/haproxy.cfg -S $run/master.sock,mode,600" \
		"ExecReload=-/bin/sh $base/balancer save" "ExecReload=/bin/kill -USR2 \$MAINPID" \
		KillMode=mixed Restart=always SuccessExitStatus=143 \
		"[Install]" WantedBy=multi-user.target
	write_unit "$unit-renew.service" "[Unit]" "Description=Renews the balancer's certificates" \
		"[Service]" Type=oneshot "ExecStart=/bin/sh $base/balancer renew"
	write_unit "$unit-renew.timer" "[Timer]" OnBootSec=5min OnCalendar=hourly RandomizedDelaySec=15min \
		"[Install]" WantedBy=timers.target
	[ "$is_unit_changed" ] || ! are_units_ready || return 0
	systemctl enable --quiet "$unit.service" "$unit-renew.timer" && systemctl start "$unit-renew.timer" || exit
}
are_units_ready() {
	[ "$(systemctl is-enabled "$unit.service" "$unit-renew.timer" 2>/dev/null)" = "enabled${nl}enabled" ] &&
		systemctl is-active --quiet "$unit-renew.timer"
}
# The certificates stay in memory, for a route that arrives later in the same push.
uninstall() {
	systemctl disable --quiet --now "$unit-renew.timer" "$unit.service"
	rm -rf "$run.domains"
	[ ! -d "$base/domains" ] || mv "$base/domains" "$run.domains"
	rm -rf "$base"
	for suffix in .service -renew.service -renew.timer; do rm -f "/etc/systemd/system/$unit$suffix"; done
	systemctl daemon-reload
}
recover_certificates() {
	[ -d "$run.domains" ] && [ ! -d "$base/domains" ] || return 0
	mkdir -p "$base" && cp -aT "$run.domains" "$base/domains.new" && mv "$base/domains.new" "$base/domains" || exit
	rm -rf "$run.domains"
}

# --- servers

# Saves the states of all servers for the next process. Later fields would override its TLS and check settings.
save_states() {
	ask "show servers state"
	states=$(printf '%s\n' "$answer" | awk 'NF > 17 && $1 != "#"' | cut -d' ' -f1-20)
	[ -z "$states" ] || replace_file "$base/state" printf '1\n%s\n' "$states" || exit
}
# After a restart, only the drains of machines that were not the last remain.
keep_lasting_drains() {
	grep -rlx last "$base/drained" 2>/dev/null | xargs -r rm
	states=$(cat "$base/state" 2>/dev/null | while read -r id backend number name rest; do
		[ ! -f "$base/drained/$backend/$name" ] || echo "$id $backend $number $name $rest"
	done)
	printf '1\n%s\n' "$states" >"$base/state"
}
# A new server starts in maintenance. HAProxy 2.4 refuses to add one, and so does any version with a static `balance`.
add_server() {
	if try_order "add server $key/$name $ip:$port $options"; then
		true >"$route/left.$name" && order_server "enable health $key/$name"
	else
		rm -f "$route/left.$name"
		needs_reload=1
	fi
}
# Gives the backend the servers of the route.
update_servers() {
	ask "show backend"
	has_line "$answer" "$key" || return 0
	read_live_servers
	while read -r name ip port options; do
		case $nl$live in
		*"$nl$name $ip $port$nl"*) ;;
		*"$nl$name "*) order_server "set server $key/$name addr $ip port $port" ;;
		*) add_server ;;
		esac
		[ -f "$route/left.$name" ] || continue
		order_server "set server $key/$name state ready" && rm "$route/left.$name"
	done <"$route/resolved"
}
# A server that has left stays in maintenance until the next reload.
retire_servers() {
	read_live_servers
	read_file "$route/resolved"
	while read -r name _; do
		case $nl$content in *"$nl$name "*) continue ;; esac
		[ -z "$name" ] || { true >"$route/left.$name" && order_server "set server $key/$name state maint"; }
	done <<-END
		$live
	END
}

# --- reloads

print_pid() { ask "show info" && printf '%s\n' "$answer" | sed -n 's/^Pid: //p'; }
has_identity() {
	ask "show info"
	has_line "$answer" "description: $identity" || has_line "$answer" "Description: $identity"
}
# Replaces or starts the process.
reload() {
	started=$(date +%s) previous=$(print_pid) end=$(($(date +%s) + 15))
	if is_running; then
		# The unit of an earlier release does not save them itself.
		save_states
		systemctl reload "$unit" 2>/dev/null
	else
		systemctl restart "$unit" 2>/dev/null || end=0
	fi
	until pid=$(print_pid) && [ "${pid:-$previous}" != "$previous" ] && has_identity; do
		[ "$(date +%s)" -lt $end ] || fail "$(print_messages "$started")" "HAProxy did not load its configuration"
		sleep 0.1
	done
}
print_messages() { journalctl --quiet --output cat --since "@$1" --unit "$unit" | grep -v '^request ' | tail -n 8; }
load_configuration() {
	[ -z "${needs_reload-}" ] && has_identity || reload
	needs_reload=""
	each_route load_certificate || exit
}
# Brings the files up to date with the routes, and also the process, unless an operator has stopped it.
refresh() {
	generate_files
	! is_running || load_configuration
}

# --- open requests

# Prints the number of requests that the route has in all processes, or only those of its server $1.
count_requests() {
	ask "show proc" master
	while read -r worker type _; do
		[ "$type" != worker ] || { ask "@!$worker show sess" master && printf '%s\n' "$answer"; }
	done <<-END | grep -cF " be=$key ${1:+srv=$1 }"
		$answer
	END
}
await_idle() { # SERVER SECONDS
	end=$(($(date +%s) + $2))
	while [ "$(count_requests "$1")" != 0 ]; do
		[ "$(date +%s)" -lt $end ] || { echo "grid-note: requests were still open after $2 s" && break; }
		sleep 0.1
	done
}
# Ends the drain of the last server if no controller does, before the held requests time out.
watch_hold() {
	holding=$run/holding.$name_of_route
	read -r token seconds <"$holding" || return 0
	waited=0
	# An expired drain extends the hold.
	while [ $((waited += 1)) -le $((${seconds:-60} - 5)) ]; do
		sleep 1 && read -r holder seconds 2>/dev/null <"$holding" && [ "$holder" = "$token" ] || return 0
	done
	lock
	for mark in "$base/drained/$name_of_route"/*; do
		grep -qsx last "$mark" || continue
		true >"$run/expired-hold.$name_of_route.${mark##*/}"
		order_server "set server $name_of_route/${mark##*/} state ready" && rm "$mark"
	done
	rm -f "$holding"
}
