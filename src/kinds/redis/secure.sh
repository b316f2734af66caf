# shellcheck shell=sh disable=SC2154
# Gives the default user the machine's password, if the directory $state asks for that.
[ "$(id -u)" = 0 ] || exit 0
if [ "$GRID_ACTION" = mark ]; then
	if installed redis-server || installed valkey-server; then exit 0; fi
	# The package's port counts too, since a later push may correct the declared one.
	for number in 6379 "$port"; do
		[ "$(listening_sockets "$number")" ] || { mkdir -p "$states/redis-$number" && sync /etc "$states"; } || exit
	done
	exit 0
fi
[ -d "$state" ] || exit 0
[ "$GRID_ACTION" != leave ] || { drop_own_passwords; exit; }

create_password() {
	candidate=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
	[ ${#candidate} = 64 ] || fail "failed to read /dev/urandom"
	echo "$candidate" | write_private "$state/password" || exit
}
# The file "unsaved" makes the next run finish an interrupted change.
begin_change() { : >"$state/unsaved" || exit; }

exec 9<"$state"
! installed flock || flock 9
# shellcheck disable=SC2086
if [ "$(env -u REDISCLI_AUTH "$client" $options -p "$port" PING 2>&1)" = PONG ]; then
	[ -s "$state/password" ] || create_password
	read -r candidate <"$state/password"
	begin_change && add_password "$candidate"
	# A session from before would keep its rights.
	redis CLIENT KILL USER default >/dev/null
	echo "grid-note: the default user now needs the password in $state/password"
fi
has_machine_password || exit 0
# shellcheck disable=SC2030
if [ "$has_admin" ] && IFS= read -r password <grants.txt; then
	[ "$(cat "$known" 2>/dev/null)" = "$password" ] || remember "$password"
	(candidate=$password && logs_in) || { begin_change && add_password "$password"; }
fi
[ ! -f "$state/unsaved" ] || { save_passwords && rm "$state/unsaved"; }
