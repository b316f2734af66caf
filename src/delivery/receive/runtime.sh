# Provides the interpreters of a service's `runtime`. compose/application/runtime has the script that installs them.

runtimes=$root/runtimes

# Prints "INTERPRETER RELEASE DIRECTORY" for each runtime of $svc in release directory $1. Fails if one is unusable.
print_runtimes() {
	GRID_READ_ONLY=1 GRID_RELEASE=$1/services/$svc timeout -k 5 30 sh "$1/commands/$svc/runtime" </dev/null 5>&- 6>&-
}
provide_runtime() {
	local script="$releases/$new/commands/$svc/runtime" found line names="" was_usable=1
	[ -f "$script" ] && locate_directory "$releases/$new" || return 0
	announce verify - 35
	found=$(print_runtimes "$releases/$new") || {
		run_slow_step runtime "$script" "$directory" || return 1
		found=$(print_runtimes "$releases/$new") || fail runtime "$svc" "the installed runtime does not run" || return
		was_usable=""
	}
	for line in $found; do names="$names ${line##* }"; done
	read_line "$record.runtime"
	if is_live "$directory" && { [ -z "$was_usable" ] || [ "$first_line" != "$names" ]; }; then
		report_repair "$svc: its runtime was missing or unusable"
		drifted_services="$drifted_services $svc"
	fi
	[ "$first_line" != "$names" ] || return 0
	# An earlier build refers to another interpreter.
	{ true >"$record.built" && say "$names" >"$record.runtime"; } 2>&6 || read_error ||
		write_failed "the record of the runtime"
}
# Prints a word without hyphens that names the runtimes of the selected directory, if it has any.
print_runtime_tag() { [ ! -s "$record.runtime" ] || tr -d "\n-" <"$record.runtime" | tr " " _; }

# Discards the runtimes that no remaining directory uses.
prune_runtimes() {
	local release path used=pins
	[ -d "$runtimes" ] || return 0
	list_directory "$releases"
	for release in $entries; do
		list_directory "$release/services"
		for path in $entries; do
			read_line "$release/.service.${path##*/}.runtime"
			! is_directory "$path" || used=$used$first_line
		done
	done
	list_directory "$runtimes"
	# The rename keeps an interrupted deletion from leaving a runtime that looks complete.
	for path in $entries; do
		! has "$used" "${path##*/}" || continue
		mv -T "$path" "$scratch/runtime.${path##*/}" && discard "$scratch/runtime.${path##*/}"
	done
}

describe_runtimes() {
	local path svc line
	[ -d "$runtimes" ] || return 0
	list_directory "$releases/$current/commands"
	for path in $entries; do
		svc=${path##*/}
		[ -f "$path/runtime" ] || continue
		announce verify - 35
		for line in $(print_runtimes "$releases/$current"); do send_detail "runtime $svc $line$nl"; done
	done
}
