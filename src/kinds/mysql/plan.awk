# Compares the server with the grant list.
# Input: the query results of load.sh, "list", and rows of "USER DATABASE ACCESS ORIGIN NATIVE_HASH SHA2_HASH".
# Each line of output starts with a tag:
#   close, mark, open   USERS, SUMMARY and a statement of that step, separated by tabs
#   differs             the summary of the first statement
#   closed, reduced     the accounts whose sessions must end
#   cut                 the closed accounts that no rotation has replaced beforehand
#   other               an open account with the mark that is not as listed
#   heirs               a new generation has yet to inherit, by the rows of type "inherits"
#   failed, note        see prelude.sh
#   definers            a query for a note on the objects of the closed accounts
#   peer                if the provider leaves this machine: the server of another of its machines
#   leave               for an empty list: the statement that deregisters this machine

function literal(text) { return "'" text "'" }
function account(user) { return literal(user) "@'%'" }
function join(list, item) { return list (list == "" ? "" : ", ") item }

function reject(users, message,    names, count, i) {
	count = split(users, names, " ")
	for (i = 1; i <= count; i++) {
		print "failed " names[i] " " (index(message, names[i]) ? "" : "account " names[i] ": ") message
		rejected[names[i]] = 1
	}
}

# Adds an item to the statement "HEAD ITEM, ITEM... TAIL". Each statement costs a disk flush, so items are batched.
# A change without a summary is housekeeping, which a check ignores.
function change(users, summary, phase, head, item, tail,    n) {
	if (pending == "") pending = summary
	n = batch[phase, head, tail]
	if (n && ++size[n] < batch_size + 0) {
		statement[n] = statement[n] ", " item
		return
	}
	n = batch[phase, head, tail] = ++statements
	statement[n] = users "\t" summary "\t" head " " item
	ending[n] = tail
	phase_of[n] = phase
}

# If another owner wrote its mark meanwhile, the null fails the statement.
function write_mark(type, name, summary) {
	owner[type, name] = mark
	change("-", summary, MARK, "INSERT INTO _grid.marks (type, name, mark) VALUES",
		"(" literal(type) ", " literal(name) ", " literal(mark) ")",
		"ON DUPLICATE KEY UPDATE mark = IF(mark = " literal(mark) ", mark, NULL)")
}

function is_marked(type, name) { return (type, name) in owner && owner[type, name] == mark }

# Marks an object before it is created, so that an interrupted load leaves none unmarked. False if it belongs to another.
function claim(type, name, exists, users) {
	if (is_marked(type, name)) return 1
	if (exists)
		reject(users, type " " name " exists and was not created by " mark (type == "database" ? "; set `existing = true` to use it" : ""))
	else if ((type, name) in owner) reject(users, type " " name " is reserved for " owner[type, name] " in the table _grid.marks")
	else write_mark(type, name, "create " type " " name)
	return is_marked(type, name)
}

function release(type, name) {
	if (is_marked(type, name))
		change("-", "", RELEASE, "DELETE FROM _grid.marks WHERE type = " literal(type) " AND name IN (", literal(name), ")")
}

# The generations of a consumer share a family: the hash with which a long name ends.
function family(user,    stem, end) {
	stem = user
	sub(/\.[0-9]+$/, "", stem)
	end = substr(stem, length(stem) - 10)
	if (length(user) == 32 && end ~ /^_[0-9a-f]+$/) return substr(end, 2)
	return stem in stem_hash ? stem_hash[stem] : stem
}

function rank(user,    parts) { return parts[split(user, parts, ".")] + (locked[user] ? 0 : 2 ^ 32) }

# Finds the open generation of each family, or else its last, and the families that keep an open one.
function find_generations(    user, key) {
	for (user in own_accounts) {
		if (!(user in credential)) continue
		key = family(user)
		if (!(key in latest) || rank(user) > rank(latest[key])) latest[key] = user
		if (user in hash && !locked[user]) continued[key] = 1
	}
}

# A new generation inherits from the latest one, and from those that this one has yet to inherit from.
function plan_inheritance(user,    former, name) {
	if (!(family(user) in latest)) return
	former = latest[family(user)]
	if (user in credential && (!locked[user] || locked[former])) return
	heir_of[former] = former
	for (name in heir_of)
		if (heir_of[name] == former && name != user) {
			heir_of[name] = user
			change("-", "", MARK, "REPLACE INTO _grid.marks (type, name, mark) VALUES",
				"('inherits', " literal(name) ", " literal(mark " " user) ")")
		}
}

# Open sessions keep their privileges. The flag stays set until load.sh has ended them. It is 2 for a cut.
function evict(user, summary,    is_cut) {
	if (user in evicted) return
	evicted[user] = 1
	if (user in hash) reduced = join(reduced, literal(user))
	else closed = join(closed, literal(user))
	is_cut = !(user in hash) && (evicting[user] == 2 || !(family(user) in continued))
	if (is_cut) cut = join(cut, literal(user))
	change(user, summary, user in hash ? FLAG : FLAG_CLOSED,
		"UPDATE _grid.marks SET evict = " (is_cut ? 2 : 1) " WHERE type = 'account' AND name IN (", literal(user), ")")
}

function revoke(user, privileges) {
	evict(user, "reduce the privileges of " user)
	change(user, "reduce the privileges of " user, REVOKE, "REVOKE " privileges " FROM", account(user))
}

# The privileges whose flag is set in the first string but not in the second.
function difference(first, second,    i, names) {
	if (first == second) return ""
	for (i = 1; i <= length(first); i++)
		if (substr(first, i, 1) == "Y" && substr(second, i, 1) != "Y") names = names ", " PRIVILEGES[i]
	return substr(names, 3)
}

# In a grant, an underscore is a wildcard unless partial_revokes is on.
function grant_pattern(database,    parts, count, i) {
	if (setting["partial_revokes"] == "ON") return database
	count = split(database, parts, "_")
	database = parts[1]
	for (i = 2; i <= count; i++) database = database "\\_" parts[i]
	return database
}

function identifier(name) {
	gsub(/`/, "``", name)
	return "`" name "`"
}

function fold_case(database) { return setting["lower_case_table_names"] ? tolower(database) : database }

function plan_closing(    user, key, parts, definers, names, schemas_used) {
	for (user in own_accounts) {
		if (user in hash) continue
		if (user in credential && !locked[user]) {
			evict(user, "close account " user)
			change(user, "close account " user, LOCK, "ALTER USER", account(user), "ACCOUNT LOCK")
			locking[user] = 1
			names = join(names, user)
			definers = join(definers, literal(user "@%"))
			if (user in other_host) print "note account " user "@" other_host[user] " was not created by " mark " and stays open"
		} else if (evicting[user] || (user in connected && !(user in other_host))) evict(user, "end the sessions of " user)
		else if (!(user in credential)) {
			release("account", user)
			release("tls", user)
			release("routines", user)
		}
	}
	for (key in granted) {
		split(key, parts, SUBSEP)
		user = parts[1]
		gsub(/\\/, "", parts[2])
		if (user in locking && parts[2] ~ NAME && !seen[parts[2]]++) schemas_used = join(schemas_used, literal(parts[2]))
		if (is_marked("database", parts[2]) && user in credential && !locked[user] && !(user in hash) && !(("account", user) in owner) &&
			index(user, user_prefix) == 1 && user ~ /\.[0-9]+$/)
			reject(user, "account " user " may still be open: it has lost its row in the table _grid.marks; lock or drop it")
	}
	if (schemas_used != "") print "definers " definers_query(definers, schemas_used)
	if (names != "" && peer == "" && replica_count > split(replicas, parts, " "))
		print "note sessions of " substr(names, 1, 200) " may still be open on a replica (" replica_hosts ") that is not in `replicas`"
}

function definers_query(definers, schemas_used,    kinds, i, objects) {
	split("ROUTINE ROUTINE TRIGGER TRIGGER EVENT EVENT VIEW TABLE", kinds, " ")
	for (i = 1; i < 8; i += 2)
		objects = objects (i > 1 ? " UNION ALL " : "") "SELECT CAST(DEFINER AS BINARY) AS definer FROM information_schema." kinds[i] \
			"S WHERE " kinds[i + 1] "_SCHEMA IN (" schemas_used ") AND DEFINER IN (" definers ")"
	return "SELECT CONCAT('note the closed account ', SUBSTRING_INDEX(definer, '@', 1), ' is the definer of ', COUNT(*), " \
		"' views, triggers, routines or events. They still run; dump them with `access = \"backup\"`, and restore them without DEFINER') " \
		"FROM (" objects ") objects GROUP BY definer LIMIT 20;"
}

# Registers this machine's server, so that the provider's other machines learn of it through replication.
function plan_server(    name) {
	for (name in servers)
		if (leaving && name != machine && servers[name] != setting["server_id"]) peer = servers[name]
	if (!listed) {
		if (machine in servers && setting["read_only"] == "OFF")
			print "leave DELETE FROM _grid.marks WHERE type = 'server' AND name = " literal(machine) ";"
		return
	}
	if (setting["log_bin"] != "ON" || setting["read_only"] != "OFF" || servers[machine] "" == setting["server_id"]) return
	# After a failover, the rows of former machines may still name the previous server.
	if (servers[machine] != "")
		change("-", "", MARK, "DELETE FROM _grid.marks WHERE type = 'server' AND mark =", literal(mark " " servers[machine]))
	change("-", "", MARK, "REPLACE INTO _grid.marks (type, name, mark) VALUES",
		"('server', " literal(machine) ", " literal(mark " " setting["server_id"]) ")")
}

function plan_databases(    name) {
	for (name in users_of) {
		if (name in adopted) {
			if (!(name in schemas)) reject(users_of[name], "database " name " has `existing = true` but does not exist")
		} else if (claim("database", name, name in schemas, users_of[name]) && !(name in schemas))
			change(users_of[name], "create database " name, CREATE, "CREATE DATABASE IF NOT EXISTS " identifier(name), "CHARACTER SET utf8mb4")
	}
	for (name in own_databases)
		if (!(name in schemas) && !(name in users_of)) release("database", name)
}

function plan_account(user,    login) {
	if (user in other_host) return reject(user, "account " user "@" other_host[user] " exists and was not created by " mark)
	if (!claim("account", user, user in credential, user)) return
	plan_inheritance(user)
	# Only a new generation starts to require TLS, because the client of an older one may connect without.
	if (require_tls && !(user in own_accounts)) write_mark("tls", user, "")
	login = account(user) " IDENTIFIED WITH " plugin " AS " literal(hash[user])
	if (!(user in credential))
		change(user, "create account " user, CREATE, "CREATE USER IF NOT EXISTS", login,
			(require_tls && is_marked("tls", user) ? "REQUIRE SSL " : "") "PASSWORD EXPIRE NEVER")
	else {
		if (credential[user] != plugin " " hash[user] || locked[user] || expired[user])
			change(user, "alter account " user, CREATE, "ALTER USER", login, "ACCOUNT UNLOCK")
		if (is_marked("tls", user) && has_tls[user] != (require_tls != ""))
			change(user, "set the TLS requirement of " user, CREATE, "ALTER USER", account(user), require_tls ? "REQUIRE SSL" : "REQUIRE NONE")
		else if (require_tls && !has_tls[user]) without_tls = join(without_tls, user)
	}
	if (!require_tls && !has_tls[user]) release("tls", user)
	if (evicting[user]) evict(user, "end the sessions of " user)
	# On MariaDB, this also revokes roles.
	if (account(user) in global) revoke(user, "ALL PRIVILEGES, GRANT OPTION")
	if (user in roles) revoke(user, roles[user])
	plan_routines(user, account(user) in routines && !(account(user) in global))
}

# Reading the routines of another definer takes a privilege outside the database.
function plan_routines(user, has_privilege,    privilege) {
	privilege = is_mariadb ? "SELECT ON mysql.proc" : "SHOW_ROUTINE ON *.*"
	if (user in backs_up) {
		if (!is_marked("routines", user)) write_mark("routines", user, "")
		if (!has_privilege) change(user, "grant " privilege " to " user, GRANT, "GRANT " privilege " TO", account(user))
	} else if (!has_privilege) release("routines", user)
	else if (is_marked("routines", user) || !is_mariadb) revoke(user, privilege)
}

function plan_privileges(    key, parts, user, names, target) {
	for (key in wanted)
		if (!(key in granted)) granted[key] = ""
	for (key in granted) {
		split(key, parts, SUBSEP)
		user = parts[1]
		if (!(user in hash) || !is_marked("account", user)) continue
		if (account(user) in global && !(user in rejected)) granted[key] = ""
		target = " ON " identifier(parts[2]) ".*"
		names = difference(wanted[key], granted[key])
		if (names && !(user in rejected)) change(user, "grant privileges to " user, GRANT, "GRANT " names target " TO", account(user))
		names = difference(granted[key], wanted[key])
		if (names) revoke(user, names target)
	}
}

function union(first, second,    i, flags) {
	if (first == "") return second
	for (i = 1; i <= length(first); i++) flags = flags (substr(first, i, 1) == "Y" ? "Y" : substr(second, i, 1))
	return flags
}

function warn() {
	if (without_tls != "")
		print "note these accounts accept connections without TLS until they are rotated: " substr(without_tls, 1, 400)
	if (anonymous != "")
		print "note the anonymous user " anonymous " takes precedence over all accounts, so logins from that host fail; drop it"
	if (setting["mandatory_roles"] != "") print "note mandatory_roles gives every account the privileges of " setting["mandatory_roles"]
}

BEGIN {
	FS = "\t"
	NAME = "^[A-Za-z0-9_.-]+$"
	FLAG_CLOSED = 1; LOCK = 2; MARK = 3; FLAG = 4; REVOKE = 5; CREATE = 6; GRANT = 7; RELEASE = 8
	split("close close mark open open open open open", STEPS, " ")
	split("SELECT,SHOW VIEW,INSERT,UPDATE,DELETE,CREATE,DROP,REFERENCES,INDEX,ALTER,CREATE TEMPORARY TABLES," \
		"LOCK TABLES,CREATE VIEW,CREATE ROUTINE,ALTER ROUTINE,EXECUTE,EVENT,TRIGGER,GRANT OPTION", PRIVILEGES, ",")
	FLAGS["read"] = "YYNNNNNNNNNNNNNNNNN"
	FLAGS["backup"] = "YYNNNNNNNNNYNNNNYYN"
	FLAGS["write"] = "YYYYYYYYYYYYYYYYYYN"
	# The part of a user name that is never replaced by a hash.
	split(mark, row, ".")
	user_prefix = substr(row[2] ".", 1, 12)
}
!NF { next }
$0 == "list" {
	in_list = 1
	is_mariadb = setting["version"] ~ /MariaDB/
	plugin = is_mariadb ? "mysql_native_password" : "caching_sha2_password"
	next
}
in_list {
	split($0, row, " ")
	listed++
	database = fold_case(row[2])
	users_of[database] = users_of[database] " " row[1]
	if (row[4] == "existing") adopted[database] = 1
	if (row[3] == "backup") backs_up[row[1]] = 1
	hash[row[1]] = is_mariadb ? row[5] : row[6]
	# An account has two rows while its options change.
	key = row[1] SUBSEP grant_pattern(database)
	wanted[key] = union(wanted[key], FLAGS[row[3]])
	next
}
$1 == "user" && $2 == "" && $3 != "%" { anonymous = join(anonymous, "''@" literal($3)); next }
$1 == "user" && $3 != "%" { other_host[$2] = $3; next }
$1 == "user" { credential[$2] = $4 " " $5; locked[$2] = $6 == 1; expired[$2] = $7 == 1; has_tls[$2] = $8 == 1; next }
$1 == "grant" {
	# The client doubles backslashes.
	while ((at = index($3, "\\\\"))) $3 = substr($3, 1, at) substr($3, at + 2)
	granted[$2, $3] = $4
	next
}
$1 == "global" { global[$2] = 1; next }
$1 == "routines" { routines[$2] = 1; next }
$1 == "role" { roles[$2] = join(roles[$2], identifier($3) "@" identifier($4)); next }
$1 == "database" { schemas[fold_case($2)] = 1; next }
$1 == "replica" { replica_count++; replica_hosts = join(replica_hosts, $2); next }
$1 == "session" { connected[$2] = 1; next }
$1 == "mark" && $2 == "server" {
	if (split($4, row, " ") == 2 && row[1] == mark) servers[$3] = row[2]
	next
}
$1 == "mark" && $2 == "inherits" {
	if (split($4, row, " ") == 2 && row[1] == mark) heir_of[$3] = row[2]
	next
}
$1 == "mark" {
	owner[$2, $3] = $4
	if ($4 != mark || $3 !~ NAME) next
	if ($2 == "database") own_databases[$3] = 1
	if ($2 == "account") { own_accounts[$3] = 1; evicting[$3] = $5 + 0; stem_hash[$6] = $7 }
	next
}
{ setting[$1] = $2 }

END {
	for (user in own_accounts)
		if (user in credential && !locked[user] && !(user in hash && credential[user] == plugin " " hash[user])) print "other " user
	find_generations()
	plan_server()
	plan_closing()
	plan_databases()
	for (user in hash)
		if (!(user in rejected)) plan_account(user)
	plan_privileges()
	if (listed) warn()
	for (user in heir_of)
		if (heir_of[user] in hash) heir = heir_of[user]
	if (heir != "") print "heirs"
	if (heir != "" && pending == "") pending = "complete the inheritance of " heir
	if (pending != "") print "differs " pending
	if (peer != "" && closed != "") {
		print "peer " peer
		print "note the accounts are not closed on the server with server_id " peer ", on which this provider also runs"
	}
	if (closed != "") print "closed " closed
	if (cut != "") print "cut " cut
	if (reduced != "") print "reduced " reduced
	for (phase = FLAG_CLOSED; phase <= RELEASE; phase++)
		for (n = 1; n <= statements; n++)
			if (phase_of[n] == phase) print STEPS[phase] " " statement[n] " " ending[n] ";"
}
