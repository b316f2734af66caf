# Compares the grant list with the server. Input: rows of "USER HASH PATTERNS RULE...", "end", and the ACL LIST reply.
# PATTERNS is one pattern for both keys and channels, or "KEY,KEY...|CHANNEL,CHANNEL...".
#
# Each server version prints command rules in its own form. A disabled reference user, named after the mark, has one
# selector for each set of rules and so provides the form to compare with. It has the key "unsaved" during a load.
#
# The step "begin" prints the commands that write the reference user and close accounts, "accounts" prints the commands
# for the listed accounts, and "check" fails on any difference. The last two also print "failed USER MESSAGE" lines.
# The step "others" prints the open accounts with the mark that are not as listed.

function fail(message) {
	print message
	exit 1
}

function change(user, command) {
	if (step == "check") fail("the server differs from the grant list: account " user)
	print command
}

# The permissions in an ACL LIST line, without the flags that depend on the server version.
function permissions(line) {
	sub(/^user [^ ]+ /, "", line)
	gsub(/ (skip-)?sanitize-payload| resetchannels| alldbs/, "", line)
	return line
}

function access(patterns,    parts) {
	if (split(patterns, parts, "|") == 1) parts[2] = parts[1]
	gsub(/,/, " ~", parts[1])
	gsub(/,/, " \\&", parts[2])
	return "~" parts[1] " &" parts[2]
}

# Whether the server accepted every set of rules of the user.
function has_valid_rules(user,    row) {
	for (row = 1; row <= rows[user]; row++)
		if (!(rule_set[user, row] in printed)) return 0
	return 1
}

# Whether an unmarked user has the name of an account of this mesh, and either its default prefix or the form of its
# permissions: restricted commands, and a prefix that covers both keys and channels.
function has_lost_mark(user,    parts, mesh, text, words, i) {
	split(mark, mesh, ".")
	text = foreign[user]
	if (split(user, parts, ".") != 3 || parts[1] != mesh[2] || parts[3] !~ /^[0-9]+$/ || text !~ /^on / || index(text, "(~grid.")) return 0
	if (index(text, " ~" parts[1] ":" parts[2] ":* ")) return 1
	if (text ~ / \+@all$/) return 0
	for (i = split(text, words, " "); i; i--)
		if (words[i] ~ /^~.*\*$/ && (index(text, " &" substr(words[i], 2) " ") || index(text, " &* "))) return 1
	return 0
}

# A user has a second row, which becomes a selector, while its options change.
function describe(user, rules,    row, text, part) {
	text = "on #" hash[user]
	for (row = 1; row <= rows[user]; row++) {
		part = access(pattern[user, row]) " " rules[rule_set[user, row]]
		text = text " " (row == 1 ? part : "(" part ")")
	}
	return text " " tag
}

# With acl-pubsub-default set to allchannels, a new selector starts with every channel.
function set_user(user, rules) {
	gsub(/\(/, "(resetchannels ", rules)
	return "ACL SETUSER " user " reset resetchannels " rules
}

BEGIN { tag = "(~" mark " -@all)" }
!NF { next }
$0 == "end" { listed = 1; next }
!listed {
	text = substr($0, length($1 $2 $3) + 4)
	if (!(text in set_number)) {
		set_number[text] = ++sets
		declared[sets] = text
	}
	hash[$1] = $2
	rows[$1]++
	pattern[$1, rows[$1]] = $3
	rule_set[$1, rows[$1]] = set_number[text]
	next
}
$1 == "user" {
	text = permissions($0)
	if (!index(text, tag)) {
		foreign[$2] = text
		next
	}
	marked++
	if ($2 == mark) reference = text
	else actual[$2] = text
}

END {
	if (step == "others") {
		for (user in actual)
			if (actual[user] ~ /^on / && !(user in hash && index(actual[user], "#" hash[user]))) print user
		exit
	}
	if (mark in foreign && sets + marked) fail("account " mark " exists and was not created by " mark)
	if (step == "begin") {
		if (sets + marked) print set_user(mark, "off ~unsaved " tag)
		for (user in actual)
			if (!(user in hash)) print "ACL DELUSER " user
		# One command for each set, so that an unknown command name fails only the accounts that declare it.
		for (set = 1; set <= sets; set++) print "ACL SETUSER " mark " (resetchannels ~rules." set " " declared[set] ")"
		exit
	}
	if (step == "check" && reference ~ /~unsaved/) fail("the last load did not save the accounts")
	for (n = split(reference, selectors, /\(~rules\./); n > 1; n--) {
		text = substr(selectors[n], 1, index(selectors[n], ")") - 1)
		printed[substr(text, 1, index(text, " ") - 1)] = substr(text, index(text, " ") + 1)
	}
	for (user in actual)
		if (!(user in hash)) change(user, "ACL DELUSER " user)
	for (user in hash) {
		if (user in foreign) report = report "failed " user " account " user " exists and was not created by " mark "\n"
		else if (!has_valid_rules(user)) report = report "failed " user " the server rejected the permissions of " user ": " ENVIRON["cause"] "\n"
		else if (actual[user] != describe(user, printed)) change(user, set_user(user, describe(user, declared)))
	}
	for (user in foreign)
		if (!(user in hash) && has_lost_mark(user))
			report = report "failed " user " account " user " may still be open: it has lost its mark; delete or disable it\n"
	printf "%s", report
}
