# shellcheck shell=sh disable=SC2015,SC3043,SC3067
# Enters a directory without following links, which the service's user may create at any time.
#
# Needs: BASICS; for the mode "replace", the function `displace NAME PATH`
# Provides: enter

# Enters the parent directory of the relative path $2 below directory $1, and sets $name to the rest. With $3 "create",
# missing directories are created; with "replace", entries in their way are also set aside.
enter() {
	local part top entered=""
	name=$2
	cd -P -- "$1" || return 1
	top=${PWD%/}
	while [ "${name#*/}" != "$name" ]; do
		part=${name%%/*} name=${name#*/}
		if ! is_directory "./$part"; then
			confirm_location || return 1
			[ "${3-}" != replace ] || ! exists "./$part" || displace "$part" "$entered$part" || return 1
			[ "${3-}" ] && mkdir "./$part" || return 1
			[ -O . ] || chown -h "$(stat -c %u:%g .)" "./$part"
		fi
		cd -P "./$part" || return 1
		entered=$entered$part/
	done
	confirm_location
}
# Precedes every change. After `cd -P`, dash and BusyBox ask the kernel for $PWD, but bash computes it beforehand.
confirm_location() {
	local location="$PWD"
	[ "$entered" ] || return 0
	[ -z "${BASH_VERSION-}" ] || location=$(readlink /proc/self/cwd)
	[ "$location/" = "$top/$entered" ]
}
