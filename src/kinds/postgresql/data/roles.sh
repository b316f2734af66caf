# shellcheck shell=sh disable=SC2154,SC2034
# Gives the consumers the access to the new copy that those of the source had.
#
# With $is_same, objects keep their owners and privileges. Otherwise they name another mesh's roles, so a temporary
# superuser, the loader, creates them and the writer gets them.

# Policies and user mappings name roles even in a load without owners.
named_roles="(SELECT entry->>0 AS name, entry->>1 AS comment, entry->>2 AS use
	FROM jsonb_array_elements(:'details'::jsonb->'roles') entry WHERE :'same' OR entry->>2 IN ('r', 'm')) named"
# The write and read roles of this database.
groups="(SELECT rolname AS successor, access FROM $roles, unnest('{write,read}'::text[]) access
	WHERE starts_with(comment || ' ', concat_ws(' ', :'mark', access, :'db', ''))) groups"
# The roles that applied to the source's writers or readers. An older description has only their comments.
# A login with a session role is a writer.
source_access="(
	SELECT m->>0 AS name, m->>1 AS access FROM jsonb_array_elements(:'details'::jsonb->'memberships') m
	UNION SELECT name, split_part(comment, ' ', 2) FROM $named_roles
	WHERE comment ~ '^grid[.][^ ]+ (write|read) ' AND NOT :'details'::jsonb ? 'memberships'
	UNION SELECT name, 'read' FROM $named_roles
	WHERE comment ~ '^grid[.][^ ]+ login ' AND NOT :'same'
		AND NOT EXISTS (SELECT FROM $settings WHERE role = named.name AND settings.name = 'role')
	UNION SELECT role, 'write' FROM $settings WHERE name = 'role' AND NOT :'same'
		AND role IN (SELECT name FROM $named_roles WHERE comment ~ '^grid[.][^ ]+ login ')
) source_access"
# The comment of a role that exists only until its policies have their successors.
placeholder="'grid-placeholder ' || :'new'"

# The consumers join only roles that are created here: an existing one may have other privileges on this server.
create_roles() {
	created=$(sql "$with_details
		BEGIN; $create_writer
		CREATE TEMP TABLE missing AS SELECT name, comment,
			NOT :'same' AND bool_and(use = 'r') AND name IN (SELECT name FROM $source_access) AS is_placeholder
		FROM $named_roles WHERE name NOT IN (SELECT rolname FROM pg_roles) GROUP BY name, comment;
		SELECT name FROM missing WHERE split_part(comment, ' ', 1) <> :'mark' AND NOT is_placeholder;
		SELECT format('CREATE ROLE %1\$I; COMMENT ON ROLE %1\$I IS %2\$L', name,
			CASE WHEN :'same' THEN comment WHEN is_placeholder THEN $placeholder END) FROM missing \\gexec
		SELECT format('CREATE ROLE %1\$I; COMMENT ON ROLE %1\$I IS %2\$L', reader, :'mark' || ' read ' || :'db')
		FROM concat_ws('.', :'mark', :'db', 'read') reader
		WHERE length(reader) <= 63 AND reader NOT IN (SELECT rolname FROM pg_roles)
			AND 'read' IN (SELECT access FROM $source_access EXCEPT SELECT access FROM $groups) \\gexec
		SELECT format('GRANT %I TO %I', name, successor)
		FROM missing JOIN $source_access USING (name) JOIN $groups USING (access)
		WHERE :'same' AND name <> successor \\gexec
		SELECT DISTINCT format('GRANT %I TO CURRENT_USER', name) FROM $named_roles
		WHERE use = 'o' AND NOT pg_has_role(name, 'USAGE') \\gexec
		SELECT format('CREATE ROLE %I SUPERUSER', :'loader')
		WHERE NOT :'same' AND current_setting('is_superuser')::bool \\gexec
		COMMIT") || return
	[ -z "$created" ] ||
		note "$db names roles that this server lacked, and that now exist without a login: $(one_line "$created")"
}

# Before version 17, a dump leaves the multirange of a range type to the admin.
return_multiranges="SELECT format('ALTER TYPE %s OWNER TO %s', multi.oid::regtype, single.typowner::regrole)
	FROM pg_range r JOIN pg_type single ON single.oid = rngtypid
	JOIN pg_type multi ON multi.oid = (to_jsonb(r)->>'rngmultitypid')::oid
	WHERE multi.typowner <> single.typowner \\gexec"

# The writer gets nothing that only a superuser may own, and no routine of an extension.
hand_over="
	SELECT format('ALTER POLICY %I ON %s TO %s', polname, polrelid::regclass,
		string_agg(DISTINCT quote_ident(coalesce(successor, pg_get_userbyid(member))), ', '))
	FROM pg_policy, unnest(polroles) member
	LEFT JOIN ($source_access JOIN $groups USING (access)) ON name = pg_get_userbyid(member)
	GROUP BY polname, polrelid HAVING count(successor) > 0 \\gexec
	SELECT format('ALTER ROUTINE %s OWNER TO CURRENT_USER', oid::regprocedure) FROM pg_proc o
	WHERE pg_get_userbyid(proowner) = :'loader' AND NOT ($outside_extensions)
	UNION ALL SELECT format('ALTER EVENT TRIGGER %I OWNER TO CURRENT_USER', evtname) FROM pg_event_trigger
	UNION ALL SELECT format('ALTER FOREIGN DATA WRAPPER %I OWNER TO CURRENT_USER', fdwname)
	FROM pg_foreign_data_wrapper WHERE pg_get_userbyid(fdwowner) = :'loader' \\gexec
	SELECT format('REASSIGN OWNED BY %1\$I TO %2\$I; DROP OWNED BY %1\$I', rolname, :'writer')
	FROM pg_roles WHERE rolname = :'loader' \\gexec"

drop_temporary_roles="SELECT format('DROP ROLE %I', rolname) FROM $roles
	WHERE rolname = :'loader' OR comment = $placeholder \\gexec"
