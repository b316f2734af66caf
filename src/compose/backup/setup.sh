# shellcheck shell=sh
# Installs the programs of the backup job. A failure must stop no service, so it is left to the health test.
[ -d /run/systemd/system ] && [ "$(id -u)" = 0 ] || exit 0
set --
installed age || set -- age
installed curl || set -- "$@" curl ca-certificates
[ $# = 0 ] || (install_packages "$@") ||
	echo "grid-note: warning(backup): failed to install $*, which grid-backup needs"
