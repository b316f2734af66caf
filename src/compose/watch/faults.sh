# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# Finds the machine's faults with the probe's scripts, and announces each change. The scripts print the output of
# programs, which only the controller can redact, so nothing but names is taken from them.
#
# $own/subjects has a line SERVICE:TIMEOUT for each service. A fault is a line `SERVICE TEXT`, with "-" for the machine.

# Prints the services that a push or a transfer is working on.
print_held() {
	busy=""
	! is_busy || busy=1
	for subject in $subjects; do if [ "$busy" ] || is_paused "${subject%:*}"; then say "${subject%:*}"; fi; done
}
run_probe() {
	report_disks
	(report_builds)
	set --
	for subject in $subjects; do
		service=${subject%:*}
		# The check of a service with a closed account is expected to fail.
		read_line "$root/current/.shut-out"
		has_line "$held" "$service" || has "$first_line" "$service" || [ ! -d "$commands/$service" ] ||
			set -- "$@" "$subject"
	done
	# A check must find the environment of a login, as in the probe.
	(
		umask 022
		unset LC_ALL
		export HOME="${HOME:-/root}" USER=root LOGNAME=root GRID_RELEASE="$root/current"
		exec timeout 1800 sh "$own/health" "" "$@"
	)
	timeout 60 sh "$own/processes" "/etc/systemd/system/grid.${key%.*}."
} 2>/dev/null </dev/null
classify() {
	awk -v soon="$(date -u -d '14 days' +%F)" -v declared=" $declared_certificates " '
		function end_unit(    id, part, job) {
			id = unit["Id"]
			if (unit["Type"] == "oneshot" && unit["ActiveState"] == "failed") has_failed[id] = 1
			# Only a job whose timer is on this machine has a paragraph without a type.
			if (split(id, part, ".") == 5 && unit["Type"] == "") {
				job = part[3] " the job " part[3] "." part[4]
				# The check of the backup job has the details.
				if ((has_failed[id] || unit["JournalResult"] != "") && part[3] != "grid-backup") print job " has failed"
				if (unit["Overdue"] != "") print job " is overdue"
			}
			split("", unit)
		}
		/^[A-Za-z]+=/ { split($0, pair, "="); unit[pair[1]] = pair[2]; next }
		!NF { end_unit() }
		$1 == "end" { has_ended = 1 }
		/^warning \/.* has only / { print "- the disk of " $2 " is nearly full" }
		match($0, /^fault grid-backup the backup (of [a-z0-9-]+ )?(has failed|is overdue|is incomplete)/) {
			print substr($0, 7, RLENGTH - 6)
			next
		}
		$1 == "unhealthy" || $1 == "fault" { is_unhealthy[$2] = 1 }
		/^(unhealthy|warning) [^ ]+ failed to (renew the|order a) certificate / { is_unrenewed[$2] = 1 }
		$1 == "info" && index(declared, " " $2 " ") && $5 <= soon {
			print $2 " the certificate of " $2 " expires within 14 days"
		}
		END {
			for (name in is_unrenewed) print name " the certificate of " name " is not renewed"
			for (name in is_unhealthy) if (!(name in is_unrenewed)) print name " " name " is unhealthy"
			if (!has_ended) print "- the health test did not finish"
		}'
}
# Ill health counts when it is seen twice in a row. A fault that could not be tested stays as it was.
select_faults() {
	for line in $findings; do
		case $line in *" is unhealthy") has_line "$suspects$nl$open" "$line" || continue ;; esac
		# Another machine of the mesh may have jobs on this host.
		case $line in *" the job "*) [ -d "$commands/${line%% *}" ] || continue ;; esac
		has_line "$held" "${line%% *}" || say "$line"
	done
	for line in $open; do
		service=${line%% *}
		case $line in *" certificate "*) ! has_line "$findings" "$service $service is unhealthy" || say "$line" ;; esac
		! has_line "$held" "$service" || say "$line"
	done
	! has_lasted held "$held" 3600 || say "- a push or a transfer has been unfinished for an hour"
}
# Whether the value $2 has not been empty for $3 seconds. $1 names its clock.
has_lasted() {
	[ "$2" ] || { rm -f "$state/$1.since" && return 1; }
	read_uptime
	read_line "$state/$1.since"
	[ "$first_line" ] || say "$now" >"$state/$1.since"
	[ $((now - ${first_line:-$now})) -ge "$3" ]
}
describe() { say "$1" | cut -d' ' -f2- | paste -sd';' - | sed 's/;/; /g' | cut -c-800; }
announce_changes() {
	new=$(print_difference "$faults" "$open") ended=$(print_difference "$open" "$faults")
	text=${new:+$(describe "$new"). }${ended:+Resolved: $(describe "$ended"). }
	if has_lasted faults "$faults" 86400; then
		text="${text}Still open: $(describe "$faults"). "
		say "$now" >"$state/faults.since"
	fi
	[ "$text" ] || return 0
	if [ "$faults" ]; then announce "$text$pointer"; else announce "${text}All clear."; fi
}
find_faults() {
	subjects=$(cat "$own/subjects") release=$(readlink "$root/current")
	open=$(cat "$state/faults" 2>/dev/null) suspects=$(cat "$state/suspects" 2>/dev/null)
	held=$(print_held)
	findings=$(run_probe | classify)
	# A deploy may have begun meanwhile.
	[ "$(readlink "$root/current")" = "$release" ] || findings=$open
	held=$held${held:+$nl}$(print_held)
	faults=$(select_faults | sort -u)
	announce_changes && say "$faults" >"$state/faults"
	for line in $findings; do has_line "$held" "${line%% *}" || say "$line"; done >"$state/suspects"
}
