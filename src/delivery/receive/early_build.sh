# An early build is a standby send of the release that the machine gets in a later wave. It only fills a cache.
#
# It neither recovers nor runs `setup`. It gives up when its controller is gone, or when another request wants the lock.
# In $scratch, "early-build" marks the run, "command" has the process of its current step, and "cancel" stops it.
#
# An early build ends after `build`, and leaves only the new service directories in its release. The regular send of
# that release verifies them, and its delta omits their files.

early_watcher=""

early_build() {
	is_standby=1
	lock_root
	check_fence
	[ "$request_early_build" = build ] || discard_early_build
	is_at_rest && ! exists "$releases/$request_digest" || die start - "the machine is not ready for an early build"
	true >"$scratch/early-build"
	watch_early_build &
	early_watcher=$! is_cancellable=1
	prepare || abandon
}
is_at_rest() {
	list_directory "$root/overlap"
	[ "$current" = "$request_base" ] && [ -f "$releases/$current/.applied" ] && [ ! -s "$releases/$current/.swaps" ] &&
		[ ! -f "$root/undo" ] && [ -z "$entries" ]
}

watch_early_build() {
	while sleep 1 >/dev/null && kill -0 $$; do
		# The write fails once the controller has disconnected.
		[ ! -f "$scratch/cancel" ] && say "step build - 20" && continue
		read_line "$scratch/command"
		# BusyBox's timeout creates no process group.
		[ -z "$first_line" ] || kill -TERM "-$first_line" || kill "$first_line"
	done
}
stop_early_watcher() { [ -z "$early_watcher" ] || { kill "$early_watcher" && wait "$early_watcher"; }; }
# Asks the holder of the lock to stop. Fails unless that is an early build.
cancel_early_build() { [ -f "$scratch/early-build" ] && true >"$scratch/cancel"; }

# Whether release directory $1 has nothing but directories that were built and never activated.
is_unused_build() {
	local path svc
	[ -f "$1/.pruned" ] || return 1
	list_directory "$1/services"
	for path in $entries; do
		svc=${path##*/}
		select_directory "$1"
		read_standby || return 1
	done
}
# The rename keeps an interrupted deletion from leaving a directory that looks complete.
discard_early_build() {
	discard_early_archive
	! is_unused_build "$releases/$request_digest" || mv -T "$releases/$request_digest" "$scratch/discarded"
	prune_dependencies
	prune_runtimes
	announce tidy - 60
	finish applied
}
