# A change of `count` or `stopped` adds or removes units, and leaves the inputs of `apply` as they are.
# The step "scale" then starts and stops only those units.

unhealthy_services=""

# Sets $units to those that $svc has in release $1 and lacks in release $2. Fails if there is none.
list_own_units() {
	local path
	units=""
	list_directory "$releases/$1/installs/$svc$unit_directory"
	for path in $entries; do
		case ${path##*/} in *.d) continue ;; grid.*) ;; *) continue ;; esac
		[ -f "$releases/$2/installs/$svc$unit_directory/${path##*/}" ] || units=$units${path##*/}$nl
	done
	[ "$units" ]
}
is_scaled() {
	local units
	has "$changes" check && ! has "$changes" apply && { list_own_units "$old" "$new" || list_own_units "$new" "$old"; }
}
add_scale_step() {
	! has "$steps" apply && is_scaled || return 0
	has "$steps" check || steps="check $steps"
	# A server may lose its accounts when it stops.
	has "$steps" load || steps="$steps load"
	steps="scale $steps"
}
adds_units() {
	local units
	[ -z "$rolling_back" ] && list_own_units "$new" "$old"
}
# A stop must not wait for a volume.
require_volumes_to_scale() { ! is_scaled || ! adds_units || verify_volumes; }
# Precedes the first stop, after which the former check would miss a unit.
test_before_scaling() {
	[ -z "$recovering" ] && is_scaled && ! is_paused && fails_former_check || return 0
	unhealthy_services="$unhealthy_services $svc"
}

# Runs the command $3... for the containers that release $1 has and release $2 lacks.
on_dropped_containers() {
	local units GRID_UNITS
	list_own_units "$1" "$2" || return 0
	GRID_UNITS=$(printf "%s " $units)
	export GRID_UNITS
	shift 2
	"$@"
}
scale_service() {
	local other="$old" units GRID_LISTED_UNITS earlier has_stamps="" status=0
	[ "$1" = "$new" ] || other=$new
	allow_for_stop "$other"
	on_dropped_containers "$other" "$1" set_aside_container_data "$other" "$1" || return 1
	expect_output "$1"
	[ -z "$recovering" ] && adds_units && ! has_image "$1" "$1" && locate_directory "$releases/$1" &&
		earlier=$(print_application_stamps) && has_stamps=1
	mark_start apply
	select_workdir "$1" active
	list_own_units "$1" -
	export GRID_LISTED_UNITS="$units"
	# In a rollback, the script of $old may be that of an earlier release of grid, which would stop every unit.
	run_step apply "$releases/$new/commands/$svc/stop" $((svc_apply_timeout + stop_time)) "$workdir" || status=1
	[ -z "$has_stamps" ] || ! locate_directory "$releases/$1" || record_added_output "$earlier"
	[ $status = 0 ] || return 1
	[ -z "$rolling_back" ] || return 0
	report "scaled $svc"
	note_units started "$new" "$old" && note_units stopped "$old" "$new"
}
# Adds the files of the starting units to the output of the first start. The other processes keep working meanwhile, so
# this leaves out uploads, and the files that the application had written before, which have the stamps $1.
record_added_output() (
	cd "$directory" || exit 0
	stamps=$(print_other_stamps "$(print_application_stamps)" "$1$nl$(print_output_paths | sed 's/^/- - - /')")
	paths=$(for path in $(say "$stamps" | cut -d " " -f 4-); do is_from_visitor "${path#./}" || say "$path"; done)
	umask 077
	in_chunks print_present_sums "$(in_chunks print_started_files "$paths")" >>"$record.output"
) 2>/dev/null
print_started_files() { find "$@" -prune -newer "$root/run/started.apply.$svc" || :; }
note_units() {
	local units unit names=""
	list_own_units "$2" "$3" || return 0
	for unit in $units; do
		unit=${unit#grid.*.}
		case $unit in *.socket) ;; *) names="$names, ${unit%.*}" ;; esac
	done
	note "$1${names#,}"
}

# systemd forgets the limits of a unit with its file, and a rollback removes the files before it stops the processes.
keep_added_units() {
	local units unit
	[ "$changes" ] && ! has "$changes" new && [ -d /run/systemd/system ] && list_own_units "$new" "$old" || return 0
	for unit in $units; do
		case $unit in *.service) ! systemctl is-active --quiet "$unit" || cp "$unit_directory/$unit" /run/systemd/system/ || : ;; esac
	done
}
