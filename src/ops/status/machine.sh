# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3043
# Reads the health of the machine itself, and changes nothing. The lines are:
#
#   warning TEXT              a condition that may lead to a failure
#   unhealthy SERVICE TEXT    a service that would not work after its next start
set -uf
IFS=$nl
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/sbin:/sbin
export LC_ALL=C
releases=$root/releases

# --dmesg would leave out earlier boots.
report_oom_kills() {
	installed journalctl || return 0
	timeout 20 journalctl --quiet --output cat --since -24h --identifier kernel 2>/dev/null |
		sed -n 's/.*ut of memory.*: Killed process [0-9]* (\([^)]*\)).*/\1/p' | awk '
		!seen[$0]++ && ++distinct <= 5 { names = names (distinct > 1 ? ", " : "") $0 }
		END {
			if (NR) print "warning the kernel killed " names " for lack of memory in the last 24 hours;\tadd swap or" \
				" memory; `journalctl -t kernel --since -24h -g \"Killed process\"` lists the kills"
		}'
}

report_needrestart() {
	[ -f /etc/needrestart/needrestart.conf ] && [ ! -f "$needrestart_file" ] || return 0
	list_directory "$root/current/commands"
	for path in $entries; do
		[ -f "$path/stop" ] || [ -f "$path/balancer" ] || continue
		echo "warning needrestart may restart jobs, containers and the balancer;$tab\`grid push $node --keep-versions\` exempts them"
		return
	done
}

report_disks
report_oom_kills
report_builds
report_needrestart
echo end
