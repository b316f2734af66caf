# shellcheck shell=sh disable=SC2015,SC2034,SC2046,SC2086,SC2154
# Controls the units in $units, which packages have installed and other services may use too.
workers() {
	main=$(property "$1" MainPID)
	grep -ls "^PPid:[[:space:]]*$main\$" /proc/[0-9]*/status | cut -d/ -f3 | tr '\n' ' '
}
# A reload reads neither the unit's files nor its environment again.
needs_restart() {
	[ "$(property "$1" CanReload)" = yes ] && is_active "$1" || return 0
	files="$(property "$1" FragmentPath) $(property "$1" DropInPaths) $(property "$1" EnvironmentFiles | cut -d' ' -f1)"
	[ "$(find -L $files -newermt "$(property "$1" ActiveEnterTimestamp) + 1 second" 2>/dev/null)" ]
}
# These daemons replace their workers after the reload command has returned. A check before that would test the old ones.
await_workers() {
	case $1 in nginx* | php*fpm* | haproxy* | apache2* | httpd*) ;; *) return 0 ;; esac
	end=$(($(date +%s) + 20))
	while [ "$2" ]; do
		sleep 0.3
		current=$(workers "$1")
		[ "$current" ] || return 0
		for worker in $current; do has "$2" "$worker" || { sleep 0.3 && return; }; done
		[ "$(date +%s)" -lt $end ] || unit_failed "$1" "kept its old workers after a reload, so it has not loaded its files; see its error log"
	done
}
reload_unit() {
	before=""
	if needs_restart "$1"; then verb=restart; else verb=reload before=$(workers "$1"); fi
	# systemd refuses a sixth start within ten seconds, also in a rollback.
	[ $verb = reload ] || systemctl reset-failed "$1" 2>/dev/null
	systemctl $verb "$1" 2>/dev/null || unit_failed "$1" "failed to $verb"
	await_workers "$1" "$before"
	# A daemon that has dropped its privileges can die of a reload, such as one that adds a privileged port.
	[ $verb = restart ] || { sleep 0.3 && is_active "$1"; } || { verb=restart && systemctl restart "$1" 2>/dev/null; }
	is_active "$1" || unit_failed "$1" "stopped after a $verb"
}
load_unit_files() {
	since=@$(date +%s)
	case $(property "$units" NeedDaemonReload)$(property "$units" LoadState) in *yes* | *not-found*) systemctl daemon-reload || exit ;; esac
}

reload_all() {
	load_unit_files
	for unit in $units; do
		[ "$(property "$unit" LoadState)" != not-found ] || fail "systemd has no unit $unit: correct \`units\`, or add its package to \`packages\`"
		[ "$(property "$unit" UnitFileState)" != disabled ] || systemctl enable --quiet "$unit" || exit
		reload_unit "$unit"
		# Debian's unit stays active without a server, and only a start brings one back.
		[ "$unit" != postgresql ] || systemctl is-active --quiet 'postgresql@*' || systemctl start "$unit" || exit
	done
	mark_applied
}
# Makes the units, except those in $GRID_UNITS, forget the files that have left.
release_all() {
	load_unit_files
	for unit in $units; do
		! has "${GRID_UNITS-}" "$unit" && is_active "$unit" || continue
		reload_unit "$unit"
		echo "grid-note: $unit still runs, since other services may use it"
	done
}
