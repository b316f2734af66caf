# Prepares for the machine's own upgrades: of its libraries, and to another release of the system.

# needrestart evaluates this Perl code on each run. It still restarts the daemons of `run`, for their new libraries.
# A job would run twice, and a container would lose its files while its libraries stay the same. The balancer's timer
# reloads it. The proxies of containers would drop their connections, and the instance of `overlap` ends by itself.
# shellcheck disable=SC2016
needrestart_rules='$nrconf{override_rc}{qr(^grid-(balancer|network[.]|overlap[.]))} = 0;
for my $path (glob "/etc/systemd/system/grid.*.service") {
open(my $file, "<", $path) or next;
next unless grep { /^(Type=oneshot|Environment=GRID_CONTAINER=)/ } <$file>;
my $unit = $path =~ s{.*/}{}r;
$nrconf{override_rc}{qr(^\Q$unit\E\z)} = 0;
}'

# The file exists while any mesh has a unit, even without needrestart, which may be installed later.
configure_needrestart() {
	local line text=""
	[ -d /run/systemd/system ] && [ -w /etc/systemd/system ] || return 0
	set +f
	set -- /etc/systemd/system/grid.*.service
	set -f
	if [ ! -f "$1" ] && [ ! -f /etc/systemd/system/grid-balancer.service ]; then
		[ ! -f $needrestart_file ] || rm -f $needrestart_file
		return 0
	fi
	[ ! -f $needrestart_file ] || while IFS= read -r line; do text=$text$line$nl; done <$needrestart_file
	[ "$text" != "$needrestart_rules$nl" ] || return 0
	# An empty file, as a power loss may leave, is valid too.
	{ mkdir -p "${needrestart_file%/*}" && write_atomically $needrestart_file "$needrestart_rules"; } 2>&6 ||
		read_error || note "failed to exempt jobs and the balancer from needrestart: $error"
}

# Records the system for which $svc is about to be built, and makes a build for another one run again.
expire_build() {
	local system
	builds_on_system "$releases/$new" && locate_directory "$releases/$new" || return 0
	system=$(print_system)
	[ ! -s "$record.built" ] || ! is_built_for_other_system "$system" || true >"$record.built"
	if [ ! -s "$record.built" ] && [ -f "$record.built" ] && is_live "$directory" && ! has "$drifted_services" "$svc"; then
		report_repair "$svc: it was built for another system"
		drifted_services="$drifted_services $svc"
	fi
	read_line "$record.system"
	[ "$first_line" = "$system" ] || say "$system" 2>&6 >"$record.system" || read_error ||
		write_failed "the record of the build"
}

# Sets $oom_kills to the number of processes that the kernel has killed for lack of memory.
count_oom_kills() {
	local counter value
	oom_kills=0
	[ -r /proc/vmstat ] || return 0
	while IFS=" " read -r counter value; do
		[ "$counter" != oom_kill ] || { oom_kills=$value && break; }
	done </proc/vmstat
}
# Whether there has been such a kill since the last count.
has_run_out_of_memory() {
	local earlier="${oom_kills-}"
	count_oom_kills
	[ "${earlier:-$oom_kills}" != "$oom_kills" ]
}
