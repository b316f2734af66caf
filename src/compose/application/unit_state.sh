# shellcheck shell=sh disable=SC2034,SC2046,SC2086,SC2154
# Reads the state of systemd units. $prefix names the service, and $since is the start of the journal that a failure shows.
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac }
property() { TZ=UTC systemctl show --value --property "$2" $1; }
# Sets a variable for each of these properties of unit $1. One call takes as long as that for a single property.
read_unit() {
	active_state="" restarts="" invocation="" file_state="" nanoseconds=""
	while read -r line; do
		case $line in
		ActiveState=*) active_state=${line#*=} ;;
		NRestarts=*) restarts=${line#*=} ;;
		InvocationID=*) invocation=${line#*=} ;;
		UnitFileState=*) file_state=${line#*=} ;;
		CPUUsageNSec=*) nanoseconds=${line#*=} ;;
		esac
	done <<END
$(systemctl show --property ActiveState,NRestarts,InvocationID,UnitFileState,CPUUsageNSec "$1")
END
}
is_active() { [ "$(property "$1" ActiveState)" = active ]; }
show_journal() { print_journal "$since" 12 --unit "$1"; }
unit_failed() {
	show_journal "$1"
	reject "unit $1 ${crashing_until-}" "$1 $2"
}

# Failures before this moment belong to the previous version.
mark_applied() { echo $(($(date +%s) + 1)) >"/run/${prefix}applied"; }
# Succeeds if systemd restarted unit $1, which was read last, after two failures within ten minutes. Sets $lifetime to the
# seconds between them, and $crashing_until to the time at which the earlier one stops counting.
is_crashing() {
	case $restarts in "" | 0 | 1) return 1 ;; esac
	start=$(($(date +%s) - 600)) applied=$(cat "/run/${prefix}applied" 2>/dev/null)
	[ "${applied:-0}" -lt $start ] || start=$applied
	# The message is "Failed with result".
	set -- $(journalctl --quiet --output short-unix --since "@$start" "UNIT=$1" MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c 2>/dev/null | tail -n 2 | cut -d. -f1) -
	[ $# = 3 ] && lifetime=$(($2 - $1)) crashing_until=$(($1 + 600))
}

# A daemon in a crash loop is active for a moment, so one that has restarted must have stayed up for 10 seconds.
# A health test has just found the units in $GRID_STEADY_UNITS active and enabled, without restarts.
check_units() {
	since=-10min
	for unit; do
		! has "${GRID_STEADY_UNITS-}" "$unit" || continue
		read_unit "$unit"
		[ "$active_state" = active ] || { is_crashing "$unit"; unit_failed "$unit" "is not running"; }
		case $file_state in disabled | masked*) fail "$unit is disabled, so it would not start at boot" ;; esac
		case $restarts in "" | 0) continue ;; esac
		! is_crashing "$unit" || unit_failed "$unit" "failed twice in ten minutes"
		read -r now _ </proc/uptime
		[ $((${now%.*} - $(property "$unit" ActiveEnterTimestampMonotonic) / 1000000)) -ge 10 ] ||
			unit_failed "$unit" "restarted less than 10 seconds ago"
	done
}
