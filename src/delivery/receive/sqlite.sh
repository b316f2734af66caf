# An SQLite database that the running version has written stays in use, unless `caches` names it or a rollback replaces
# it. A version that needs a new directory is refused until `persist` has the database, and a repair leaves it alone.

# Whether the relative path $1 in the selected directory is a database with contents that the sums file $2 lacks.
# Committed rows may be in the write-ahead log alone. A reader leaves that log empty.
is_written_database() {
	is_sqlite "$directory/$1" && ! is_within_cache "$1" || return 1
	[ -s "$directory/$1-wal" ] || [ "$(print_modified "${directory%/services/*}" "$2" "services/$svc/$1")" ]
}
# Whether the drifted path $3 of release directory $1 is a database of the running version. $2 has the declarations.
is_live_database() {
	case ${3#services/"$svc"/} in bindings/*/* | "$svc.env") return 1 ;; esac
	is_live "$1/services/$svc" && is_sqlite "$1/$3" || return 1
	(locate_directory "$1" && read_caches "$2" && is_written_database "${3#services/"$svc"/}" "$2/sums")
}

# Sets $databases to those that were written in the selected directory. The listing omits persistent paths.
find_written_databases() {
	local listing written candidates path caches
	databases=""
	! is_untouched || return 0
	listing=$(print_listing /dev/null)
	has_line "$listing" "*" || return 0
	written=$(print_later_files "$listing")
	[ "$written" ] || return 0
	candidates=$(for path in $written; do
		# A held web process had started before the deployment ended, so its later rows come from requests.
		is_from_start "$path" && [ ! -s "$record.started" ] || say "${path%-wal}"
	done | LC_ALL=C sort -u)
	read_caches "$releases/$new" "$releases/$old"
	for path in $(in_chunks print_paged_files "$candidates"); do
		! is_written_database "$path" "$releases/$old/sums" || databases=$databases$path$nl
	done
}

print_declared_path() { if [ "$kind" = directory ]; then say "$path/"; else say "$path"; fi; }
refuse_directory_loss() {
	local databases paths
	! has "$kept_services" "$svc" || is_prebuilt || return 0
	! has "$request_rolled_back" "$svc" && locate_directory "$releases/$old" || return 0
	announce verify - 300
	find_written_databases
	[ "$databases" ] || return 0
	paths=$(print_toml_items "$(each_persistent "$releases/$new" print_declared_path)$nl$databases")
	databases="the SQLite data that $svc has written in $(print_toml_items "$databases")"
	fail persist "$svc" "the new version would replace $databases; to keep it, set: persist = [$paths]" written-database
}
refuse_database_loss() { refuse_directory_loss && refuse_container_loss; }
# The running version may have written its first row during a build.
refuse_late_database_loss() { { [ -z "$is_slow" ] || refuse_directory_loss; } && refuse_late_container_loss; }
