# shellcheck shell=sh disable=SC2154,SC2034,SC2030,SC2031
# Loads a description and a dump into a new database. Neither the live database nor the replaced one is touched.

on_load() {
	drop_abandoned try
	# Transfers run one at a time, so an earlier new copy is one that its undo failed to drop.
	[ "$scratch" = try ] || drop_abandoned new
	within_reserve create_and_load
}

on_rehearse() {
	scratch=try
	(on_load)
	load_status=$?
	drop_scratch || return
	[ $load_status = 0 ] && echo rehearsed
}
on_preflight() { on_rehearse; }

# Drops the copies of kind $1. A running load has an idle session, which is there to free its space.
drop_abandoned() (
	scratch=$1
	for tag in $(sql "SELECT part[2] FROM pg_database, regexp_match(datname, '^(.*)[.]$1-([0-9-]+)\$') part
		WHERE part[1] = :'stem' AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE datid = oid AND state = 'idle')"); do
		drop_scratch_or_note
	done
)

create_and_load() (
	contents=$(mktemp) || exit
	trap 'rm -f "$contents"' EXIT
	trap 'exit 143' HUP INT TERM PIPE
	read_description
	replace_setting_locales || exit
	read_contents && create_roles && choose_options && create_database && freeing_space_on_failure fill_database
)

choose_options() {
	restore_options=
	if [ -z "$is_same" ]; then
		role=$(sql "SELECT coalesce((SELECT rolname FROM pg_roles WHERE rolname = :'loader'), :'writer')") || return
		restore_options="--no-owner --no-acl --no-subscriptions --no-tablespaces --role=$role"
		return
	fi
	used=$(pg_restore_with --file=- --schema-only <"$contents" |
		LC_ALL=C sed -n "s/^SET default_tablespace = \\([^'].*\\);\$/\\1/p" | sort -u)
	[ "$used" ] || return 0
	present=$(sql "SELECT quote_ident(spcname) FROM pg_tablespace WHERE has_tablespace_privilege(oid, 'CREATE')") ||
		return
	missing=$(printf '%s\n' "$used" | grep -vxF -e "$present") || return 0
	note "this server lacks the tablespace $(one_line "$missing"), so all of $db goes to its default tablespace"
	restore_options=--no-tablespaces
}

fill_database() {
	create_collations || return
	load_settings=$(sql_in_new "$with_details $print_load_settings") || return
	load_pre_data
	unpin_functions=$(sql_in_new "$with_details $pin_functions") || return
	add_checks=$(sql_in_new "$defer_checks $load_settings $drop_deferred_checks") || return
	cat "$contents" - | load_data || return
	load_post_data
	complete_objects && set_properties
}

load_pre_data() {
	errors=$(print_section pre-data <"$contents" | run_section on) || fail_with_errors
}
load_data() {
	if [ "${is_forced-}" ]; then
		errors=$(print_section data | clamp_timestamps | run_section on) || fail_with_errors
	elif ! errors=$(print_section data | run_section on); then
		printf '%s\n' "$errors" | grep -q "$timestamp_error" || fail_with_errors
		fail_with_errors "; \`grid restore --force\` loads the last valid timestamp in its place"
	fi
}
fail_with_errors() {
	fail "the dump of $db did not load: $(printf '%s\n' "${errors:-it ended early}" | sed -n 1p)${1-}"
}

# An error of these classes comes from a definition or the rows, not from the state of the server.
definition_error='^(0A|2[123F]|3[89F]|42|5[45]|HV|P0)...: |^08001: '

load_post_data() {
	if [ "${is_forced-}" ]; then stops=off; else stops=on; fi
	errors=$({ printf '%s\n' "$add_checks" && print_section post-data <"$contents"; } |
		tolerate_orphans | run_section $stops)
	section_status=$?
	[ $section_status != 0 ] || [ "$errors" ] || return 0
	if other_errors=$(printf '%s\n' "$errors" | grep -vE "$definition_error"); then
		errors=$other_errors
		fail_with_errors
	fi
	[ "${is_forced-}" ] || fail_with_errors "; \`grid restore --force\` restores every row, and skips this statement"
	[ $section_status = 0 ] || fail_with_errors
	note_each "$(printf '%s\n' "$errors" | sed "s/^/a statement of $db was skipped: /")"
}

# The database's event triggers must neither record nor refuse grid's statements. Missing statistics cost only speed.
complete_objects() {
	notes=$(sql_in_new "$with_details
		SELECT coalesce(string_agg(format('ALTER EVENT TRIGGER %I DISABLE;', evtname), ''), '') AS disable,
			coalesce(string_agg(format('ALTER EVENT TRIGGER %I ENABLE %s;', evtname,
				CASE evtenabled WHEN 'A' THEN 'ALWAYS' WHEN 'R' THEN 'REPLICA' END), ''), '') AS enable
		FROM pg_event_trigger WHERE evtenabled <> 'D' AND pg_has_role(evtowner, 'USAGE') \\gset
		:disable
		SELECT coalesce('ANALYZE ' || string_agg(o.oid::regclass::text, ', '), '') AS analyze
		FROM pg_class o JOIN pg_namespace n ON n.oid = relnamespace
		WHERE $user_schema AND relkind IN ('r', 'm', 'p') AND NOT relispartition \\gset
		SET client_min_messages = error; $load_settings
		\\set ON_ERROR_STOP off
		:analyze;
		\\set ON_ERROR_STOP on
		SET search_path = pg_catalog, pg_temp; $unpin_functions
		\\if :same
		$return_multiranges
		\\else
		$hand_over
		$drop_temporary_roles
		\\endif
		:enable
		SELECT format('the subscription %I of %s is restored disabled; enable it and refresh its publication',
			subname, :'db') FROM $subscriptions") || return
	[ "$scratch" = try ] || note_each "$notes"
}
