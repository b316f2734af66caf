# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2154
# Starts a server for a port that has none. Gives the default user the machine's password, if the directory $state asks
# for that.
[ "$(id -u)" = 0 ] || exit 0
if [ "$GRID_ACTION" = mark ]; then
	if installed redis-server || installed valkey-server; then exit 0; fi
	# The package's port counts too, since a later push may correct the declared one.
	for number in 6379 "$port"; do
		[ "$(listening_sockets "$number")" ] || { mkdir -p "$states/redis-$number" && sync /etc "$states"; } || exit
	done
	exit 0
fi
if [ "$GRID_ACTION" = leave ]; then
	has_former_clients=""
	[ -z "$may_start_instance" ] || leave_former_ports
	[ ! -d "$state" ] || drop_own_passwords
	exit
fi

create_password() {
	candidate=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
	[ ${#candidate} = 64 ] || fail "failed to read /dev/urandom"
	echo "$candidate" | write_private "$state/password" || exit
}
# The file "unsaved" makes the next run finish an interrupted change.
begin_change() { : >"$state/unsaved" || exit; }
lock() {
	exec 9<"$1"
	! installed flock || flock 9
}
close_default_login() {
	[ -d "$state" ] || return 0
	lock "$state"
	# shellcheck disable=SC2086
	if [ "$(env -u REDISCLI_AUTH "$client" $options -p "$port" PING 2>&1)" = PONG ]; then
		[ -s "$state/password" ] || create_password
		read -r candidate <"$state/password"
		begin_change && add_password "$candidate"
		# A session from before would keep its rights.
		redis CLIENT KILL USER default >/dev/null
		echo "grid-note: the default user now needs the password in $state/password"
	fi
	has_machine_password || return 0
	if [ "$has_admin" ] && IFS= read -r password <grants.txt; then
		[ "$(cat "$known" 2>/dev/null)" = "$password" ] || remember "$password"
		(candidate=$password && logs_in) || { begin_change && add_password "$password"; }
	fi
	[ ! -f "$state/unsaved" ] || { save_passwords && rm "$state/unsaved"; }
}

if [ "$may_start_instance" ]; then
	record_former_port
	if [ "$port" != 6379 ] && [ -d /run/systemd/system ]; then
		# The package's own server runs as the same user, so it could write to the files of an instance.
		(port=6379 state=$states/redis-6379 has_admin="" && close_default_login) || exit
		mkdir -p "$states" && (lock "$states" && provide_instance) || exit
	fi
	leave_former_ports
fi
close_default_login
