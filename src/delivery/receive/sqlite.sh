# An SQLite database that the running version has written stays in use, unless `caches` names it or a rollback replaces
# it. unsaved_files.sh protects it from a new directory, and a repair leaves it alone.

# Whether the relative path $1 in the selected directory is a database with contents that the sums file $2 lacks.
# Committed rows may be in the write-ahead log alone. A reader leaves that log empty.
is_written_database() {
	is_sqlite "$directory/$1" && ! is_within_cache "$1" || return 1
	[ -s "$directory/$1-wal" ] || [ "$(print_modified "${directory%/services/*}" "$2" "services/$svc/$1")" ]
}
# Whether the drifted path $3 of release directory $1 is a database of the running version. $2 has the declarations.
is_live_database() {
	case ${3#services/"$svc"/} in bindings/*/* | "$svc.env") return 1 ;; esac
	is_live "$1/services/$svc" || return 1
	! is_carried "$1/services/$svc" "${3#services/"$svc"/}" || return 0
	is_sqlite "$1/$3" || return 1
	(locate_directory "$1" && read_caches "$2" && is_written_database "${3#services/"$svc"/}" "$2/sums")
}

# Prints the databases among the written files $1 of the selected directory.
print_written_databases() {
	local candidates path
	candidates=$(for path in $1; do
		# A held web process had started before the deployment ended, so its later rows come from requests.
		is_from_start "$path" && [ ! -s "$record.started" ] || say "${path%-wal}"
	done | LC_ALL=C sort -u)
	for path in $(in_chunks print_paged_files "$candidates"); do
		! is_written_database "$path" "$releases/$old/sums" || say "$path"
	done
}
