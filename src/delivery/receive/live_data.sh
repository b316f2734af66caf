# A delivered file that the running version has filled with its data stays in use, unless `caches` names it.
# unsaved_files.sh protects it from a new directory, and a repair leaves it alone.

# Whether the drifted path $3 of release directory $1 is such a file. $2 has the declarations.
is_live_data() {
	local relative="${3#services/"$svc"/}" caches
	case $relative in bindings/*/* | "$svc.env") return 1 ;; esac
	is_live "$1/services/$svc" || return 1
	! is_carried "$1/services/$svc" "$relative" || return 0
	read_caches "$2"
	if is_sqlite "$1/$3"; then
		(locate_directory "$1" && is_written_database "$relative" "$2/sums")
	else
		is_rewritable_data "$relative" && ! is_within_cache "$relative" && [ "$(print_modified "$1" "$2/sums" "$3")" ]
	fi
}
