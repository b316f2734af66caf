# shellcheck shell=sh disable=SC2154,SC2034
# Loads a dump next to the live database, which stays in use. The copy has a rehearsal's name until it is whole.

on_beside() {
	# As for another environment, but the admin takes the writer's place. So no consumer ever owns or may enter the copy.
	writer=$(sql 'SELECT current_user') || return
	scratch=try is_same=""
	watch_tables
	if ! (on_load && sql "$end_sessions_in :'new' \\gset
		ALTER DATABASE :\"new\" RENAME TO \"$(copy_name copy)\""); then
		drop_scratch_or_note
		return 1
	fi
	echo "loaded $(copy_name copy)"
}

on_abandon() {
	scratch=try
	drop_scratch
}
