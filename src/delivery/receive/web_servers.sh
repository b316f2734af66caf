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
	run_slow_step setup "$1" "$2" || status=1
	list_listener_units
	for path in $entries; do
		has_line "$earlier" "$path" && continue
		make_private "$root/setup" && make_private "$root/setup/.units" && true >"$root/setup/.units/${path##*/}"
	done
	return $status
}

# Whether a service of release directory $2 lists the unit $1 in `units`, has files for it, or controls it in `apply`.
is_unit_used_in() {
	local name="${1%.*}" path installs
	list_directory "$2/commands"
	for path in $entries; do
		read_line "$path/units"
		has "$first_line" "$1" || has "$first_line" "$name" && return
		installs=$2/installs/${path##*/}
		[ ! -d "$installs/etc/$name" ] || return 0
		case $name in apache2 | nginx) [ ! -d "$installs/var/www/html" ] || return 0 ;; esac
		! grep -Eqs "(systemctl|service) .*[ '\"]$name|${name}ctl|$name'? '?-s" "$path/apply" || return 0
	done
	return 1
}
# The same for the releases $2... of this mesh, and the current ones of the meshes beside it.
is_unit_used() {
	local unit="$1" path
	shift
	for path; do ! is_unit_used_in "$unit" "$releases/$path" || return 0; done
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
# Disables the recorded units that would take a port of the balancer, unless the releases "$@" use them.
reconcile_web_servers() {
	local path unit ports enabled line
	[ -d "$root/setup/.units" ] && [ -d /run/systemd/system ] || return 0
	ports=$(print_needed_ports "$1") enabled=""
	list_directory "$root/setup/.units"
	for path in $entries; do
		unit=${path##*/}
		[ -s "$path" ] && is_unit_used "$unit" "$@" || continue
		control_unit enable "$unit" && true >"$path"
	done
	[ "$ports" ] || return 0
	for unit in $(print_enabled_listeners); do
		[ ! -f "$root/setup/.units/$unit" ] || enabled=$enabled$unit$nl
	done
	[ "$enabled" ] || return 0
	for line in $(print_port_conflicts "$ports" $enabled); do
		unit=${line% *}
		! is_unit_used "$unit" "$@" && say disabled >"$root/setup/.units/$unit" || continue
		control_unit disable --now "$unit" || continue
		control_unit reset-failed "$unit"
		note "disabled $unit, which no service uses: it would take the balancer's port ${line#* }"
	done
	return 0
}
# A route's test fails while a server that `setup` has started holds its port.
free_balancer_ports() { [ -z "$has_set_up" ] || reconcile_web_servers "$new" "$current"; }
