# shellcheck shell=sh disable=SC2154
# Ends a script. If the controller reuses the session (pool.rs), replaces the shell with a new $loader.
login_path=${PATH:-/usr/bin:/bin} login_directory=$PWD
await_next_script() {
	while read -r word && [ "$word" = "done" ]; do :; done
	[ "$word" = resume ] || exit 0
	trap - HUP PIPE
	unset GRID_RELEASE
	cd "$login_directory" 2>/dev/null || :
	PATH=$login_path exec sh -c "grid_reads=${grid_reads-}; $loader" grid 5>&- 6>&-
}
