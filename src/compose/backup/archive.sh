# shellcheck shell=sh disable=SC1090,SC2015,SC2030,SC2031,SC2034,SC2154
# Saves $service as the archive that `grid backup` would write, with the scripts of that command.
#
# Its file source.SERVICE sets the variables of those scripts, and:
#   $header_fields      the fields of backup.json that do not change
#   $sources            a line "FIELDS ITEM" for each database or path: its entry in backup.json, and its item
#   $password_file      the file in the release whose first line is the password of the server's admin
#   $queue_mark         for Redis, the mark of this provider
#   $reviews_databases  whether a database that no mesh knows is a gap, unless it is in $known_databases
changing_file="a file kept changing while it was read"

# Runs the action $2 of the script $1 on the item $3.
act() (
	password=""
	[ -z "$password_file" ] || IFS= read -r password <"$root/current/$password_file"
	# A here-document may put the password on the disk.
	say "$password" 2>/dev/null | sh "$own/$1" "$root" "$service" "$2" "${3-}"
)
load_source() {
	header_fields="" sources="" password_file="" queue_mark="" reviews_databases="" known_databases="" script=files
	[ ! -f "$own/server.$service" ] || script=server.$service
	. "$own/source.$service"
}

# A file that keeps changing leaves the rest of its dump sound. Any other problem spoils the dump.
count_problems() { grep -a '^grid-problem: ' "$work/messages" | grep -acvF "$changing_file"; }
is_sound() { [ "$(count_problems)" = "$earlier_problems" ] && is_undisturbed; }
# Runs the function $1 for the $line of $sources, and records that line if it fails.
for_source() { ("$1") && is_sound || { say "$line" >"$work/failed" && return 1; }; }

print_entry() {
	item=${line#*"$tab"}
	found=$(act "$script" inspect "$item") || exit
	IFS=" " read -r _ _ number holder content <<-END
		$found
	END
	[ "$content" ] || fail "the inspection gave no answer"
	if [ "$script" = files ]; then
		[ "$number" != - ] || fail "the machine has no data of $service"
	elif [ "$queue_mark" ]; then
		[ "$holder" = "$queue_mark" ] || fail "$holder also uses its server"
		# A queue is often empty. Only the loss of its number shows the loss of its keys.
		[ "$number" = - ] || content=1
	else
		[ "$holder" != - ] || fail "the database ${item%%,*} does not exist"
	fi
	description=$(act "$script" describe "$item") || exit
	case $description in "" | *[!A-Za-z0-9_\ ]*) fail "the description of the data is invalid" ;; esac
	if [ "$content" = 1 ]; then is_empty=false; else is_empty=true; fi
	printf '{%s,"description":"%s","is_empty":%s}' "${line%%"$tab"*}" "$description" $is_empty
}
print_header() {
	read_boot_id
	printf '{%s,"time":"%s","proof":"%s","host":{"token":"%s","boot":"%s","secrets":%s,"omitted":[%s]},"entries":[' \
		"$header_fields" "$(date -u -d "@$began" +%FT%TZ)" "$(cat "$own/proof.$service")" \
		"$(cat "$root/token")" "$boot_id" "$(cat "$own/secrets")" "$omitted"
	separator=""
	for line in $sources; do
		printf %s "$separator" && for_source print_entry || return
		separator=,
	done
	printf ']}'
}

# Prints the header of a tar member with the name $1, the size $2 and the checksum $3.
print_member_header() { printf '%-100s%-24s%011o%13s%06o%2s%-356s' "$1" 0000600 "$2" "" "$3" "" 0 | tr ' ' '\0'; }
# Prints the file $1 as the member $2.
write_member() {
	size=$(stat -c %s "$1") && checksum=$(print_member_header "$2" "$size" 0 | sum -s) || return
	# The field of the checksum counts as eight spaces, and not as its six zeros.
	print_member_header "$2" "$size" $((${checksum%% *} + 8 * 32 - 6 * 48)) && cat "$1" || return
	[ $((size % 512)) = 0 ] || head -c $((512 - size % 512)) /dev/zero
}
write_part() { write_member "$1" "$index/$(printf %08d $(($2 - 1)))"; }
write_entry() {
	{ act "$script" dump "${line#*"$tab"}" && true >"$work/dumped"; } | in_parts 8 write_part 1 &&
		rm "$work/dumped" 2>/dev/null
}
write_archive() {
	write_member "$work/header" backup.json || return
	index=0
	for line in $sources; do
		for_source write_entry || return
		index=$((index + 1))
	done
	true >"$work/empty" && write_member "$work/empty" end && head -c 1024 /dev/zero
}
upload_archive() {
	rm -f "$work/failed" "$work/dumped" "$work/written" "$work/encrypted" "$work/parts"
	earlier_problems=$(count_problems) began=$(date +%s)
	print_header >"$work/header" || return
	upload_output write_archive is_sound && return
	# An upload that fails also ends the dump.
	[ -f "$work/encrypted" ] || rm -f "$work/failed"
	return 1
}
# A database or path that cannot be saved fails the backup, but the others are uploaded. Its standard error must be
# $work/messages.
save() {
	load_source
	omitted=""
	while [ "$sources" ] && ! upload_archive; do
		is_undisturbed && line=$(cat "$work/failed" 2>/dev/null) || return
		omitted="${omitted:+$omitted,}{${line%%"$tab"*},\"description\":\"\",\"is_empty\":true}"
		sources=$(say "$sources" | grep -avxFf "$work/failed")
	done
	[ -z "$omitted" ]
}

# Reports the data of $service that no archive has.
review() {
	load_source
	act review review-files
	[ "$reviews_databases" ] || return 0
	act "$script" unmarked | sed -n 's/^unmarked //p' | while read -r database; do
		has_line "$known_databases" "$database" ||
			say "grid-problem: no service declares the database $database;$tab\`grid backup $service FILE\` prints the remedy"
	done >&2
}
