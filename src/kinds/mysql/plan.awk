# Prints the statements that make the server match the grant list. In a check, any statement is an error.
# Input: the query results of load.sh, "list", and rows of "USER DATABASE ACCESS ORIGIN NATIVE_HASH SHA2_HASH".

function fail(message) {
	print message
	exit 1
}

function literal(text) { return "'" text "'" }
function account(user) { return literal(user) "@'%'" }

# Adds an item to the statement "HEAD ITEM, ITEM... TAIL". Each statement costs a disk flush, so items are batched.
function change(subject, phase, head, item, tail,    n) {
	if (mode == "check") fail("the server differs from the grant list: " subject)
	n = batch[phase, head, tail]
	if (n && size[n]++ < 250) {
		statement[n] = statement[n] ", " item
		return
	}
	n = batch[phase, head, tail] = ++statements
	statement[n] = head " " item
	ending[n] = tail
	phase_of[n] = phase
}

# The mark is written before the object, so an interrupted load leaves no unmarked object. If another owner wrote its
# mark meanwhile, the null fails the statement.
function claim(type, name, exists) {
	if ((type, name) in owner && owner[type, name] == mark) return
	if (exists)
		fail(type " " name " exists and was not created by " mark (type == "database" ? "; set `existing = true` to use it" : ""))
	if ((type, name) in owner) fail(type " " name " is reserved for " owner[type, name] " in the table _grid.marks")
	change(type " " name, MARK, "INSERT INTO _grid.marks (type, name, mark) VALUES",
		"(" literal(type) ", " literal(name) ", " literal(mark) ")",
		"ON DUPLICATE KEY UPDATE mark = IF(mark = " literal(mark) ", mark, NULL)")
}

function release(type, name) {
	if (mode == "load") change("", MARK, "DELETE FROM _grid.marks WHERE type = " literal(type) " AND name IN (", literal(name), ")")
}

# Open sessions keep their privileges. The flag stays set until load.sh has ended them.
function evict(user) {
	change("account " user, MARK, "UPDATE _grid.marks SET evict = 1 WHERE type = 'account' AND name IN (", literal(user), ")")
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

function plan_databases(    name) {
	for (name in databases) {
		if (name in adopted) {
			if (!(name in schemas)) fail("database " name " has `existing = true` but does not exist")
			continue
		}
		claim("database", name, name in schemas)
		if (!(name in schemas))
			change("database " name, CREATE, "CREATE DATABASE IF NOT EXISTS " identifier(name), "CHARACTER SET utf8mb4")
	}
	for (name in own_databases)
		if (!(name in schemas) && !(name in databases)) release("database", name)
}

function plan_accounts(    user, login) {
	for (user in hash) {
		if (user in other_host) fail("account " user "@" other_host[user] " exists and was not created by " mark)
		claim("account", user, user in credential)
		login = account(user) " IDENTIFIED WITH " plugin " AS " literal(hash[user])
		if (!(user in credential))
			change("account " user, CREATE, "CREATE USER IF NOT EXISTS", login, "PASSWORD EXPIRE NEVER")
		else if (credential[user] != plugin " " hash[user] || locked[user] || expired[user])
			change("account " user, CREATE, "ALTER USER", login, "ACCOUNT UNLOCK")
		if (account(user) in global) {
			evict(user)
			change("account " user, REVOKE, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM", account(user))
		}
	}
	for (user in own_accounts) {
		if (evicting[user]) evict(user)
		if (user in hash) continue
		if (user in credential && !locked[user]) {
			evict(user)
			change("account " user, REVOKE, "ALTER USER", account(user), "ACCOUNT LOCK")
		} else if (user in connected && !(user in other_host)) evict(user)
		else if (!(user in credential)) release("account", user)
	}
}

function plan_privileges(    key, parts, user, names, target) {
	for (key in wanted)
		if (!(key in granted)) granted[key] = ""
	for (key in granted) {
		split(key, parts, SUBSEP)
		user = parts[1]
		if (!(user in hash)) continue
		if (account(user) in global) granted[key] = ""
		target = " ON " identifier(parts[2]) ".*"
		names = difference(wanted[key], granted[key])
		if (names) change("privileges of " user, GRANT, "GRANT " names target " TO", account(user))
		names = difference(granted[key], wanted[key])
		if (names) {
			change("privileges of " user, REVOKE, "REVOKE " names target " FROM", account(user))
			evict(user)
		}
	}
}

BEGIN {
	FS = "\t"
	MARK = 1; REVOKE = 2; CREATE = 3; GRANT = 4
	split("SELECT,SHOW VIEW,INSERT,UPDATE,DELETE,CREATE,DROP,REFERENCES,INDEX,ALTER,CREATE TEMPORARY TABLES," \
		"LOCK TABLES,CREATE VIEW,CREATE ROUTINE,ALTER ROUTINE,EXECUTE,EVENT,TRIGGER,GRANT OPTION", PRIVILEGES, ",")
	FLAGS["read"] = "YYNNNNNNNNNNNNNNNNN"
	FLAGS["write"] = "YYYYYYYYYYYYYYYYYYN"
}
!NF { next }
$0 == "list" { in_list = 1; next }
in_list {
	split($0, row, " ")
	database = fold_case(row[2])
	databases[database] = 1
	if (row[4] == "existing") adopted[database] = 1
	hash[row[1]] = plugin == "mysql_native_password" ? row[5] : row[6]
	# Rows are sorted, so "write" replaces "read" while an account has both.
	wanted[row[1], grant_pattern(database)] = FLAGS[row[3]]
	next
}
$1 == "user" && $3 != "%" { other_host[$2] = $3; next }
$1 == "user" { credential[$2] = $4 " " $5; locked[$2] = $6 == 1; expired[$2] = $7 == 1; next }
$1 == "grant" {
	# The client doubles backslashes.
	while ((at = index($3, "\\\\"))) $3 = substr($3, 1, at) substr($3, at + 2)
	granted[$2, $3] = $4
	next
}
$1 == "global" { global[$2] = 1; next }
$1 == "database" { schemas[fold_case($2)] = 1; next }
$1 == "session" { connected[$2] = 1; next }
$1 == "mark" {
	owner[$2, $3] = $4
	if ($4 != mark || $3 !~ /^[A-Za-z0-9_.-]+$/) next
	if ($2 == "database") own_databases[$3] = 1
	else { own_accounts[$3] = 1; evicting[$3] = $5 == 1 }
	next
}
{ setting[$1] = $2 }

END {
	plan_databases()
	plan_accounts()
	plan_privileges()
	for (phase = MARK; phase <= GRANT; phase++)
		for (n = 1; n <= statements; n++)
			if (phase_of[n] == phase) print statement[n] " " ending[n] ";"
}
