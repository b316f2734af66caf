# Keeps the web servers and sockets that `setup` has installed from the balancer's ports. Debian enables such a unit
# even if it failed to start. One that the machine had before is the operator's, and only the health test reports it.
#
# setup/.units/ has a file for each installed unit. It says "disabled" while grid keeps the unit disabled.

has_set_up=""

# Sets $entries to the files of the packaged web servers and sockets.
list_listener_units() {
	local path
	set +f
	set -- /lib/systemd/system/*.socket
	set -f
	entries=""
	for path in "$@" /lib/systemd/system/apache2.service /lib/systemd/system/nginx.service \
		/lib/systemd/system/haproxy.service; do
		[ ! -f "$path" ] || entries=$entries$path$nl
	done
}
# Runs the `setup` script $1 in directory $2, and records the units that it installs, also if it fails.
run_setup() {
	local earlier path status=0
	list_listener_units
	earlier=$entries has_set_up=1
	hold_back_nginx "${1%/commands/*}"
	run_slow_step setup "$1" "$2" || status=1
	list_listener_units
	for path in $entries; do
		has_line "$earlier" "$path" && continue
		make_private "$root/setup" && make_private "$root/setup/.units" && true >"$root/setup/.units/${path##*/}"
	done
	retire_nginx
	return $status
}

# The package starts its unit on port 80, although a static site runs an nginx of its own. $1 is the release's directory.
nginx_condition=/etc/systemd/system/nginx.service.d/grid-installation.conf
hold_back_nginx() {
	[ ! -f /lib/systemd/system/nginx.service ] && grep -rqs "sbin/nginx " "$1/installs/$svc$unit_directory" &&
		! is_unit_used_in nginx.service "$1" || return 0
	mkdir -p "${nginx_condition%/*}" && write_durably $nginx_condition "[Unit]${nl}ConditionPathExists=!/"
}
retire_nginx() {
	# An interrupted installation may still start the unit when it is resumed.
	[ -f $nginx_condition ] && ! dpkg --audit | grep -q "^ nginx" || return 0
	if [ -f /lib/systemd/system/nginx.service ]; then
		control_unit disable nginx.service && make_private "$root/setup" && make_private "$root/setup/.units" &&
			say disabled >"$root/setup/.units/nginx.service" || return 0
	fi
	rm $nginx_condition && control_unit daemon-reload
	rmdir "${nginx_condition%/*}"
}

# Whether a service of release directory $2 lists the unit $1 in `units`, has files for it, or controls it in `apply`.
is_unit_used_in() {
	local name="${1%.*}" path installs declared
	list_directory "$2/commands"
	for path in $entries; do
		read_line "$path/units"
		has "$first_line" "$1" || has "$first_line" "$name" && return
		installs=$2/installs/${path##*/}
		[ ! -d "$installs/etc/$name" ] || return 0
		case $name in apache2 | nginx) [ ! -d "$installs/var/www/html" ] || return 0 ;; esac
		# The declared `apply`.
		if [ -f "$path/inputs" ]; then declared=$path/inputs; else declared=$path/apply; fi
		! grep -Eqs "(systemctl|service) .*[ '\"]$name|${name}ctl|$name'? '?-s" "$declared" || return 0
	done
	return 1
}
# The same for release $2 of this mesh, and the current ones of the meshes beside it.
is_unit_used() {
	local unit="$1" path
	! is_unit_used_in "$unit" "$releases/$2" || return 0
	list_directory "${root%/*}"
	for path in $entries; do
		[ "$path" = "$root" ] || [ ! -f "$path/token" ] || ! is_unit_used_in "$unit" "$path/current" || return 0
	done
	return 1
}
# Prints the balancer's ports, including those that the routes of release $1 are about to open.
print_needed_ports() {
	local path
	print_balancer_ports
	list_directory "$releases/$1/commands"
	for path in $entries; do [ ! -f "$path/certificate" ] || say "80${nl}443"; done
}
control_unit() {
	announce tidy - 100
	timeout 90 systemctl --quiet "$@" </dev/null >/dev/null 5>&- 6>&-
}
has_recorded_units() { [ -d "$root/setup/.units" ] && [ -d /run/systemd/system ]; }
# Brings back the disabled units that the current release uses. The service's `apply` reports one that fails to start.
enable_used_units() {
	local path unit
	has_recorded_units || return 0
	list_directory "$root/setup/.units"
	for path in $entries; do
		unit=${path##*/}
		[ -s "$path" ] && is_unit_used "$unit" "$current" || continue
		control_unit enable "$unit" && true >"$path" && control_unit start "$unit"
	done
	return 0
}
# Disables the recorded units that would take a port of the balancer in release $1, unless the current release uses them.
# A unit that only release $1 uses still has its package's configuration, and returns with that release's files.
disable_conflicting_units() {
	local unit ports enabled="" line
	ports=$(print_needed_ports "$1")
	[ "$ports" ] || return 0
	for unit in $(print_enabled_listeners); do
		[ ! -f "$root/setup/.units/$unit" ] || enabled=$enabled$unit$nl
	done
	[ "$enabled" ] || return 0
	for line in $(print_port_conflicts "$ports" $enabled); do
		unit=${line% *}
		! is_unit_used "$unit" "$current" && say disabled >"$root/setup/.units/$unit" || continue
		control_unit disable --now "$unit" || continue
		control_unit reset-failed "$unit"
		is_unit_used "$unit" "$1" ||
			note "disabled $unit, which no service uses: it would take the balancer's port ${line#* }"
	done
	return 0
}
reconcile_web_servers() {
	has_recorded_units || return 0
	enable_used_units
	disable_conflicting_units "$current"
}

# Whether process $1 listens on port $2.
holds_port() {
	local inode
	for inode in $(listening_sockets "$2"); do
		[ -z "$(find "/proc/$1/fd" -lname "socket:\[$inode\]")" ] || return 0
	done
	return 1
}
# Reloads the recorded servers that hold a port of the balancer although their configuration no longer has it: a package
# starts its server before `setup` can remove the default site.
reload_outdated_servers() {
	local unit pid port deadline
	for unit in apache2.service nginx.service; do
		[ -f "$root/setup/.units/$unit" ] && pid=$(timeout 20 systemctl show --value --property MainPID $unit) || continue
		for port in $(print_needed_ports "$new"); do
			holds_port "$pid" "$port" && [ -z "$(print_port_conflicts "$port" $unit)" ] && control_unit reload $unit || continue
			read_clock
			deadline=$((now + 10))
			while [ "$(listening_sockets "$port")" ] && [ "$now" -lt $deadline ]; do
				short_sleep 0.2
				read_clock
			done
		done
	done
	return 0
}
keeps_its_route() { [ ! -f "$releases/$new/commands/$svc/certificate" ] || ! has "$changes" apply; }
# A route's test fails while a server that `setup` has started, in this send or an earlier one, holds its port.
free_balancer_ports() {
	has_recorded_units && [ -z "$request_early_build" ] || return 0
	[ "$has_set_up" ] || ! each_new_service keeps_its_route || return 0
	disable_conflicting_units "$new"
	reload_outdated_servers
}
