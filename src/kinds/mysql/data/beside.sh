# shellcheck shell=sh disable=SC2154,SC2034
# Loads the tables of a dump next to the live database, which stays in use. They have a rehearsal's database until all
# are whole. No other object is created, since its body may name the live database.

on_beside() {
	name_copies
	scratch=$stem.try-$tag beside=$stem.copy-$tag
	# The application goes on writing, and the binary log of a stopped load stays.
	reserve_mebibytes=256
	# Replicas get the copy too, because the statements that read or drop it are replicated.
	on_abandon || return
	(fill_scratch 1 && name_whole_copy)
	outcome=$?
	remove_scratch try && [ $outcome = 0 ] && echo "loaded $beside"
}

name_whole_copy() {
	# A restore drops $scratch, which must not leave an empty copy.
	in_scratch="$preamble USE \`$scratch\`;"
	sql "CREATE DATABASE \`$beside\` COLLATE $collation" || return
	if ! (preamble=$in_scratch && move_tables "$scratch" "$beside" && rebind_sequences "$scratch" "$beside"); then
		sql "DROP DATABASE \`$beside\`"
		return 1
	fi
	[ -z "$objects" ] || note "$beside has the tables of $db, but not its views, triggers, routines and events"
}

on_abandon() {
	relax_session
	remove_scratch try
}
