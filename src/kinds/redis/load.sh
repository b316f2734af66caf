
read_users() { users=$("$@" ACL LIST) || fail "failed to list the accounts" "$users"; }

# Sets $commands to the output of plan.awk for step $1, and takes its failures.
plan() {
	commands=$(printf '%s\n' "$rows" end "$users" | cause=$errors awk -v mark="$mark" -v step="$1" "$plan_awk") || fail "$commands"
	collect "$commands"
	commands=$(printf '%s\n' "$commands" | awk '$1 == "ACL"')
}

# Sets $errors. The client exits with 0 after an error in commands from standard input.
send_commands() {
	errors=
	[ "$commands" ] || return 0
	replies=$(printf '%s\n' "$commands" | "$@" 2>&1) || fail "$replies"
	[ "$replies" ] || fail "the client ran no commands; \`client\` must forward standard input"
	errors=$(printf '%s\n' "$replies" | awk '!/^(OK|[0-9]*)$/ && !seen[$0]++ { sub(/ .\(resetchannels .*\).:/, ":"); printf "%s%s", n++ ? "; " : "", $0 }')
}

require_commands() {
	send_commands "$@"
	[ -z "$errors" ] || fail "failed to change the accounts: $errors"
}

field() { printf '%s\n' "$info" | tr -d '\r' | awk -v name="$1:" 'index($0, name) == 1 { print substr($0, length(name) + 1) }'; }

# Whether grid delivers the file $1. Each line of $delivered is a path, or a file name of this service.
is_delivered() {
	case $1 in */current/services/* | */releases/*/services/*) return 0 ;; esac
	printf '%s\n' "$delivered" | grep -Fx -e "$1" -e "${1##*/}" >/dev/null
}

# Whether directory $1 may have files that this user cannot see.
is_hidden() { if [ -e "${1:-/}" ]; then ! { [ -r "${1:-/}" ] && [ -x "${1:-/}" ]; }; else is_hidden "${1%/*}"; fi; }

# Prints a line for each reason not to rewrite configuration file $1, which is included at depth $2. A reason that is
# only a doubt starts with "?".
hazards() {
	if is_delivered "$1"; then
		echo "grid delivers $1"
	elif ! [ -f "$1" ] || ! [ -r "$1" ] || [ "$2" -gt 8 ]; then
		echo "?$1 cannot be read"
	elif [ "$2" = 0 ] && [ -L "$1" ]; then
		echo "$1 is a symbolic link"
	elif [ "$2" != 0 ] && grep -Ei '^[[:space:]]*(user|loadmodule)[[:space:]]' "$1" >/dev/null; then
		# The rewritten file would repeat the line, which stops the server from starting.
		echo "the included file $1 has a \`user\` or \`loadmodule\` line"
	else
		awk 'tolower($1) == "include" { sub(/^[ \t]*[^ \t]+[ \t]+["\047]?/, ""); sub(/["\047]?[ \t\r]*$/, ""); print }' "$1" |
			while IFS= read -r pattern; do
				case $pattern in /*) ;; *) pattern=/proc/$pid/cwd/$pattern ;; esac
				IFS=
				for file in $pattern; do
					case $file in *[*?[]*) [ -e "$file" ] || is_hidden "${file%/*}" || continue ;; esac
					hazards "$file" $(($2 + 1))
				done
			done
	fi
}

# Sets $hazard to the reason not to run CONFIG REWRITE, if there is one.
inspect_configuration() {
	config=$(field config_file) pid=$(field process_id) hazard=
	[ "$config" ] || return 0
	case $(cat "/proc/$pid/comm" 2>/dev/null) in
	*redis* | *valkey*) hazard=$(hazards "$config" 0 | awk 'NR == 1 || !/^\?/ { first = $0 } END { print first }') ;;
	*) if is_delivered "$config"; then hazard="grid delivers $config"; else hazard="?$config cannot be read from here"; fi ;;
	esac
	# Earlier loads have rewritten the file already, and a doubt must not stop a running provider.
	case $is_first$hazard in "?"*)
		note "saved the accounts with CONFIG REWRITE, although ${hazard#?}; give the server an aclfile"
		hazard=
		;;
	esac
}

# Sets $reply if it fails.
save() {
	[ "$persist" ] || return 0
	reply=$("$@" ACL SAVE 2>&1) && return
	case $reply in *"not configured to use an ACL file"*) ;; *) return 1 ;; esac
	[ "${hazard+inspected}" ] || inspect_configuration
	[ -z "$hazard" ] || { reply="CONFIG REWRITE is unsafe, because ${hazard#\?}" && return 1; }
	reply=$("$@" CONFIG REWRITE 2>&1)
}

unsaved() {
	echo "the accounts would not survive a restart, because they were not saved: $reply;" \
		"give the server a writable aclfile, or set \`persist = false\` in \`provides\`"
}

# Without a save, the accounts that an earlier load saved return at a restart.
report_saved_accounts() {
	acl_file=$("$@" CONFIG GET aclfile 2>/dev/null | awk 'NR == 2')
	case $acl_file in '' | /*) ;; *) acl_file=/proc/$(field process_id)/cwd/$acl_file ;; esac
	saved_in=${acl_file:-$(field config_file)}
	[ -f "$saved_in" ] && [ -r "$saved_in" ] || return 0
	collect "$(printf '%s\n' "$rows" | file=$saved_in awk -v mark="$mark" -v persist="$persist" '
		{ listed[$1] = 1 }
		END {
			file = ENVIRON["file"]
			while ((getline <file) > 0) {
				if ($1 != "user" || $3 != "on" || !index($0, "(~" mark " ")) continue
				if ($2 in listed) open = open ", " $2
				else closed = closed ", " $2
			}
			advice = "; delete the `user` lines with " mark " from " file
			if (closed != "") print "failed - a restart would reopen the closed accounts " substr(closed, 3, 400) advice
			else if (open != "" && !persist) print "note a restart would restore the saved permissions of " substr(open, 3, 400) advice
		}')"
}

info=$("$@" INFO 2>&1) || fail "$info"
case $info in
# After a failed login, the client continues as the default user.
*"AUTH failed"*) fail "$(printf '%s\n' "$info" | grep 'AUTH failed')" ;;
*redis_version:[1-6].*) fail "the server is older than Redis 7, which introduced ACL selectors" ;;
*role:slave*) [ "$replicas" ] || fail "the server is a read-only replica; set \`replicas = true\` in \`provides\` to load accounts into it" ;;
esac
if [ "$is_first_load" ]; then
	read_users "$@"
	others=$(printf '%s\n' "$rows" end "$users" | awk -v mark="$mark" -v step=others "$plan_awk") || fail "$others"
	refuse_other_store "$others"
fi

