# shellcheck shell=sh disable=SC2034,SC2154,SC3013,SC3043
# Finds a service's directory, and the prefix of its records. delivery/receive/directories.sh describes both.
#
# Needs: BASICS, $releases, $svc
# Provides: select_directory, locate_directory

select_directory() { directory=$1/services/$svc record=$1/.service.$svc; }
# Sets $directory and $record to the real directory of $svc in release directory $1. Fails if there is none.
locate_directory() {
	local home
	select_directory "$1"
	[ -L "$directory" ] || { [ -d "$directory" ]; return; }
	cd -P -- "$directory" || return 1
	home=${PWD%/services/*}
	cd / && select_directory "$releases/${home##*/}" && is_directory "$directory" && [ "$directory" -ef "$1/services/$svc" ]
}
