# The entry points.
#
# The layout of the root:
#
#   current -> releases/DIGEST
#   releases/DIGEST/
#     manifest.json       files by hash; grants and bindings by generation
#     plan, sums          instructions and checksums for the receiver
#     commands/NAME/      each service's commands and settings
#     installs/NAME/      the files for absolute paths
#     links/PATH          the target of the symbolic link PATH
#     services/NAME       the service's directory, or a link to it in an earlier release
#     .service.NAME.*     the state of that directory
#     swap/, .swaps       during a switch: this release's version of the files that change inside kept directories
#     initial/            during a switch: this release's version of the delivered files below `persist`
#     .previous           the rollback target, or "-"
#     .goes-on            providers whose accounts stay open on removal, because they are in use elsewhere
#     .shut-out           services whose check is skipped, because an account is closed
#     .said-gone          forgotten services, which are removed even if their commands fail
#     .former             in a first release: the machine's previous roots
#     .stale-secrets      the files to delete from previous directories
#     .secrets.NAME       the positions of the secrets in the directory of a service with `build`
#     .permissions        modes and owners that installed files keep from the files they replaced
#     .applied            written last: the release is fully active
#     .broken             the release is damaged, so the next send applies every service
#     .down               the services that a rollback failed to restore
#     .pruned             no longer a release, only the home of service directories
#   releases/.old-ID/     directories that are being deleted
#   data/NAME/            persistent paths
#   data/.carried.NAME    the paths outside `persist` that a removed service gets back on its return
#   data/.incoming.NAME/  during a restore or move: the new copy, or links to it on a volume
#   data/.scratch.NAME.*/ during a backup: snapshots of SQLite databases, and the copy that is verified
#   data/.discarded.NAME  a forced restore deleted the old files, and has not finished
#   dependencies/         each build of `dependencies`, and a link for each key whose build is complete
#   runtimes/             the interpreters of `runtime`; pins/ links each declared version to its release
#   engine, images/NAME/  the container engine, and the user, ports and HEALTHCHECK of each image
#   images/NAME/.named    the directories outside volumes in which a push has reported written files
#   paused/NAME           a restore or move has stopped the service; has the former mode of a directory that the move
#                         closed
#   private/NAME          grid has closed the service's directories and data to other users
#   volumes/NAME          the mount points that hold persistent data; drop-in files of the service's units require them
#   .stamp                a fresh value that tells a new address from a clone
#   .stamp.NAME           the last push that migrated a database of this provider without sending to its machine
#   .transfer.NAME        a restore or move of this server is in progress, so the backup job leaves it alone
#   ceded                 the absolute paths that another mesh took over
#   cache/NAME/           the cache of `build`
#   set-aside/NAME/RUN/   files that a push would have deleted
#   set-aside/.written/   for each of those directories, the application's own files, which `persist` takes back
#   set-aside/.left.*     the files that an entry did not take back, if its warning cannot name them all
#   drained/              on a load balancer: a mark for each machine that grid took out
#   overlap/NAME          the script that ends a temporary instance; recovery runs it
#   stopping/NAME         the same script, once the instance was told to stop; the next run or transfer confirms the
#                         stop
#   setup/NAME            the hash of the last `setup` that succeeded
#   setup/.listeners      "free PORT" if nothing listened to the network before `setup`; "found PORT" if something did,
#                         so that the firewall leaves it open
#   setup/.units/         the web servers and sockets that `setup` has installed
#   setup/.NAME.first-load  the provider's server may have the accounts of another store
#   setup/.NAME.redis     the admin passwords that the server may have
#   setup/.NAME.former-ports  the ports of the Redis servers that may still have its accounts
#   setup/.NAME.transfer  the unit and directory of a Redis server whose keys are being replaced
#   setup/.NAME.stopped   the tag of the transfer that has stopped this consumer
#   setup/.NAME.running   that tag, and the units that were running
#   setup/.grid-backup.*  the time of the last scheduled backup, and the digest of the key that has passed its test
#   lists/DIGEST/NAME/    a grant list that is newer than that release
#   saved/PATH            the original of a file replaced at an absolute path; for a declared directory, its former mode
#                         and owner
#   verified              the large files' attributes when last hashed
#   undo                  a rollback in progress
#   token                 the fence
#   lock/N                the highest N names the holder (PID, start time, boot ID); empty if unlocked
#   log, log.1            the history of sends
#   run/                  the lock holder's private scratch space

is_admitted=""

# Makes the requested release current and verified. An early build, and each of the endings below, exits.
send() {
	[ -z "$request_early_build" ] || early_build
	lock_root
	check_fence
	is_admitted=1
	count_oom_kills
	take_verifications
	recover
	restore_current_link
	if [ "$current" = "$request_digest" ]; then
		repair_release || refuse
	else
		deploy_release
	fi
	clean_up
	if has_replaced_foreign_release; then
		# The deploy passed over the unchanged services.
		repair_release verified || refuse
	fi
	report_set_aside
	postpone_large_trash
	finish applied
}
deploy_release() {
	# The old release stays current until the commit, so a failure only discards the new one.
	prepare || abandon
	await_controller || abandon
	each_new_service switch_overlap || abandon
	hold_first_requests && commit || abandon

	activate || roll_back_and_finish
	announce activated - 0
	update_volume_records
}
# Whether a resend, which expects its own token, has replaced the release of another store.
has_replaced_foreign_release() { [ "$new" != "$old" ] && has_line "$request_replaces" "$request_token"; }

# Reports the deployed state, once it is on disk.
ask() {
	held_token=- current=-
	if [ -d "$root" ]; then
		lock_root
		recover
		require_valid_state
		require_sync
	fi
	report_state
	finish answered
}

# Verifies the requested release without recovering. Only the removal of set-aside files locks or writes.
peek() {
	local before
	read_state
	before="$held_token $current $invalid_current" drift=""
	require_writable_root
	require_readable "$root/token"
	[ "$current" = - ] || [ "$current" != "$request_digest" ] || find_all_drift
	inspect
	read_state
	read_boot_id
	if is_locked || [ "$before" != "$held_token $current $invalid_current" ]; then
		drift="" invalid_current=""
		say busy
	fi
	say "token $held_token"
	# A link to an earlier release is reported as such, although only its service directories remain.
	[ "$invalid_current" ] || [ ! -f "$root/current/.pruned" ] || current=${current_target#releases/}
	say "current $current"
	[ -z "$invalid_current" ] || say "odd $invalid_current"
	report_drift
	finish answered
}

require_tools() {
	local tool missing="" codes
	for tool in tar sha256sum mv ln rm rmdir cp cat head tail mkdir chmod chown stat timeout mkfifo dd date wc readlink sleep cut tr \
		sort uniq du; do
		command -v $tool || missing="$missing $tool"
	done >/dev/null
	codes=${missing:+missing-tools}
	[ -r /proc/uptime ] && [ -r "/proc/$$/stat" ] || missing="$missing /proc" codes="$codes missing-proc"
	[ -z "$missing" ] || die start - "this machine lacks:$missing" "$codes"
}
lock_root() {
	acquire_lock
	open_scratch
	require_valid_state
}
check_fence() {
	has_line "${request_replaces:--}$nl$request_token" "$held_token" && return
	[ "$request_take_over" = 1 ] || {
		say "fenced $held_token"
		report_log
		finish fenced
	}
	[ "$held_token" = - ] || note "took over the machine (--take-over)"
}
# The release may still be active although its link was deleted or redirected outside grid.
restore_current_link() {
	[ "$request_take_over" = 0 ] && [ "$current" != "$request_base" ] &&
		[ -f "$releases/$request_base/.applied" ] && [ ! -f "$releases/$request_base/.pruned" ] || return 0
	[ "$current" = - ] || [ "$request_base" = "$request_digest" ] || return 0
	switch_to "$request_base" || refuse
	report_repair "current did not point to the sent release"
}

# --- endings

finish() {
	local status="$1"
	stop_early_watcher
	end_overlaps
	report_kills
	drop_early_copies
	# A failed send may have installed packages and units too.
	[ -z "$is_admitted" ] || { accept_remaining_output; settle_access; reconcile_web_servers; configure_needrestart; }
	[ "$request_mode" != send ] || [ "$is_standby" ] || append_log "$request_digest" "$status"
	[ -z "$is_admitted" ] || [ "$status" != applied ] || save_verifications
	# Clean up before the slow sync, so that a kill during it leaves no scratch files.
	[ -z "$lock_number" ] || empty_trash "$scratch" "$root/lock/new.$$" "$root/lock/$((lock_number - 1))"
	#@ ending
	[ -z "$token_stored" ] || sync_disks || {
		clear_failure
		fail sync - "$sync_error" "$sync_codes"
		report_failure
		status=uncertain
	}
	release_lock
	say "end $status"
	if [ "$late_trash" ]; then remove_trees "$late_trash" >/dev/null & fi
	case $status in applied | answered) await_next_script ;; esac
	exit 0
}
refuse() {
	report_failure
	finish refused
}
die() {
	clear_failure
	fail "$@"
	refuse
}
# Ends a send that failed before its switch. Accounts that it closed stay closed.
abandon() {
	report_failure
	each_new_service own_old_data
	leave_servers "$new" "$old_services"
	discard_new_release
	[ "$closed_early" ] || finish refused
	report_down "$load_attempts"
	kept_lists=$loaded_providers
	report_kept_lists
	finish rolled-back
}
roll_back_and_finish() {
	report_failure
	roll_back && finish rolled-back
	report_failure
	finish roll-back-failed
}

trap "" HUP PIPE
# The leading newline ends any partial line from a start-up file.
printf "\ngrid-receive 1\n"
exec 2>/dev/null
require_tools
case $request_mode in send | ask | peek) "$request_mode" ;; esac
