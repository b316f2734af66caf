# Compares the grant list with the server. Input: rows of "USER HASH PATTERN RULE...", "end", and the ACL LIST reply.
#
# Each server version prints command rules in its own form. A disabled reference user, named after the mark, has one
# selector for each set of rules and so provides the form to compare with. It has the key "unsaved" during a load.
#
# The step "begin" prints the command that writes the reference user, "accounts" prints the commands for the accounts,
# and "check" fails on any difference.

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

# A user has a second row, which becomes a selector, while its options change.
function describe(user, rules,    row, text, part) {
	text = "on #" hash[user]
	for (row = 1; row <= rows[user]; row++) {
		part = "~" pattern[user, row] " &" pattern[user, row] " " rules[rule_set[user, row]]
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
		foreign[$2] = 1
		next
	}
	marked++
	if ($2 == mark) reference = text
	else actual[$2] = text
}

END {
	for (user in foreign)
		if (user in hash || (user == mark && sets + marked)) fail("account " user " exists and was not created by " mark)
	if (!sets && !marked) exit

	if (step == "begin") {
		text = ""
		for (set = 1; set <= sets; set++) text = text "(~rules " declared[set] ") "
		print set_user(mark, "off ~unsaved " text tag)
		exit
	}
	if (step == "check" && reference ~ /~unsaved/) fail("the last load did not save the accounts")
	split(reference, selectors, /\(~rules /)
	for (set = 1; set <= sets; set++) printed[set] = substr(selectors[set + 1], 1, index(selectors[set + 1], ")") - 1)
	for (user in actual)
		if (!(user in hash)) change(user, "ACL DELUSER " user)
	for (user in hash)
		if (actual[user] != describe(user, printed)) change(user, set_user(user, describe(user, declared)))
}
