# shellcheck shell=sh disable=SC2154
# Replaces the shell with the command "$@", run as $user.
#
# Needs: PRELUDE, $user
# Provides: become
become() {
	uid=$(id -u "$user" 2>/dev/null) || fail "this machine has no user $user"
	[ "$(id -u)" != "$uid" ] || exec "$@"
	require_root "run commands as $user"
	eval "HOME=~$user"
	export HOME USER="$user" LOGNAME="$user"
	unset DBUS_SESSION_BUS_ADDRESS MAIL SSH_AUTH_SOCK XDG_CACHE_HOME XDG_CONFIG_HOME XDG_RUNTIME_DIR
	case $(setpriv --help 2>&1) in
	*--reuid*) exec setpriv --reuid "$uid" --regid "$(id -g "$user")" --init-groups "$@" ;;
	esac
	exec su -s /bin/sh -c "exec \"\$@\"" -- "$user" sh "$@"
}
