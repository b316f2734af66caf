# shellcheck shell=sh
# Creates the system user $1. An existing user that does not own its home, such as www-data, gets /home/NAME as well.
# Meshes take turns, because a second useradd could replace the user, and a new home briefly belongs to root.
# Any user can lock /etc, so a timeout is no failure.
create_user() {
	! installed flock || timeout 60 flock 9
	if ! id -u "$1" >/dev/null 2>&1; then
		require_root "create the user $1"
		if installed useradd; then
			grep -q "^$1:" /etc/group || groupadd --system "$1" &&
				useradd --system --gid "$1" --no-create-home --home-dir "/home/$1" --shell /usr/sbin/nologin "$1"
		else
			grep -q "^$1:" /etc/group || addgroup -S "$1" && adduser -S -D -H -G "$1" -h "/home/$1" -s /sbin/nologin "$1"
		fi || fail "failed to create the user $1"
	fi
	eval "home=~$1"
	for home in "$home" "/home/$1"; do
		[ "$(stat -L -c %u "$home" 2>/dev/null)" != "$(id -u "$1")" ] || return 0
	done
	[ "$(id -u)" = 0 ] || return 0
	[ ! -e "$home" ] || fail "$home does not belong to $1, so the user has no writable home"
	{ mkdir -p /home && mkdir -m 750 "$home" && chown "$1:$(id -g "$1")" "$home"; } || fail "failed to create $home"
} 9</etc
