# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# The one rule for pushes, moves, backups and commands: which files would a service lose with its directory?
#
# Needs: COMMAND_FILES, SERVICE_DIRECTORY, SQLITE, WRITTEN_FILES and all that it needs; $request_templates if known
# Provides: find_unsaved, print_unsaved, select_running_directory, print_stray_data, is_written_database,
#   is_rewritable_data, is_from_visitor, is_placeholder, is_template, has_image

# Whether $svc has an image in release $1 or $2.
has_image() { [ -f "$releases/$1/services/$svc/.container" ] || [ -f "$releases/$2/services/$svc/.container" ]; }
# Whether the relative path $1 of $svc is rendered from a template, and so cannot be in `persist`.
is_template() { has_line "${request_templates-}" "services/$svc/$1"; }
# Whether the file $1 may exist only so that its directory does.
is_placeholder() {
	case /$1 in */.git* | */.keep | */.htaccess | */README* | */delete.me | */empty) ;; *) return 1 ;; esac
}
# Whether the file $1 counts even if it appeared during a start. Packages and bundles have such directories too.
is_from_visitor() {
	case /$1 in */node_modules/* | */site-packages/* | */vendor/* | */static/*) return 1 ;; esac
	case /$1 in */.next/* | */.output/* | */dist/* | */build/* | */out/*) return 1 ;; esac
	is_upload "$1" && ! is_placeholder "$1"
}
is_incidental() {
	case $1 in *-wal | *-shm | *-journal) [ ! -f "$directory/${1%-*}" ] || return 0 ;; esac
	is_disposable "$1"
}
# Whether a change to the delivered file $1 is the application's data, and no drift.
is_rewritable_data() {
	case $1 in bindings/* | grants.*) return 1 ;; esac
	is_data_file "$1" && ! is_template "$1" && ! is_disposable "$1"
}

# Whether the relative path $1 in the selected directory is a database with contents that the sums file $2 lacks.
# Committed rows may be in the write-ahead log alone. A reader leaves that log empty.
is_written_database() {
	is_sqlite "$directory/$1" && ! is_within_cache "$1" || return 1
	[ -s "$directory/$1-wal" ] || [ "$(print_modified "${directory%/services/*}" "$2" "services/$svc/$1")" ]
}
# Prints the databases among the written files $1 of the selected directory.
print_written_databases() {
	local candidates path
	candidates=$(for path in $1; do
		# Since Python 3.13, Celery keeps the times of its last runs in a database.
		case ${path##*/} in celerybeat-schedule*) continue ;; esac
		# A held web process had started before the deployment ended, so its later rows come from requests.
		is_from_start "$path" && [ ! -s "$record.started" ] || say "${path%-wal}"
	done | LC_ALL=C sort -u)
	for path in $(in_chunks print_paged_files "$candidates"); do
		! is_written_database "$path" "$releases/$old/sums" || say "$path"
	done
}

# Prints those of the written files $1 that are not delivered, or are delivered data that has changed.
print_changed_files() {
	local path data changed
	data=$(for path in $1; do ! is_rewritable_data "$path" || say "services/$svc/$path"; done)
	changed=$(
		print_difference "$(for path in $1; do say "services/$svc/${path#./}"; done)" \
			"$(cut -b69- "$releases/$old/sums" "$releases/$new/sums")"
		[ -z "$data" ] || print_modified "${directory%/services/*}" "$releases/$old/sums" \
			"$({ say "$data" && cut -b69- "$releases/$old/sums"; } | select_lines -d)"
	)
	for path in $changed; do
		path=${path#services/"$svc"/}
		# A directory stands for a name that a line cannot hold.
		[ ! -d "$directory/$path" ] || path=${path%/}/
		is_incidental "$path" || say "$path"
	done
}
print_moved_in() { (cd "$directory" && find "$@" -prune -cnewer "$record.started") | cut -b3-; }
# Prints those of the files $1 that the first start has written. A file that was moved here later keeps its old time.
print_start_files() {
	local path early
	early=$(for path in $1; do [ ! -f "$directory/$path" ] || ! is_from_start "$path" || say "$path"; done)
	print_difference "$early" "$(in_chunks print_moved_in "$(for path in $early; do
		[ ! "$record.time" -nt "$directory/$path" ] || say "./$path"
	done)")"
}
# Prints those of the written files $1 in the selected directory that only the application can have made.
print_application_files() {
	local path changed
	# Without this record, the output of the build looks the same.
	[ -f "$record.time" ] && ! has_image "$old" "$new" || return 0
	changed=$(print_changed_files "$1")
	[ "$changed" ] || return 0
	print_difference "$changed" "$(for path in $(print_start_files "$changed"; print_command_files); do
		is_from_visitor "$path" || say "$path"
	done)"
}
# Prints the paths of the selected directory that lead to files in data/, although the release directories "$@" do not
# persist them. The link stays after the push that added an entry has failed.
# Carried files have such links too.
print_stray_data() {
	local entry path kept persistent
	list_directory "$root/data/$svc"
	[ "$entries" ] || return 0
	persistent=""
	for kept; do
		[ ! -f "$kept/commands/$svc/persist" ] || while IFS=$tab read -r _ _ path; do
			persistent=$persistent$path$nl
		done <"$kept/commands/$svc/persist"
	done
	for entry in $entries; do
		case $nl$persistent$nl in *"$nl${entry##*/}$nl"*) continue ;; esac
		path=${entry##*/}
		while [ "${path#*%2F}" != "$path" ]; do path=${path%%"%2F"*}/${path#*%2F}; done
		case $path in *%*) path=$(say "$path" | sed 's,%25,%,g') ;; esac
		for kept in $persistent; do
			case $path/ in "$kept"/*) continue 2 ;; esac
			case $kept in "$path"/*) continue 2 ;; esac
		done
		[ "$directory/$path" -ef "$entry" ] || continue
		[ -f "$entry" ] || [ "$(find -H "$entry" -type f | head -n 1)" ] || continue
		if [ -d "$entry" ]; then say "$path/"; else say "$path"; fi
	done
}
# The listing omits persistent paths, unless the application has just replaced the link of one.
print_outside_persist() {
	local path persistent
	persistent=$(each_persistent "$releases/$new" print_persistent)
	for path in $1; do
		is_within "$persistent" "${path#./}" || is_within "$persistent" "${path%-wal}" || say "$path"
	done
}
# Sets $databases, $files and $strays, the paths that lead into data/.
find_unsaved() {
	local listing written="" path caches
	databases="" files="" strays=""
	read_caches "$releases/$new" "$releases/$old"
	if [ -d "$root/data/$svc" ] && ! has_image "$old" "$new"; then
		for path in $(print_stray_data "$releases/$old" "$releases/$new"); do
			is_within_cache "$path" || strays=$strays$path$nl
		done
	fi
	! is_untouched || return 0
	listing=$(print_listing /dev/null)
	! has_line "$listing" "*" || written=$(print_outside_persist "$(print_later_files "$listing")")
	[ -z "$written" ] || databases=$(print_written_databases "$written") files=$(print_application_files "$written")
}
# Prints the results of find_unsaved, with the databases first.
print_unsaved() { [ -z "$databases" ] || say "$databases"; print_difference "$files$nl$strays" "$databases"; }

# Outside the receiver, selects the directory of $svc and the current release. Runs in a subshell.
select_running_directory() {
	IFS=$nl releases=$root/releases request_indexed=1
	set -f
	old=$(readlink "$root/current") && old=${old##*/} && new=$old && locate_directory "$releases/$old" &&
		[ -f "$record.time" ] && ! has_image "$old" "$new"
}
