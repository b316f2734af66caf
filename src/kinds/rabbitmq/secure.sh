# shellcheck shell=sh disable=SC2015,SC2154
# Deletes the user `guest`, if the directory $state asks for that.
state=$states/rabbitmq settings=/etc/rabbitmq/conf.d/00-grid.conf
[ "$(id -u)" = 0 ] || exit 0
if [ "$GRID_ACTION" = mark ]; then
	installed rabbitmq-server || [ "$(listening_sockets 5672)" ] || { mkdir -p "$state" && sync /etc "$states"; }
	exit
fi
[ "$GRID_ACTION" = close ] && [ -d "$state" ] && installed rabbitmq-server || exit 0

# A node that starts empty, as it does under a new host name, creates the user again.
if ! grep -qs '^default_pass' /etc/rabbitmq/rabbitmq.conf /etc/rabbitmq/conf.d/*.conf; then
	password=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
	[ ${#password} = 64 ] || fail "failed to read /dev/urandom"
	mkdir -p "${settings%/*}" && (umask 027 && echo "default_pass = $password" >$settings.new) &&
		chgrp rabbitmq $settings.new && sync $settings.new && mv $settings.new $settings && sync "${settings%/*}" ||
		fail "failed to write $settings"
fi
cd / || exit
rabbitmqctl --quiet authenticate_user guest guest >/dev/null 2>&1
case $? in
0) rabbitmqctl --quiet delete_user guest && rmdir "$state" && echo "grid-note: deleted the user guest" ;;
65) rmdir "$state" ;;
# The load reports a server that does not run, and the next send tries again.
*) ;;
esac
