# shellcheck shell=sh disable=SC2154,SC2034,SC2030,SC2031,SC2089,SC2090
# Loads a dump into the database $scratch. Nothing there can write to another database: the rows are loaded before any
# trigger exists, and events are disabled.
reserve_mebibytes=64

# Sets $free_space to a command that prints the free KiB of the server's disks, if this machine can see them.
find_disks() {
	free_space=""
	places=$(sql "SELECT @@datadir FROM DUAL WHERE @@hostname = '$(uname -n)'; SELECT @@log_bin_basename") || return
	{ read -r data_directory && read -r log_name; } <<-END || return 0
		$places
	END
	[ -d "$data_directory" ] || return 0
	[ -d "${log_name%/*}" ] || log_name=$data_directory/
	free_space="df -Pk $(quote "$data_directory" "${log_name%/*}") | awk 'NR > 1 { print \$4 }' | sort -n | sed 1q"
}
size_of() { echo "(SELECT IFNULL(SUM(DATA_LENGTH + INDEX_LENGTH), 0) FROM $(tables_of "$1"))"; }
# Whether a second copy of the live tables would fill the disk, and dropping them would help.
lacks_room() {
	find_disks && free=$(eval "$free_space") && [ "$free" ] || return
	# InnoDB's sizes lag behind a load. If they cannot be refreshed, they are still the best estimate.
	generate "SELECT CONCAT('ANALYZE LOCAL TABLE \`$db\`.', $(identifier TABLE_NAME), ';') FROM $(tables_of "$db")
AND ENGINE = 'InnoDB'" >/dev/null 2>&1
	[ "$(sql "SELECT size * (1 + @@log_bin) > spare AND spare + size > size * (1 + @@log_bin) / 2
FROM (SELECT $(size_of "$db") / 1024 AS size, $free - $reserve_mebibytes * 1024 AS spare) room")" = 1 ]
}

loader() { echo "grid.load.$(printf %s "$db" | cksum | cut -d' ' -f1)"; }

# Loads the tables and rows on standard input, and prints the objects.
load_tables() (
	# A dump of another database may name that database, so its session can reach only the scratch one.
	if [ -z "$is_same" ]; then
		create_user "$(loader)" "$scratch" && log_in_as "$(loader)" || exit
		relax_session
	fi
	export free_space
	exec 3>&1
	{
		printf '%s\n' "$preamble$relaxed"
		transform "$objects_awk$split_awk" -v target="$scratch" -v reserve=$reserve_mebibytes -v is_rehearsal="$1"
	} | connect --unbuffered --database="$scratch" 2>&1 | labeled_errors >&2
)

# Reads a description and a dump, and sets $collation and $objects. $1 is set if the copy will not become live.
fill_scratch() {
	read -r charset collation
	sql "CREATE DATABASE \`$scratch\` CHARACTER SET $charset COLLATE $collation" && find_disks || return
	# An undo may use up the reserve.
	[ "$copy" != old ] || free_space=""
	# A row from mysqldump is one statement, and the source may have had a higher limit.
	override_global max_allowed_packet 1073741824
	objects=$(load_tables "${1-}") && reset_globals
}

# Creates $objects in the database $1 with the definer $2 and the event status $3, and prints the errors.
# $4 has further input for bind.awk.
create_objects() {
	[ "$objects" ] || return 0
	statements=$(printf '%s\n' "${4-}" "$objects" |
		transform "$objects_awk$bind_awk" -v target="$1" -v definer="$2" -v event_status="$3") || return
	refused=$(attempt "$statements" "$1") || return
	# A function without DETERMINISTIC may predate binary logging. No session variable admits it.
	case $refused in *'ERROR 1418 '*)
		if override_global log_bin_trust_function_creators 1; then
			refused=$(attempt "$statements" "$1") && reset_globals || return
			refused=$(without_duplicates "$refused")
		fi
		;;
	esac
	printf '%s' "${refused:+$refused
}"
}
# Prints the errors $1, except those for an object that exists.
without_duplicates() { printf '%s' "$1" | LC_ALL=C sed -E '/ERROR (1050|1304|1359|1537) /d'; }
rehearse_objects() { create_objects "$scratch" CURRENT_USER DISABLE; }

# Drops the scratch databases of $db whose kind matches $1. The statements of a killed script may still be running.
remove_scratch() {
	leftovers=$(side_copies "$1") || return
	for leftover in $leftovers; do
		end_sessions "DB = '$leftover'" && sql "DROP DATABASE IF EXISTS \`$leftover\`" || return
		end_sessions "DB = '$leftover'" || return
	done
	[ -z "$leftovers" ] || sql "DROP USER IF EXISTS '$(loader)'@'%'" || return
	reset_globals
}
side_copies() {
	sql "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE $(is_named "LEFT(SCHEMA_NAME, ${#stem})" "$stem")
AND SUBSTRING(SCHEMA_NAME, ${#stem} + 1) REGEXP '^[.]($1)-[0-9-]+\$' ORDER BY 1"
}

on_rehearse() {
	scratch=$stem.try-$tag
	# Replicas need no rehearsal, but the confined account cannot turn its logging off.
	relax_session ${is_same:+"sql_log_bin=0"}
	remove_scratch try || return
	failures=$(fill_scratch 1 && rehearse_objects)
	outcome=$?
	remove_scratch try && [ $outcome = 0 ] || return
	[ -z "$failures" ] || fail "$failures"
	echo rehearsed
}

# A definition may name a table or a function of another database, which arrives only with the move.
on_preflight() {
	if ! output=$(on_rehearse 2>&1); then
		[ "$output" ] || return 1
		if printf '%s\n' "$output" | grep -Ev '^grid-note: |ERROR (1049|1146|1305|1356) ' >&2; then return 1; fi
	fi
	echo rehearsed
}
