# The machine's lock. If the highest number in lock/ has no live owner, the process that links the next number holds it.

lock_number=""

unusable_root() { die start - "$root cannot be used: $1" "root-io ${2-}"; }
claim_lock() { say "$2" >"$root/lock/new.$$" && ln "$root/lock/new.$$" "$root/lock/$1"; }
# A step that fails is repeated in a subshell, to capture its error.
acquire_lock() {
	local identity deadline number is_announced="" has_cancelled=""
	[ -d "$root/lock" ] && [ -d "$releases" ] || error=$(mkdir -p "$root/lock" "$releases" 2>&1) || unusable_root "$error"
	read_boot_id
	read_start_time $$
	identity="$$ $start_time $boot_id $request_sender"
	read_clock
	deadline=$((now + request_lock_wait))
	while :; do
		if is_locked; then
			if [ -z "$has_cancelled" ] && cancel_early_build; then
				has_cancelled=1 is_announced=1 deadline=$((deadline + 120))
				announce lock - $((request_lock_wait + 120))
			fi
			read_clock
			[ "$now" -lt "$deadline" ] || die lock - "locked by process $holder_pid: $holder" locked
			[ "$is_announced" ] || announce lock - "$request_lock_wait"
			is_announced=1
			short_sleep 0.2
			continue
		fi
		number=$((highest_lock + 1))
		claim_lock $number "$identity" || error=$(claim_lock $number "$identity" 2>&1) || {
			exists "$root/lock/$number" || die lock - "$root/lock cannot be written: ${error:-unknown error}" root-io
			continue
		}
		find_highest_lock
		[ "$highest_lock" = $number ] && break
		rm -f "$root/lock/$number"
	done
	lock_number=$number
	started_at=$(date -u "+%Y-%m-%dT%H:%M:%SZ %Y%m%dT%H%M%SZ")
	run_name=${started_at#* }-$number started_at=${started_at% *}
}
release_lock() {
	[ -z "$lock_number" ] || true >"$root/lock/$lock_number"
	lock_number=""
}

# Deletes the leftovers of interrupted runs; finish deletes this run's. de2d415 unpacked into releases/.new-NAME.
delete_leftovers() {
	local path
	# A send that was killed during an install left its temporary file outside the root.
	read_line "$scratch/temporary"
	case ${first_line##*/} in .grid-*) rm -f -- "$first_line" ;; esac
	set +f
	for path in "$root"/lock/* "$releases"/.new-* "$releases"/.old-* "$scratch"; do
		case ${path#"$root/lock/"} in "$lock_number" | "$((lock_number - 1))" | "new.$$") continue ;; esac
		! exists "$path" || discard "$path"
	done
	set -f
	empty_trash
}
# Each script has a FIFO of its own. One process makes those of a usual send.
make_scratch() {
	local number fifos="$scratch/size$nl$scratch/error"
	[ "$request_mode" != send ] ||
		for number in 1 2 3 4 5 6 7 8 9 10 11 12; do fifos=$fifos$nl$scratch/output.$number; done
	mkdir -m 700 "$@" && mkfifo $fifos
}
# Descriptor 5 carries short answers, such as the size of a command's output, and 6 the errors that read_error reads.
open_scratch() {
	delete_leftovers
	set -- "$scratch"
	[ "$request_mode" != send ] || set -- "$scratch" "$staging"
	make_scratch "$@" || error=$({ rm -rf "$scratch" && make_scratch "$@"; } 2>&1) || unusable_root "$error"
	read_line /proc/sys/kernel/random/uuid
	end_marker=${first_line:-$request_id$$}
	exec 5<>"$scratch/size"
	collect_errors &
	exec 6>"$scratch/error"
	detect_gnu_timeout
}
