# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Classifies the files that the container of `select_container` has written. Paths are relative to its root directory.

# Chromium creates SQLite databases in .pki/.
container_caches=".npm/$nl.pki/$nl/*/tmp/cache/$nl/*/.next/cache/"
# At each start, podman adds the entries for a numeric user and group that the image lacks.
container_caches="$container_caches$nl/etc/passwd$nl/etc/group"

# Runs a function with the settings that the library's functions on lists need.
with_lines() (
	IFS=$nl
	set -f
	"$@"
)
# Prints the first $1 lines of the input as a phrase.
print_first() {
	awk -v limit="$1" 'NR <= limit { printf "%s%s", (NR > 1 ? ", " : ""), $0 }
		END { if (NR > limit) printf " and %d more", NR - limit }'
}

# Sets $added to the absolute paths that the image lacks, $written to the files outside volumes and caches, and
# $databases to the SQLite databases among them.
find_written_files() {
	local layer
	layer=$($engine diff "$container") || return
	added=$(printf '%s\n' "$layer" | sed -n 's/^A //p')
	changes=$(printf '%s\n' "$layer" | sed -n 's/^[AC] //p')
	written=$(list_other_files | LC_ALL=C sort -u | with_lines drop_caches) databases=""
	[ "$written" ] || return 0
	# A container has its directory from just before its start. `chown` marks a file as changed, but keeps its time.
	written=$(print_difference "$written" "$(printf '%s\n' "$layer" | sed -n 's,^C /,,p' | select_older)")
	databases=$(with_lines print_databases)
}
drop_caches() {
	local path parent=/ is_cached=""
	while IFS= read -r path; do
		if [ "${path%"${path##*/}"}" != "$parent" ]; then
			parent=${path%"${path##*/}"} is_cached=""
			! is_within_cache "$parent" || is_cached=1
		fi
		[ "$is_cached" ] || is_cache "$path" || say "$path"
	done
}
select_older() {
	local path
	while IFS= read -r path; do [ ! "$copies/$container" -nt "$files/$path" ] || say "$path"; done
}
# Committed rows may be in the write-ahead log alone. A reader leaves that log empty.
print_databases() {
	local directory="$files" candidates path
	candidates=$(for path in $written; do [ ! -s "$files/$path" ] || say "${path%-wal}"; done | LC_ALL=C sort -u)
	for path in $(in_chunks print_paged_files "$candidates"); do
		! is_sqlite "$files/$path" || is_cache "$path" || say "$path"
	done
} 2>/dev/null
print_with_journals() {
	local suffix
	for suffix in "" -wal -journal; do ! is_file "$files/$1$suffix" || say "$1$suffix"; done
}
print_database_files() { for_each print_with_journals "$databases"; }
name_databases() { say "$databases" | sed 's,^,/,' | print_first 3; }

# Whether a volume at the absolute directory $1 would hide a file of the image that may be code.
has_code() {
	local found data='keep|gitkeep|gitignore|md|txt|csv|log|png|jpe?g|(db|sqlite3?)(-wal|-shm)?'
	[ "$1" != / ] || return 0
	found=$(cd "$files" && find ".$1" -xdev -type f -size +0 2>/dev/null | cut -c2- | grep -Eiv "[.]($data)\$")
	[ "$(print_difference "$found" "$added$nl$mount_points$nl$(say "$databases" | sed 's,^,/,')")" ]
}

# Prints the written files that are no part of a database.
print_plain_files() {
	print_difference "$written" "$databases$nl$(print_database_files)$nl$(say "$databases" | sed 's/$/-shm/')"
}
# Prints "DIRECTORY<tab>FILE" for each directory with such files, and one of them. A directory that the container
# created stands for those inside it. Reading a database leaves journals too.
list_written_directories() {
	[ "$written" ] || return 0
	{
		say "$added" | sed 's/^/A/'
		print_plain_files | while IFS= read -r path; do is_journal "$files/$path" || say "F/$path"; done
	} | awk '
		function parent(path) { sub("/[^/]*$", "", path); return path }
		!/^F/ { known[$0]; next }
		{
			directory = parent(substr($0, 2))
			while (parent(directory) != "" && ("A" parent(directory)) in known) directory = parent(directory)
			if (!seen[directory]++) print directory "/\t" substr($0, 3)
		}'
}
