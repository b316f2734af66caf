# shellcheck shell=sh disable=SC2015,SC2034,SC2154,SC2329
# The units of the backup job, and its entry points. No step of a send fails, since that would roll other services
# back. Only a health test reports a broken job.
units=/etc/systemd/system tested=$root/setup/.grid-backup.tested
command_line="ExecStart=/bin/sh $program run"
# As in a login, the scripts of `grid backup` have a home, and die with their pipe.
service_text=$(printf '%s\n' "[Unit]" "Description=grid's backup of $node" Wants=network-online.target \
	"After=network-online.target multi-user.target" StartLimitIntervalSec=0 "[Service]" Type=oneshot "$command_line" \
	User=root IgnoreSIGPIPE=no Nice=10 TimeoutStopSec=15 SyslogIdentifier=grid-backup)
timer_text=$(printf '%s\n' "[Timer]" "OnCalendar=$schedule" Persistent=true AccuracySec=1s \
	"[Install]" WantedBy=timers.target)

can_run() { [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; }
has_units() {
	has_text "$units/$unit.service" "$service_text" && has_text "$units/$unit.timer" "$timer_text" &&
		[ -L "$units/timers.target.wants/$unit.timer" ] && systemctl is-active --quiet "$unit.timer"
}
remove_units() { # UNIT
	systemctl stop --no-block "$1.timer" "$1.service" 2>/dev/null
	systemctl reset-failed "$1.service" 2>/dev/null
	rm -f "$units/$1.timer" "$units/$1.service" "$units/timers.target.wants/$1.timer" "/var/lib/systemd/timers/stamp-$1.timer"
}
install_units() {
	# The machine may have had another name.
	list_directory "$units"
	for path in $entries; do
		case ${path##*/} in "$unit.service") ;; grid.*.grid-backup.*.service)
			! grep -qxF "$command_line" "$path" || remove_units "$(basename "$path" .service)"
			;;
		esac
	done
	has_text "$units/$unit.timer" "$timer_text" && [ -f "$last_success" ] ||
		{ make_private "$root/setup" && touch "$last_success"; }
	write_file "$units/$unit.service" "$service_text"
	write_file "$units/$unit.timer" "$timer_text"
	systemctl enable --quiet --no-reload "$unit.timer" && systemctl daemon-reload && systemctl restart "$unit.timer"
}
# The timeout is below that of the step, which would fail the send.
apply() {
	can_run && ! has_units || return 0
	output=$(timeout 25 sh "$0" install_units 2>&1) ||
		say "grid-note: warning(backup): failed to start the timer of grid-backup: ${output##*"$nl"}"
}
remove() {
	can_run || return 0
	remove_units "$unit"
	rm -rf "$faults" "$last_success" "$tested"
}

# Uploads a small object, as the job would. Only a push runs this test, once for each key and destination.
require_tested_key() {
	digest=$(cat "$own/key" "$own/destination" | sha256sum) cause="no push has delivered it"
	! has_text "$tested" "$digest" || return 0
	service=_test began=$(date +%s) retries=1 request_seconds=15
	[ "${GRID_ORDER-}" ] && cause=$(with_buffers upload_output date true 2>&1) ||
		fail "the test of \`backup.key\` at ${endpoint:-AWS} failed: $cause;${tab}correct [backup] or the key's policy, and run \`grid push $node\`"
	write_file "$tested" "$digest"
}
test_job() {
	can_run || fail "$node makes no backups, which need root and systemd"
	installed age && installed curl || fail "$node makes no backups, which need age and curl;${tab}install them there"
	[ "$(print_next_time "$(date +%s)" 2>/dev/null)" ] || fail "\`backup.schedule\` is invalid, or names no future time"
	has_units || fail "its timer is not running;$tab\`grid push $node\` starts it"
	require_tested_key
	found=$(print_faults)
	case $found in *" has failed: "*) ;; *) ! is_overdue || found="$found${nl}the backup is overdue" ;; esac
	for line in $found; do
		case $line in *"$tab"*) ;; *) line="$line;$tab\`grid run grid-backup $node\` makes another one" ;; esac
		say "grid-fault: $line"
	done
}

case $1 in
install_units | apply | remove) "$1" ;;
# A send repairs the units instead of failing.
check) if [ "${GRID_READ_ONLY-}" ]; then test_job; else apply; fi ;;
run)
	# The buffers of a run that was killed.
	find /dev/shm -maxdepth 1 -user 0 -name "$unit.*" -exec rm -rf {} +
	with_buffers run_job
	;;
save | review)
	service=$2 work=$3 activity=$4
	# The trap makes the script outlive its upload, which aborts itself.
	trap 'exit 143' TERM
	"$1"
	;;
esac
