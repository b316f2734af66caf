# The work on the units of `run` that spans two releases or several services.

unit_directory=/etc/systemd/system stopped_units="" stops_began="" has_reloaded="" services_with_new_units=""

# Sets $units to the service units that $svc has in release $1.
list_processes() {
	local path
	units=""
	[ -f "$releases/$1/commands/$svc/stop" ] || return 0
	list_directory "$releases/$1/installs/$svc$unit_directory"
	for path in $entries; do case ${path##*/} in grid.*.service) units=$units${path##*/}$nl ;; esac done
}
# Sets $stop_time to the time by which a step must be extended, if it stops the processes of release $1.
# With $2, the stop is only noted for `report_kills`.
allow_for_stop() {
	local units
	list_processes "$1"
	stop_time=0
	[ "$units" ] || return 0
	[ "${2-}" ] || read_stop_time $units
	announce stop "$svc" "$stop_time"
	stopped_units=$stopped_units$units stops_began=${stops_began:-$now}
}
is_stopping() {
	local units
	list_processes "$current"
	[ "$units" ] && [ "$(timeout 20 systemctl list-units --no-legend --state deactivating $units)" ]
}
report_kills() {
	local line name
	[ "$stopped_units" ] || return 0
	[ -z "$removed_services" ] || journalctl --sync
	for line in $(print_kills "$stops_began" $stopped_units); do
		# The units are named grid.MESH.SERVICE.PROCESS.service.
		name=${line#*.*.} && name=${name%%.*}
		announce stop "$name" 20
		say "out $name $line"
	done
}
# Precedes a stop of all processes of release $1.
warn_of_running_jobs() {
	local units unit
	list_processes "$1"
	for unit in $(print_running_jobs $units); do
		say "out $svc grid-note: warning(process): $unit was stopped before its end"
	done
}

# Sets $units to those that $svc loses, other than a web process. Fails if there is none.
find_dropped_units() {
	local all unit
	list_processes "$old"
	all=$units units=""
	for unit in $all; do
		[ -f "$releases/$new/installs/$svc$unit_directory/$unit" ] ||
			grep -qsE "export (GRID_)?PORT=" "$unit_directory/$unit" || units=$units$unit$nl
	done
	[ "$units" ]
}
# systemd forgets the limits of a unit with its file. So a worker stops first, and a job keeps a copy for its last run.
stop_dropped_workers() {
	local units unit workers=""
	{ has "$changes" apply || is_scaled; } && [ -d /run/systemd/system ] && find_dropped_units || return 0
	for unit in $units; do
		# The files of a container must be set aside before it stops.
		if [ "$(print_running_jobs "$unit")" ] || has_image "$old" "$old"; then
			cp "$unit_directory/$unit" /run/systemd/system/
		elif [ ! -f "$unit_directory/${unit%.*}.socket" ] && ! grep -qsx Type=oneshot "$unit_directory/$unit"; then
			workers=$workers$unit$nl
		fi
	done
	[ "$workers" ] || return 0
	is_scaled || apply_attempts="$apply_attempts $svc"
	allow_for_stop "$old"
	# `apply` reports a unit that does not stop.
	timeout $((stop_time + 10)) systemctl stop $workers || :
}

has_new_units() { [ -f "$root/current/commands/$svc/stop" ] && has "$services_with_new_units" "$svc"; }
delete_dangling_links() {
	find $unit_directory -path "*.wants/grid.*" -xtype l -delete
}
# Reloads systemd once for the services "$@". After a failure, or without their lists, each reloads by itself.
# This precedes `allow_for_stop`, because the limit in a new unit applies to the stop of the old process.
load_units_once() {
	local name lists="" line
	for name; do
		{ IFS= read -r line <"$root/current/commands/$name/processes"; } 2>/dev/null || return 0
		lists=$lists$line$nl
	done
	[ "$lists" ] && [ -d /run/systemd/system ] && ! are_units_loaded $lists || return 0
	announce apply - 120
	delete_dangling_links
	has_reloaded=1
	load_units $lists || :
}
# A rollback does not apply the services whose turn never came, but systemd has read their new units.
unload_units() {
	[ "$has_reloaded" ] || return 0
	announce roll-back - 60
	delete_dangling_links
	timeout 60 systemctl daemon-reload
}
