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
		! has "${request_accepted-}" "$svc" && is_rewritable_data "$relative" && ! is_within_cache "$relative" &&
			[ "$(print_modified "$1" "$2/sums" "$3")" ] && ! (locate_directory "$1" && is_start_output "$relative")
	fi
}
# Such a file may have a secret that `apply` has filled in, and must start from the delivered text after a rotation.
is_start_output() { ! is_from_visitor "$1" && has_line "$(print_start_files "$1"; print_command_files)" "$1"; }
