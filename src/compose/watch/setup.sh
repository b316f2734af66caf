# shellcheck shell=sh
# Installs curl for `[notify]`. A failure must stop no service, so it is left to the health test.
[ -d /run/systemd/system ] && [ "$(id -u)" = 0 ] || exit 0
installed curl || (install_packages curl ca-certificates) ||
	echo "grid-note: warning(machine): failed to install curl, without which grid-watch sends no notifications"
