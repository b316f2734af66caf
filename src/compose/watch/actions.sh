# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC2329
# The units of the watch, and its entry points. No step of a send fails, since that would roll other services back.
# Only a health test reports a broken watch.
units=/etc/systemd/system
# Each line is `ACTION FIRST_SECONDS INTERVAL_SECONDS`.
timers="hangs 30 30"
[ ! -f "${0%/*}/subjects" ] || timers="$timers${nl}report 60 300"

description="Description=grid's watch of $node (%i)"

can_run() { [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; }
print_service_unit() {
	printf '%s\n' "[Unit]" "$description" StartLimitIntervalSec=0 "[Service]" Type=oneshot \
		"ExecStart=-/bin/sh $program %i" TimeoutStartSec=3h \
		LogLevelMax=notice SyslogLevel=notice SyslogIdentifier=grid-watch
}
# Sets $timer and $timer_text from the line $1.
select_timer() {
	IFS=" " && set -- $1 && IFS=$nl
	timer=$name.$1.timer
	timer_text=$(printf '%s\n' "[Timer]" "Unit=$name@$1.service" "OnActiveSec=$2" "OnUnitActiveSec=$3" AccuracySec=1s \
		"[Install]" WantedBy=timers.target)
}
has_units() {
	has_text "$units/$name@.service" "$(print_service_unit)" || return 1
	for line in $timers; do
		select_timer "$line"
		has_text "$units/$timer" "$timer_text" && [ -L "$units/timers.target.wants/$timer" ] &&
			systemctl is-active --quiet "$timer" || return 1
	done
}
remove_timers() { # WATCH
	for timer in "$1.hangs.timer" "$1.report.timer"; do
		[ ! -f "$units/$timer" ] || timeout 10 systemctl stop "$timer"
		rm -f "$units/$timer" "$units/timers.target.wants/$timer"
	done
}
# The watch in a former root of this machine would restart its processes by outdated settings.
remove_former_watches() {
	list_directory "$units"
	for path in $entries; do
		case ${path##*/} in "grid-watch.${key%.*}."*@.service) ;; *) continue ;; esac
		grep -qxF "$description" "$path" || continue
		former=${path##*/}
		remove_timers "${former%@*}"
		rm -f "$path"
	done
}
install_units() {
	remove_former_watches
	remove_timers "$name"
	write_file "$units/$name@.service" "$(print_service_unit)"
	set --
	for line in $timers; do
		select_timer "$line"
		write_file "$units/$timer" "$timer_text"
		set -- "$@" "$timer"
	done
	systemctl enable --quiet --no-reload "$@" && systemctl daemon-reload && systemctl start "$@"
}
# The timeout is below that of the step, which would fail the send.
apply() {
	can_run || return 0
	output=$(timeout 25 sh "$0" install_units 2>&1) ||
		say "grid-note: warning(machine): failed to start grid-watch: ${output##*"$nl"}"
}
test_watch() {
	if ! can_run; then
		[ ! -f "$own/subjects" ] || say "grid-warning: $node sends no notifications, which need root and systemd"
		return 0
	fi
	has_units || fail "its timers are not running;$tab\`grid push $node\` starts them"
	[ -z "$tests_webhook" ] || require_tested webhook post "this is a test. Faults will be reported here."
	require_tested heartbeat request_url heartbeat
	[ ! -f "$own/webhook" ] || [ -z "$(find "$state/outbox" -type f -mmin +10 2>/dev/null)" ] ||
		say "grid-warning: a message has waited for ten minutes;$tab\`journalctl -t grid-watch\` has the cause"
}
# A send repairs the units instead of failing.
check() { if [ "${GRID_READ_ONLY-}" ]; then test_watch; elif can_run && ! has_units; then apply; fi; }
remove() {
	can_run || return 0
	remove_timers "$name"
	rm -rf "$units/$name@.service" "$state" "$root/setup/.grid-watch.webhook" "$root/setup/.grid-watch.heartbeat"
}

case $1 in
install_units) install_units; exit ;;
apply | check | remove) "$1" ;;
hangs) mkdir -p "$state" && test_services ;;
silent-*) follow_silence "${1#silent-}" ;;
report) mkdir -p "$state" && report ;;
esac
exit 0
