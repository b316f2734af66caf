# The receiver runs on a machine to receive a release or to answer a query. delivery/mod.rs has the overview.
# messages.sh lists the messages, and main.sh the files of the root.
# script.rs joins these files and fragments of src/shell_library, without comments and indentation, after the
# request_* fields that protocol/request.rs defines. main.sh has the entry points.
# A line "#@ NAME" marks a point where a test can kill it.
#
# Crash safety: each state change is one rename. After a power loss a renamed file can be empty, so data is synced
# before the state change that refers to it, and the change before it is acknowledged.
#
# Quoting: service names match [a-z0-9-]. Delivered paths may contain anything except control characters and
# backslashes. Lists have one item per line: IFS is a newline and globbing is off, so an unquoted list is split safely.
#
# Portability: dash, bash and BusyBox have "local", "-ef" and "-nt". A local variable is also visible to callees.
#
# Performance: starting processes (1 to 2 ms each) dominates, so built-ins are preferred to commands and subshells.
#
# Variables that several files share follow. A flag is 1 or empty. Many have no initial value on purpose: "set -u" then
# stops a function that reads one too early, before it can act on an empty path.
#
# Constants
#   nl, tab                     a newline and a tab
#   root                        the directory of this mesh on the machine
#   releases, dependencies      its directories of releases and of built dependencies
#   unit_directory, origins     the directories of the units, and of the records of written files
#   scratch, staging            this run's temporary files, and the release that is being unpacked
#
# The machine and this run
#   held_token                  the token of the last send, or "-"
#   current, current_target     the current release or "-", and the text of its link
#   invalid_current             the error, if grid did not make that link
#   login_owner                 the login's UID:GID
#   lock_number                 the number of the lock, once this run holds it
#   started_at, run_name        this run's time in the log, and its name in set-aside/
#   end_marker                  the line that ends a command's output, or a step's errors
#   early_watcher               the ID of the process that cancels an early build
#   is_admitted                 flag: this run is a send, and has passed the fence
#   is_standby                  flag: the send builds, and activates nothing
#   recovering                  flag: an earlier, interrupted send is being completed or undone
#   rolling_back                flag: the machine is returning to $old
#   applies_all                 flag: $old may not be fully active, so unchanged services are applied too
#   is_slow                     flag: a long step ran, during which the controller may have left
#   has_built                   flag: a `build` ran
#   has_set_up                  flag: a `setup` ran
#   oom_kills                   the kernel's count of out-of-memory kills when the send began
#   overlaps                    flag: a second instance of a service may be running
#   files_restored              flag: the rollback has restored every file
#   failure_*                   the step, service, text and codes of the first failure
#
# The releases
#   old, new                    the digests of the releases before and after the send, or "-"
#   old_services, new_services  the service lines of their plans
#   old_installs, new_installs  the lines of their files at absolute paths
#   new_directories             the lines of the directories that $new declares
#   active_services             while pruning: the service lines of the release that stays
#   batches                     the files of the requested release, in groups with equal attributes
#   transfer                    the last archive that was received: "delta", "all" or none
#   swaps                       the files to replace in kept directories
#
# Services, as names separated by spaces
#   kept_services               keep their directory
#   fresh_services              get a new directory
#   reused_services             return to a directory that $new had before
#   prebuilt_services           take the directory of a standby send or an early build
#   drifted_services            had files repaired, and must be applied
#   unhealthy_services          failed their check before a change of `count` or `stopped`
#   removed_services            have begun their removal
#   skipped                     are unchanged, and their files are not verified
#   restarting                  are applied by this activation or rollback
#   services_with_new_units     need a reload of systemd
#   bridged_services            as RELEASE/NAME: reach their data through the other version during `apply`
#   load_attempts               have begun to load a grant list; "*" if unknown
#   apply_attempts              have begun `apply`; "*" if unknown
#   loaded_providers            have loaded their new grant list
#   closed_early                loaded it before the other services were prepared
#   kept_lists                  keep it although the send failed
#   failed_providers            failed to load a list during the rollback
#   down_services               failed any command during the rollback
#
# Services, one on each line
#   drained_services            are out of their managed balancers, which may hold their requests
#   exposed_services            can get requests from the start of their first `apply`
#
# Scripts and their order
#   own_release, own_lines      the release whose services start, and its service lines (update_services)
#   other_lines                 the service lines of the release that it replaces (update_services)
#   steps, has_failed           the steps that are due for $svc, and a flag: a service has failed (update_services)
#   jobs                        the scripts that run in the background
#   is_cancellable              flag: this process is such a job
#   concurrent_services         started beside another service, and so may get a second try
#   retries, retried_services   the services that await that try, and those that have had it
#   watches_crashes             flag: a crash loop ends the retries of this check (retry_check)
#   checked_step                "apply" or "overlap": the step that started the checked processes (retry_check)
#   run_count, output_used      the number of the last script, and the bytes of output so far
#
# The disk
#   exhausted                   flag: a rollback has found the file system full
#   unsynced                    the directories outside the root with unsynced changes
#   token_stored                flag: the token is written, so the run must end with a sync
#   trash, late_trash           the paths to delete before the result is reported, and a directory to delete after
#   has_built_trash             flag: $trash has the output of a build, which may be large
#
# The selection on which functions act
#   svc, svc_*                  a service's name, and its steps, grant list, digests and timeouts (parse_service)
#   changes                     its steps whose inputs have changed (compare_service)
#   directory, record           its real directory, and the prefix of the files that describe it (select_directory)
#   workdir                     the directory in which its commands run (select_workdir)
#   user                        its user, if any (read_user)
#   list, list_commands         its grant list, and the directory of the scripts for that list (select_list)
#   live                        the directory of its running version, if any (prepare_data, print_listing)
#   pinned                      the adopted data in $directory (find_pinned)
#   caches                      the patterns of its disposable files (read_caches)
#   aside                       the directory for the files that this run sets aside (open_set_aside)
#   kind, path                  a persistent path's type, and its place in the directory (each_persistent)
#   stored, data_owner          that path's entry in data/, and its owner (each_persistent)
#   file_*                      an installed file's mode, owner, hash, service, path and source (parse_install)
#   permissions                 the attributes that installed files keep from their originals (read_permissions)
#   batch_*                     a batch's mode, owner, service and origin in each archive (each_batch)
#
# Results, which the next call overwrites
#   error                       the error output of a failed command (read_error, or the caller)
#   run_code, run_error         the code and the message of a failed script (run_script)
#   sync_codes, sync_error      the same for a failed sync (sync_disks)
#   drift, modified             the files that differ from the release, and those whose content does (find_drift)
#   large_sums, large_drift     the checksum lines of the checked large files, and the paths that differ (large_files.sh)
#   install_drift               the installed files that differ (find_install_drift)
#   plan_*                      the service, directory and install lines of a plan (read_plan)
#   kept_mode, kept_owner       the attributes that $file_path keeps, or "-" (find_kept_permissions)
#   kept_result                 its resulting mode (find_kept_permissions)
#   full_owner                  a declared owner as USER:GROUP (resolve_owner)
#   temporary                   a temporary file beside an installed one (name_temporary)
#   name                        the last component of a path (enter)
#   relative                    a path within its service's directory (split_path)
#   entries                     the paths in a directory (list_directory)
#   first_line                  the first line of a file (read_line)
#   reversed                    a list in reverse order (reverse)
#   overlap_started             the uptime at the start of a temporary instance (start_overlap)
#   stop_time, apply_timeout    the seconds for stopping a service (allow_for_stop), and for its `apply` (begin_apply)
#   now, precise_now            the seconds since the machine started, and the hundredths (read_clock)
#   prefix, daemons             the start of the names of a plain service's units, and those units (read_daemons)
#   states, unit_*              the states of the watched units (read_watched_units), and one of them (select_state)
#
# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2086,SC2119,SC2120,SC2317,SC3013,SC3043,SC3066,SC3067
set -uf
umask 022
IFS="
"
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/sbin:/sbin
root=$request_root
releases=$root/releases scratch=$root/run staging=$root/run/new

short_sleep() { sleep "$1" || sleep 1; }
# Sets $now to the seconds since the machine started, and $precise_now to the hundredths.
read_clock() {
	IFS=" " read -r now _ </proc/uptime
	precise_now=$((${now%.*} * 100 + 1${now#*.} - 100)) now=${now%.*}
}
