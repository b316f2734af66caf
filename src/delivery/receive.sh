# Runs on a machine to receive a release or to answer a query.
#
# It arrives on standard input, without comments and indentation (script.rs). A line "#@ NAME" marks a point
# where a test can kill it. A send also sets $declared_modes: the installed paths with an explicit mode, one per line.
# It sets $migrations to a SERVICE:TIMEOUT word for each migration that runs on this machine.
# Two optional values save work: $has_owners is 0 if no file has an owner, and $new_plan is the cached form of the plan.
# For a large release DIGEST, $batches lists its files in groups that one process can handle (protocol/layout.rs).
#
#   sh -c LOADER grid send ROOT WAIT NAME SENDER TOKEN REPLACES TAKE_OVER DIGEST SUMS BASE DELTA ALL
#   sh -c LOADER grid ask  ROOT WAIT NAME SENDER
#   sh -c LOADER grid peek ROOT WAIT NAME SENDER DIGEST SUMS
#
# "peek" reports the token and verifies release DIGEST without locking, recovering or writing.
#
# Standard output is the protocol (protocol/message.rs): each line is a keyword and its values. Service output is
# wrapped as "out SERVICE LINE", so it cannot forge a message. A "fail" line is for people; the "code" lines before it
# identify the failure for the controller.
#
# Layout of ROOT:
#
#   current -> releases/DIGEST   switched atomically
#   releases/DIGEST/             manifest.json, plan, sums, and the files that they list
#     links/PATH                 the target of the symbolic link PATH
#     .previous                  the rollback target, or "-"
#     .goes-on                   providers whose accounts stay open on removal, because they are in use elsewhere
#     .shut-out                  RELEASE/SERVICE entries whose check is skipped, because an account is closed
#     .said-gone                 forgotten services, which are removed even if their commands fail
#     .former                    in a first release: the machine's previous roots
#     .permissions               modes and owners that installed files keep from the files they replaced
#     .pruned                    no longer a release: only its plan and the service directories in use remain
#     .applied                   written last: the release is fully active
#     .broken                    a rollback to it failed, so the next send applies every service
#   in-use                       SERVICE APPLY-DIGEST RELEASE...: where each service was applied; the last line wins
#   undo                         a rollback in progress: its scope, its cause and the grant lists to keep
#   token                        the fence
#   lists/DIGEST/PROVIDER/       a grant list newer than release DIGEST, kept from a rollback to it
#   saved/PATH                   the backup of a file that grid replaced
#   lock/N                       the highest N names the holder (PID, start time, boot ID); empty if unlocked
#   log, log.1                   the history of sends
#   run/                         the lock holder's private scratch space; run/new/ is the incoming release
#
# Crash safety: each state change is one rename. After a crash, the next send or query rolls back if "undo" exists, and
# otherwise reapplies a current release that lacks ".applied". After a power loss a renamed file can be empty, so data
# is synced before the state change that refers to it, and the change before it is acknowledged.
#
# Quoting: service names match [a-z0-9-]. Paths may contain anything except control characters and backslashes, so
# expansions are quoted and paths start with "./" or "/". Word splitting is deliberate, with globbing off.
#
# Portability: "-ef" is in POSIX.1-2024, and every common sh supported it long before.
#
# Performance: starting processes (1 to 2 ms each) dominates, so built-ins are preferred to commands and subshells.
#
# shellcheck shell=sh disable=SC2015,SC2086,SC2119,SC2120,SC3013
set -uf
umask 022
nl="
"
tab="	"
ifs=" $tab$nl"
IFS=$ifs
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/sbin:/sbin
mode=$1 root=$2 wait=$3 name=$4 sender=$5
shift 5
releases=$root/releases
run=$root/run new=$root/run/new
f_step="" f_svc=- f_text="" used=0 runs=0 locked="" t_load="" t_apply="" loaded="" lost="" all=0 settling=0 repairs=0 most="" made="" base=- trash="" kept_token="" placed="" plan_file="" plan="" plan_i="" other_file="" other_plan="" other_i="" stay="" drifted=""
gnu_timeout="" f_codes="" why_code="" permissions="" in_use="" declared_modes=${declared_modes-} batches=${batches-}

say() { printf "%s\n" "$1"; }
step() {
	say "step $1 $2 $3"
	now
	heard=$now
}
# Repeats the step message every few seconds as a heartbeat.
alive() {
	now
	[ $((now - heard)) -lt 5 ] || step "$1" - 20
}
# Prints a message, except during recovery from an earlier send.
report() { [ $settling = 1 ] || say "$1"; }
# Records the first failure: step, service, cause (one line of at most 1,000 characters) and error codes.
record_failure() {
	[ "$f_step" ] || { f_step=$1 f_svc=$2 f_codes=${4-} f_text=$(printf "%.1000s" "${3%%"$nl"*}"); }
	return 1
}
failed() {
	IFS=$ifs
	# Shells and tar do not reliably name a full disk, so the file system is asked.
	if has "$f_codes" root-io; then
		case $(stat -f -c "%a %b" "$root") in "0 "[1-9]*) say "code disk-full" ;; esac
	fi
	for code in $f_codes; do say "code $code"; done
	say "fail ${f_step:-start} $f_svc $f_text"
}
finish() {
	[ "$mode" != send ] || journal "$1"
	# Clean up before the slow sync, so that a kill during it leaves no scratch files.
	[ -z "$locked" ] || empty_trash "$run" "$root/lock/new.$$" "$root/lock/$((locked - 1))"
	#@ ending
	[ -z "$kept_token" ] || {
		step sync - 20
		flush
	}
	unlock
	say "end $1"
	exit 0
}
die() {
	f_step=""
	record_failure "$@"
	failed
	finish refused
}
refuse() {
	failed
	finish refused
}
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac }
# Seconds since the machine started, without a process.
now() {
	read -r now _ </proc/uptime
	now=${now%%.*}
}
short_sleep() { sleep "$1" || sleep 1; }
# Whether mv supports -T here.
renames() { : >"$run/a" && mv -T -- "$run/a" "$run/b"; }
# Removes the temporary file of a failed write, and fails.
abandon() {
	rm -f -- "$1" 2>/dev/null
	return 1
}
# Replaces a small file atomically.
put() { printf "%s\n" "$2" >"$1.new" && mv -T -- "$1.new" "$1" || abandon "$1.new"; }
# Like put, but first syncs the content and all earlier writes.
put_safe() { printf "%s\n" "$2" >"$1.new" && flush && mv -T -- "$1.new" "$1" || abandon "$1.new"; }
# Syncs the file systems of $root and of the directories in $placed, waiting at most 20 seconds. sync cannot be killed,
# but GNU's timeout kills itself too. BusyBox's timeout execs its command, so an intermediate shell does the waiting.
flush() {
	IFS=$nl
	{
		[ "$gnu_timeout" ] && { timeout -s KILL 20 sync -f "$root" $placed || [ $? = 137 ]; } ||
			timeout 20 sh -c "{ sync -f \"\$@\" || sync; } & wait" sh "$root" $placed
	} >/dev/null 2>&1
	IFS=$ifs placed=""
}
# Other implementations are applets or links to a multi-call binary.
detect_gnu_timeout() {
	command -v timeout >&6 && read -r e <&6 || return 0
	case $e in /*) [ -L "$e" ] || [ "$e" -ef "${e%/*}/head" ] || gnu_timeout=1 ;; esac
}
# Reads the first error line on descriptor 6 into $e, and fails. This avoids a subshell, but the error output must fit
# in the pipe's buffer.
read_error() {
	echo >&6
	read -r e <&6
	[ -z "$e" ] || while read -r l <&6 && [ "$l" ]; do :; done
	return 1
}
# Reports a repair, up to 100 times.
repaired() {
	repairs=$((repairs + 1))
	[ $repairs -gt 100 ] || printf "mended %.1000s\n" "$1"
}
# Deletes directory trees, with extra time allowed.
sweep() {
	step tidy - 60
	rm -rf -- "$@"
}
unusable_root() { die start - "$root cannot be used: $1" "root-io ${2-}"; }
private() { [ -d "$1" ] || mkdir -m 700 "$1"; }
exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_directory() { [ -d "$1" ] && ! [ -L "$1" ]; }

# --- locking: if the highest number has no live owner, the process that links the next number holds the lock

# Sets $began to the start time of process $1; fails if it is not alive.
began() {
	began=""
	[ -r "/proc/$1/stat" ] && read -r began <"/proc/$1/stat" || return 1
	set -- ${began##*) }
	began=${20-}
	[ "${1-Z}" != Z ]
}
top() {
	top=0
	set +f
	for f in "$root"/lock/*; do
		f=${f##*/}
		case $f in *[!0-9]*) ;; *) [ "$f" -gt "$top" ] && top=$f ;; esac
	done
	set -f
}
# Sets $boot to the boot ID.
boot() {
	boot=-
	[ -r /proc/sys/kernel/random/boot_id ] && read -r boot </proc/sys/kernel/random/boot_id
}
# Whether a live process ($pid, $who) holds the lock. Sets $top to the highest lock number.
busy() {
	top=0 pid="" start="" b="" who=""
	[ ! -d "$root/lock" ] || top
	[ "$top" = 0 ] || read -r pid start b who <"$root/lock/$top"
	[ "$pid" ] && [ "$b" = "$boot" ] && began "$pid" && [ "$began" = "$start" ]
}
claim() { printf "%s\n" "$mine" >"$root/lock/new.$$" && ln "$root/lock/new.$$" "$root/lock/$n"; }
make_scratch() { mkdir -m 700 "$@" && mkfifo "$run/d" "$run/e" "$run/o1"; }
# A step that fails is repeated in a subshell, to capture its error.
lock() {
	[ -d "$root/lock" ] && [ -d "$releases" ] || e=$(mkdir -p "$root/lock" "$releases" 2>&1) || unusable_root "$e"
	boot
	began $$
	mine="$$ $began $boot $sender"
	now
	end=$((now + wait))
	while :; do
		if busy; then
			now
			[ "$now" -lt "$end" ] || die lock - "locked by process $pid: $who" locked
			short_sleep 0.2
			continue
		fi
		n=$((top + 1))
		claim || e=$(claim 2>&1) || {
			exists "$root/lock/$n" || die lock - "$root/lock cannot be written: ${e:-unknown error}" root-io
			continue
		}
		top
		[ "$top" = "$n" ] && break
		rm -f "$root/lock/$n"
	done
	locked=$n
	# A send that was killed during an install left its temporary file outside the root.
	if [ -f "$run/temporary" ] && IFS= read -r t <"$run/temporary"; then
		case ${t##*/} in .grid-*) rm -f -- "$t" ;; esac
	fi
	# Delete the leftovers of interrupted runs; finish deletes this run's. Earlier versions used releases/.new-NAME.
	set +f
	set --
	for f in "$root"/lock/* "$releases"/.new-* "$releases"/.old-* "$run"; do
		case $f in "$root/lock/$n" | "$root/lock/$((n - 1))" | "$root/lock/new.$$") ;; *) ! exists "$f" || set -- "$@" "$f" ;; esac
	done
	set -f
	[ $# = 0 ] || sweep "$@"
	set -- "$run"
	[ "$mode" != send ] || { set -- "$run" "$new" && made=1; }
	make_scratch "$@" || e=$({ rm -rf "$run" && make_scratch "$@"; } 2>&1) || unusable_root "$e"
	exec 5<>"$run/d" 6<>"$run/e"
	detect_gnu_timeout
	mark=$name$$
	[ -r /proc/sys/kernel/random/uuid ] && read -r mark </proc/sys/kernel/random/uuid
}
unlock() {
	[ "$locked" ] || return 0
	: >"$root/lock/$locked"
	locked=""
}
journal() {
	[ "$locked" ] || return 0
	# Rotate at 1 MiB. To save a process, only ten runs in a hundred check the size.
	case $locked in *0?) size=$(wc -c <"$root/log") && [ "$size" -gt 1048576 ] && mv -T "$root/log" "$root/log.1" ;; esac
	at=$(date -u +%Y-%m-%dT%H:%M:%SZ)
	umask 077
	printf "%s %s: %s %s\n" "$at" "$sender" "${digest:--}" "$1${f_step:+ ($f_step $f_svc $f_text)}" >>"$root/log"
	umask 022
}
show_log() {
	[ -f "$root/log" ] || return 0
	l=$(tail -n 20 "$root/log")
	IFS=$nl
	for l in $l; do printf "log %.1000s\n" "$l"; done
	IFS=$ifs
}

# --- commands of services

# Forwards the output of service $1 until $mark or end of file: the first and last lines, within $2 bytes. If the budget
# is too small, the last lines go to $run/held instead. Then reports the size on descriptor 5 and keeps draining, so
# that a background daemon neither blocks the send nor gets SIGPIPE.
#
# Input is read in blocks, because "read" takes one byte at a time; an appended "." preserves trailing newlines. $text
# holds pending lines. Input beyond 8 MiB is ignored. Avoid "%%" and "##" with "*" here: they take quadratic time.
relay() {
	exec 4>&- 6>&-
	n=0 whole=0 got=0 of=$1 room=$(($2 - 12000)) text=. from=+1
	[ "$room" -gt 0 ] || { room=0 && exec >"$run/held"; }
	while [ $got -lt 8388608 ] && part=$(dd bs=65536 count=1 5>&- | tr "\000" "?" && echo .) && [ "$part" != . ]; do
		text=${text%.}$part got=$((got + ${#part}))
		case $from$nl$text in
		*"$nl$mark$nl"*) whole=1 ;;
		+1"$nl"*"$nl"*) ;;
		*) [ ${#text} -gt 49152 ] || continue ;;
		esac
		[ $whole = 0 ] || break
		shorten
		[ $from = +1 ] || continue
		IFS=$nl
		set -- $text
		while [ $# -gt 1 ] && [ $n -lt $room ]; do out "$1" && shift; done
		[ $# -le 1 ] || from=22
		text="$*"
		IFS=$ifs
	done
	begins=$from from=+1
	# Most commands print nothing, which needs no extra process.
	if [ "$text" = "$nl$mark$nl." ]; then text=$mark.; else shorten; fi
	text=${text%.}
	IFS=$nl
	set -- $text
	IFS=$ifs
	while [ $begins = +1 ] && [ $# -gt 0 ] && [ "$1" != "$mark" ] && [ $n -lt $room ]; do out "$1" && shift; done
	k=0
	for l in "$@"; do
		[ "$l" != "$mark" ] || break
		k=$((k + 1))
	done
	[ $k -le 20 ] || {
		say "out $of [lines omitted]"
		shift $((k - 20))
	}
	for l in "$@"; do
		[ "$l" != "$mark" ] || break
		out "$l"
	done
	[ $whole = 1 ] || say "out $of [output truncated]"
	[ $room -gt 0 ] || n=0
	printf "%s\n" "$n" >&5
	exec cat >/dev/null 5>&-
}
# Truncates each line of $text, and keeps the lines that "tail -n $from" selects.
shorten() { text=$(printf "%s\n" "$text" | tr -s "\n" | cut -b-501 | tail -n $from); }
out() {
	printf "out %s %.500s\n" "$of" "$1"
	n=$((n + ${#1} + 80))
}
# Runs script $3 of service $1 in directory $4, with input $5 and a timeout of $2 seconds. Sets $why and $why_code on
# failure. Total output stays below 1 MB: after $most (default 700,000) bytes, only the last lines of failures are
# shown.
run() {
	cap=$((${most:-700000} - used))
	[ "$cap" -lt 65536 ] || cap=65536
	runs=$((runs + 1)) why_code=""
	[ -p "$run/o$runs" ] || mkfifo "$run/o$runs" || { why="failed to create a FIFO in $run" && return 1; }
	# Opening read-write never blocks. It stays open until the relay has answered, so that the relay finds a writer.
	exec 4<>"$run/o$runs"
	relay "$1" "$cap" <"$run/o$runs" &
	now
	at=$now
	(
		trap - HUP PIPE
		cd "$4" && GRID_RELEASE=$4 && export GRID_RELEASE && exec timeout -k 5 "$2" sh "$3"
	) <"$5" >&4 2>&1 4>&- 5>&- 6>&-
	rc=$?
	printf "\n%s\n" "$mark" >&4
	read -r n <&5 || read -r n <&5 || n=0
	exec 4>&-
	used=$((used + n))
	[ ! -s "$run/held" ] || mv -T "$run/held" "$run/said"
	[ $rc != 0 ] || {
		[ ! -f "$run/said" ] || rm "$run/said"
		return 0
	}
	# A command can also return timeout's exit codes by itself, so check the elapsed time.
	now
	why="command exited with $rc" why_code=exit-$rc
	case $rc in 124 | 137 | 143) [ $((now - at)) -lt "$2" ] || why="timed out after $2 s" why_code=timeout ;; esac
	[ "$most" ] || show_held
	return 1
}
# Prints the withheld output of a failed command.
show_held() {
	[ -f "$run/said" ] || return 0
	[ $used -gt 950000 ] || cat "$run/said"
	used=$((used + 12000))
	rm "$run/said"
}
# Like run, but retries until success or timeout. All attempts share one command's output budget; beyond it, only the
# last output is shown.
retry() {
	now
	most=$((used + 65536))
	[ $most -lt 700000 ] || most=700000
	end=$((now + $2)) pause=0.2 told="" told_code=""
	while :; do
		left=$((end - now))
		[ "$left" -gt 0 ] || left=1
		run "$1" "$left" "$3" "$4" "$5" && most="" && return 0
		# An earlier exit status is more informative than the final timeout.
		[ "$why_code" = timeout ] || told=$why told_code=$why_code
		now
		[ "$now" -lt "$end" ] || {
			why="still failing after $2 s; ${told:-$why}" why_code=${told_code:-$why_code}
			most=""
			show_held
			return 1
		}
		short_sleep $pause
		now
		case $pause in 0.2) pause=0.5 ;; *) pause=1 ;; esac
	done
}

# --- plans: services in apply order, then files, then installed files

# Appends standard input to $p. "read" is faster than cat only for short input.
read_all() {
	n=0
	while [ $n -lt 50 ] && IFS= read -r l; do p=$p$l$nl n=$((n + 1)); done
	[ $n -lt 50 ] || p=$p$(cat)
	p=${p%"$nl"}
}
# Loads plan $1 into $p, and its installed files into $i. The last two plans are cached. Subshells cannot fill the
# cache, so call this before them. Split plans with loops: "#*" patterns take quadratic time.
plan_of() {
	case $1 in
	"$plan_file") p=$plan i=$plan_i ;;
	"$other_file") p=$other_plan i=$other_i ;;
	*)
		p=""
		[ ! -f "$1" ] || read_all <"$1"
		cache_plan "$1" "$p"
		;;
	esac
}
cache_plan() {
	p=$2 i=""
	case $p in *"${nl}I$tab"*) i=$(lines I) ;; esac
	[ ${#p} -lt 32768 ] || p=$(without_files)
	other_file=$plan_file other_plan=$plan other_i=$plan_i plan_file=$1 plan=$p plan_i=$i
}
# Prints $p with "..." for its files, since a shell copies a variable at each use. Call it in a subshell.
without_files() {
	IFS=$nl
	for l in $p; do case $l in "F$tab"*) break ;; *) say "$l" ;; esac; done
	say ...
}
# Like plan_of, but $p has the files even of a large plan.
full_plan_of() {
	plan_of "$1"
	case $p in *"$nl...") p=$(cat "$1") ;; esac
}
# Whether release $1 has a valid plan, which may be empty.
whole() {
	plan_of "$releases/$1/plan"
	case $p$nl in "plan 1$nl"*) ;; *) return 1 ;; esac
}
# Prints the lines of $p of kind $1. Changes IFS, so call it in a subshell.
lines() {
	IFS=$nl
	for l in $p; do case $l in "$1$tab"*) say "$l" ;; esac; done
}
# Empties the cache of plans.
plans_moved() { plan_file="" other_file=""; }
# Updates the cache of plans after $new became the release $digest.
plan_placed() {
	case $plan_file in "$new/plan") plan_file=$releases/$digest/plan ;; "$releases/$digest/plan") plan_file="" ;; esac
	case $other_file in "$new/plan") other_file=$releases/$digest/plan ;; "$releases/$digest/plan") other_file="" ;; esac
}
# Sets $r to the service lines of release $1.
# S name steps list loads applies others test load apply check remove
# F mode owner service path
# I mode owner hash service install path
services_of() {
	plan_of "$releases/$1/plan"
	r=""
	case $p in "plan 1$nl"*) ;; *) return ;; esac
	IFS=$nl
	for l in ${p#plan 1}; do
		case $l in "S$tab"*) r=$r$l$nl ;; *) break ;; esac
	done
	IFS=$ifs
}
reversed() {
	r=""
	IFS=$nl
	for l in $1; do r=$l$nl$r; done
	IFS=$ifs
}
# Parses a service line.
service() {
	IFS=$tab
	set -- $1
	IFS=$ifs
	s=$2 steps=$3 list=$4 d_load=$5 d_apply=$6 d_other=$7 m_test=$8 m_load=$9
	shift 9
	m_apply=$1 m_check=$2 m_remove=$3
}
named() { s=${line#*"$tab"} s=${s%%"$tab"*}; }
does() { case $steps in *"$1"*) ;; *) return 1 ;; esac }
# The line of service $2 among lines $1, into $found.
find() {
	IFS=$nl
	for found in $1; do case $found in "S$tab$2$tab"*) IFS=$ifs && return ;; esac; done
	IFS=$ifs found=""
	return 1
}

# --- files

# Verifies directory $1 against the sums and plan in directory $2. Lists in $wrong the files that are missing or have a
# different content, mode or owner. $3 is "other" unless the release is $digest.
verify() {
	wrong=""
	e=$(cd "$1" && printf "%s  ./sums\n" "$sums" | sha256sum -c - "$2/sums") || {
		IFS=$nl
		for l in $e; do case $l in *": OK") ;; *) l=${l#./} && wrong=$wrong${l%: FAILED*}$nl ;; esac done
		IFS=$ifs
		[ "$wrong" ] || wrong=sums$nl
	}
	us=""
	[ $# = 2 ] && [ "$batches" ] && (cd "$1" && read_owner . && each_batch batch_matches) || each F "$2/plan" "$1"
	[ -z "$wrong" ]
}
# Calls function $1 with the paths of each batch, after setting $hex, $owner and $origin. Call it in a subshell.
each_batch() {
	action=$1 IFS=$nl
	for batch in $batches; do
		IFS=$tab
		set -- $batch
		hex=$1 owner=$2 origin=$3
		shift 3
		"$action" "$@" || return 1
	done
}
# Whether the files have mode $hex and $owner. Name lookups are slow, so all files are compared with the first by ID.
# shellcheck disable=SC2317 # called by each_batch
batch_matches() {
	case $owner in -) owner=$us ;; *:*) ;; *) owner=$owner:${us#*:} ;; esac
	first=$(stat -c "%f %u:%g$nl %f %U:%G %f %u:%g %f %U:%g %f %u:%G " -- "$1")
	case $first in *" $hex $owner "*) first=${first%"$nl"*} ;; *) return 1 ;; esac
	# The two orders are equal only if every line is $first.
	[ $# = 1 ] || { got=$(stat -c "%f %u:%g" -- "$@") && [ "$first$nl$got" = "$got$nl$first" ]; } || return 1
	[ "$hex" != a1ff ] || for path; do has_target . "$path" || return 1; done
}
# Whether symbolic link $2 of release directory $1 has its recorded target. Only a dangling link needs a process.
has_target() {
	target=""
	IFS= read -r target <"$1/links/$2"
	[ "$1/$2" -ef "$1/${2%/*}/$target" ] || [ "$(readlink "$1/$2")" = "$target" ]
}
# shellcheck disable=SC2317 # called by each_batch
link_batch() { [ "$origin" = new ] || cp -lP --parents -- "$@" "$new"; }
# shellcheck disable=SC2317 # called by each_batch
own_batch() {
	[ "$owner" != - ] && [ "$origin$transfer" != samedelta ] || return 0
	chown -h -- "$owner" "$@" || return 1
	[ $((0x$hex & 07000)) = 0 ] || chmod "$(printf %o $((0x$hex & 07777)))" "$@"
}
# Sets $us to the owner and group of $1, numeric if either has no name.
read_owner() {
	us=$(stat -c %U:%G "$1")
	case $us in *UNKNOWN*) us=$(stat -c %u:%g "$1") ;; esac
}
# Checks the modes and owners of the files of kind $1 in plan $2, relative to directory $3, and adds mismatches to
# $wrong. Works in batches of 200, and file by file only if a batch differs.
each() {
	where=$3 kind=$1 some=""
	full_plan_of "$2"
	set --
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
		[ "$hex" != a1ff ] || has_target "$where" "$path" || wrong=$wrong${path#./}$nl
		set -- "$@" "$path"
		some=$some$l$nl
		[ $# -lt 200 ] || {
			compare "$@"
			set --
			some=""
		}
	done
	[ $# = 0 ] || compare "$@"
	IFS=$ifs
}
# Parses a file line.
entry() {
	case $1 in "$kind$tab"*) ;; *) return 1 ;; esac
	x=$IFS IFS=$tab
	set -- $1
	IFS=$x hex=${2-} owner=${3-}
	case $owner in -) owner=$us ;; *:*) ;; *) owner=$owner:${us#*:} ;; esac
	if [ "$kind" = F ]; then owns=${4-} path=./${5-}; else hash=${4-} owns=${5-} path=${6-} from=${7-}; fi
	[ "$kind" = I ] && kept_permissions || return 0
	hex=$k_hex
	[ "$k_owner" = - ] || owner=$k_owner
}
compare() {
	[ "$us" ] || set -- . "$@"
	got=$(cd "$where" && stat -c "%f %U:%G" -- "$@")$nl want=""
	[ "$us" ] || {
		us=${got%%"$nl"*} got=${got#*"$nl"}
		us=${us#* }
		case $us in *UNKNOWN*) read_owner "$where" ;; esac
	}
	for l in $some; do entry "$l" && want="$want$hex $owner$nl"; done
	[ "$got" = "$want" ] && return
	for l in $some; do
		entry "$l"
		case $nl$wrong in *"$nl${path#./}$nl"*) continue ;; esac
		got=$(cd "$where" && stat -c "%f %U:%G %f %u:%g %f %U:%g %f %u:%G" -- "$path")
		case " $got " in *" $hex $owner "*) ;; *) wrong=$wrong${path#./}$nl ;; esac
	done
}
# Sets the owners of the new release's files.
own() {
	[ "${has_owners-1}" = 1 ] || return 0
	[ "$batches" ] && (cd "$new" && each_batch own_batch) && return
	full_plan_of "$new/plan"
	kind=F us=- last=- e=""
	set --
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
		o=${owner%:-}
		if [ $# -gt 0 ] && { [ "$o" != "$last" ] || [ $# = 200 ]; }; then
			e=$(cd "$new" && chown -h -- "$last" "$@" 2>&1) || break
			set --
		fi
		last=$o e=""
		[ "$o" = - ] || set -- "$@" "$path"
	done
	IFS=$ifs
	[ -z "$e" ] || die verify - "failed to change the owner to $last: $e" chown
	[ $# = 0 ] || e=$(cd "$new" && chown -h -- "$last" "$@" 2>&1) || die verify - "failed to change the owner to $last: $e" chown
	# chown clears the setuid and setgid bits.
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
		[ "$owner" = - ] || [ $((0x$hex & 07000)) = 0 ] || (cd "$new" && chmod "$(printf %o $((0x$hex & 07777)))" "$path")
	done
	IFS=$ifs
}
# Receives $2 bytes of tar, "delta" or "all", into $new.
receive() {
	plans_moved
	[ "$made" ] || e=$({ rm -rf "$new" && mkdir -m 700 "$new"; } 2>&1) || die unpack - "$e" root-io
	made=""
	say "want $1"
	e=$(head -c "$2" | {
		tar -xpomf - -C "$root" 2>&1 || {
			# Drain the rest, so that it is not read as the start of the next archive.
			[ "$1" = all ] || cat >/dev/null
			false
		}
	}) || {
		[ "$1" = delta ] || die unpack - "${e:-tar failed}" root-io
		# A link target is missing, or the disk is full, which the full transfer then reports.
		return 1
	}
	#@ unpacked
	transfer=$1
	[ -z "${new_plan-}" ] || cache_plan "$new/plan" "$new_plan"
	[ -z "$batches" ] || step unpack - 60
	if [ "$1" = all ]; then
		carry
	elif [ "$batches" ]; then
		(cd "$releases/$cur" && each_batch link_batch) || return 1
	fi
	own
	step verify - 0
	verify "$new" "$new"
}
# Adds the service that owns file $1 of a release to $drifted.
drift() {
	case $1 in services/* | commands/* | installs/*) e=${1#*/} ;; *) return 0 ;; esac
	has "$drifted" "${e%%/*}" || drifted="$drifted ${e%%/*}"
}
# Adds the services with modified files in the current release to $drifted.
edited() {
	step verify - 0
	verify "$releases/$cur" "$releases/$cur" other
	IFS=$nl
	for l in $wrong; do drift "$l"; done
	IFS=$ifs
}
# Links the files that the controller lacks from the current release.
carry() {
	[ "$cur" = - ] && return
	full_plan_of "$new/plan"
	kind=F us=-
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
		exists "$new/$path" || { mkdir -p "$new/${path%/*}" && ln "$releases/$cur/$path" "$new/$path"; }
	done
	IFS=$ifs
}
unverified() {
	stat -c %f "$root" >/dev/null || die start - "this machine lacks: stat with -c" missing-tools
	die verify - "$1 ${wrong%%"$nl"*} is modified or missing"
}

# --- permissions that an installed file keeps from the file it replaced
#
# They depend on the machine, so they are stored beside the plan. A line has: the resulting mode (as in the plan), the
# mode of the replaced file (octal), its UID:GID, the path. "-": not kept.

read_permissions() {
	permissions=""
	[ ! -f "$1/.permissions" ] || while IFS= read -r k_line; do permissions=$permissions$k_line$nl; done <"$1/.permissions"
}
# Looks $path up in $permissions: $k_hex, $k_mode, $k_owner. IFS must be a newline.
kept_permissions() {
	k_mode=- k_owner=-
	case $permissions in *"$tab$path$nl"*) ;; *) return 1 ;; esac
	for k_line in $permissions; do case $k_line in *"$tab$path") break ;; esac done
	IFS=$tab
	set -- $k_line
	IFS=$nl k_hex=$1 k_mode=${2--} k_owner=${3--}
}
# Reads $k_mode and $k_owner from the file at $path, where they differ from the defaults.
existing_permissions() {
	k_mode=- k_owner=-
	[ -f "$path" ] && e=$(stat -L -c "%a$nl%u:%g" -- "$path" "$run") || return 0
	set -- $e
	[ $((0$1 & 0644)) = $((0644)) ] || k_mode=$1
	[ "$owner" = - ] && [ "$2" != "$4" ] || return 0
	# An unprivileged login can keep the group at most.
	true >"$run/owner"
	for k_owner in "$2" "${4%:*}:${2#*:}" -; do [ "$k_owner" = - ] || ! chown "$k_owner" "$run/owner" || break; done
	[ "$k_owner" = "$2" ] || say "note $path cannot keep its owner $2: the login is not permitted to set it"
}
# Records the permissions for release $1, which follows release $2. A declared mode or owner replaces the kept one.
record_permissions() {
	both "$1" "$2"
	[ "$i" ] || return 0
	read_permissions "$releases/$2"
	inherited=$permissions record=""
	IFS=$nl
	for l in $i; do
		alive verify
		permissions=""
		entry "$l"
		permissions=$inherited
		if installed "$path"; then kept_permissions; else existing_permissions; fi
		[ "$owner" = - ] || k_owner=-
		[ "$k_mode" = - ] || case $nl$declared_modes$nl in
		*"$nl$path$nl"*) k_mode=- ;;
		*) hex=$(printf %x $((0x$hex & (0100000 | 0$k_mode)))) ;;
		esac
		[ "$k_mode$k_owner" = -- ] || record=$record$hex$tab$k_mode$tab$k_owner$tab$path$nl
	done
	IFS=$ifs
	read_permissions "$releases/$1"
	[ "$record" != "${permissions#"$nl"}" ] || return 0
	step sync - 20
	put_safe "$releases/$1/.permissions" "${record%"$nl"}" 2>&6 || read_error || write_failed "the permissions of installed files"
}

# --- installed files

# Sets $i to the installed files of release $1, and $theirs to those of release $2.
both() {
	plan_of "$releases/$2/plan"
	theirs=$i
	plan_of "$releases/$1/plan"
	kind=I us=-
}
# Installs the missing or modified files of release $1. Files of release $2 need no backup. $3 is "fresh" on the first
# attempt. Lists the written paths in $wrong and their services in $drifted.
install_all() {
	wrong="" rel=$releases/$1
	both "$1" "$2"
	[ "$i" ] || return 0
	alive install
	read_owner "$run"
	IFS=$nl
	[ "$3" != fresh ] || for l in $i; do
		entry "$l"
		installed "$path" || {
			! exists "$root/saved$path" || rm -f -- "$root/saved$path"
			save "$path" || return 1
		}
	done
	verify_installed "$rel"
	IFS=$nl
	for l in $i; do
		entry "$l"
		case $nl$wrong in *"$nl$path$nl"*) ;; *) continue ;; esac
		clear_path "$path" || return 1
		if installed "$path"; then drifted="$drifted $owns"; else save "$path" || return 1; fi
		place "$rel/./$from" "$path" || return 1
	done
	IFS=$ifs
}
# Adds the missing or modified installed files of release directory $1 to $wrong.
verify_installed() {
	read_permissions "$1"
	kind=I
	e=$(sums_of_installed "$1" | sha256sum -c) || {
		IFS=$nl
		for l in $e; do case $l in *": OK") ;; *) wrong=$wrong${l%: FAILED*}$nl ;; esac done
		IFS=$ifs
	}
	each I "$1/plan" /
}
sums_of_installed() {
	plan_of "$1/plan"
	IFS=$nl
	for l in $i; do entry "$l" && printf "%s  %s\n" "$hash" "$path"; done
}
# Whether the other release ($theirs) installs $1.
installed() {
	case $theirs in *"$tab$1$tab"*) ;; *) return 1 ;; esac
}
# Uninstalls the other release's files that block path $1: a file in place of a parent directory, or files in a
# directory at $1, which is removed once empty.
clear_path() {
	[ ! -d "${1%/*}/" ] || [ -d "$1" ] || return 0
	for m in $theirs; do
		m=${m#I"$tab"*"$tab"*"$tab"*"$tab"*"$tab"}
		m=${m%"$tab"*}
		case $1 in
		"$m"/*) uninstall "$m" || return 1 ;;
		*)
			case $m in "$1"/*) ;; *) continue ;; esac
			uninstall "$m" || return 1
			while m=${m%/*} && rmdir -- "$m" && [ "$m" != "$1" ]; do :; done
			;;
		esac
	done
}
placed() { case $nl$placed in *"$nl$1$nl"*) ;; *) placed=$placed$1$nl ;; esac }
# Names the temporary file in directory $1, into $t, and records it for the next holder of the lock.
temporary() {
	t=$1.grid-$name
	say "$t" >"$run/temporary"
}
place() {
	alive install
	dir=${2%/*}/
	[ -d "$2" ] && ! [ -L "$2" ] && { IFS=$ifs && record_failure install "$owns" "$2 is a directory" obstructed || return 1; }
	temporary "$dir"
	placed "$dir"
	e=$({ mkdir -p "$dir" && umask 077 && cp -- "$1" "$t" && chown -- "$owner" "$t" && chmod "$(printf %o $((0x$hex & 07777)))" "$t" && mv -T -- "$t" "$2"; } 2>&1) && return
	rm -f -- "$t"
	IFS=$ifs
	record_failure install "$owns" "$2: $e"
}
# Whether path $1 has a backup. Backups stay until a release without the path is active, so a restore can be repeated.
saved() { [ -L "$root/saved$1" ] || { [ -e "$root/saved$1" ] && ! [ -d "$root/saved$1" ]; }; }
forget_saved() {
	both "$1" "$2"
	IFS=$nl
	for l in $i; do
		entry "$l"
		! installed "$path" && saved "$path" && rm -f -- "$root/saved$path"
	done
	IFS=$ifs
}
# Backs up path $1, reading it under the prefix $2 if given.
save() {
	alive install
	o=${2-}$1
	exists "$o" || return 0
	saved "$1" && return 0
	[ -d "$o" ] && ! [ -L "$o" ] && return 0
	e=$({ private "$root/saved" && mkdir -p "$root/saved${1%/*}" && cp -pP -- "$o" "$run/saved" && flush && mv -T -- "$run/saved" "$root/saved$1"; } 2>&1) && return
	IFS=$ifs
	record_failure install - "failed to back up $1: $e"
}
# Adopts the backups from previous root $1 for files that were installed from there. Runs just before activation, so
# that an earlier rollback restores the files as this send found them.
inherit() {
	plan_of "$1/current/plan"
	theirs=$i
	plan_of "$releases/$digest/plan"
	kind=I us=-
	IFS=$nl
	for l in $i; do
		entry "$l"
		installed "$path" || continue
		rm -f -- "$root/saved$path"
		save "$path" "$1/saved" || return 1
	done
	IFS=$ifs
}
# Removes an installed file, or restores its backup.
uninstall() {
	alive install
	[ -d "$1" ] && ! [ -L "$1" ] && return 0
	exists "$1" || saved "$1" || return 0
	placed "${1%/*}/"
	if saved "$1"; then
		temporary "${1%/*}/"
		# A failed restore is harmless if the original was never replaced.
		e=$({ mkdir -p "${1%/*}/" && cp -pP -- "$root/saved$1" "$t" && mv -T -- "$t" "$1"; } 2>&1) || abandon "$t" || cmp -s "$root/saved$1" "$1"
	else
		e=$(rm -f -- "$1" 2>&1)
	fi || { IFS=$ifs && record_failure install - "$1: $e"; }
}
# Uninstalls the files that release $1 has and $2 lacks: those of service $3 or, if it is empty, of the services in $4.
uninstall_left() {
	both "$1" "$2"
	IFS=$nl
	for l in $i; do
		case $l in *"$tab$3$tab/"*) ;; *) [ -z "$3" ] || continue ;; esac
		entry "$l"
		installed "$path" && continue
		[ "$3" ] || find "$4" "$owns" || continue
		uninstall "$path" || return 1
	done
	IFS=$ifs
}

# --- service steps: call "service LINE" first; $1 is the service's release

# Reads the incoming release's metadata file .$1 into $with.
with() {
	with=""
	[ ! -f "$releases/$digest/.$1" ] || read -r with <"$releases/$digest/.$1"
}
load() {
	it=$releases/$1/commands/$s
	l_list=$releases/$1/$list
	kept=$root/lists/$1/$s
	[ -f "$kept/list" ] && it=$kept l_list=$kept/list
	load_from "$root/current" "$l_list"
}
# Loads and verifies grant list $2, running in release directory $1.
load_from() {
	step load "$s" "$m_load"
	#@ load
	run "$s" "$m_load" "$it/load" "$1/services/$s" "$2" || record_failure load "$s" "$why" "$why_code" || return 1
	#@ loaded
	[ -f "$it/verify" ] || return 0
	step read-back "$s" "$m_load"
	retry "$s" "$m_load" "$it/verify" "$1/services/$s" "$2" || record_failure check "$s" "the grant list was loaded, but verification failed: $why" "read-back $why_code"
}
apply() {
	if does a; then
		step apply "$s" "$m_apply"
		#@ apply
		run "$s" "$m_apply" "$releases/$1/commands/$s/apply" "$root/current/services/$s" /dev/null || record_failure apply "$s" "$why" "$why_code" || return 1
		#@ applied
	fi
	# find_in_use recovers from a missing line.
	append_in_use "$s $d_apply $1$nl" || :
}
has_closed_account() {
	with shut-out
	has "$with" "$1/$s"
}
check() {
	does c || return 0
	if has_closed_account "$1"; then
		report "note skipped the check of $s: one of its accounts is closed"
		return
	fi
	step check "$s" "$m_check"
	retry "$s" "$m_check" "$releases/$1/commands/$s/check" "$root/current/services/$s" /dev/null || record_failure check "$s" "$why" "$why_code"
}
# Closes the provider's accounts, unless they remain in use.
close_accounts() {
	it=$releases/$1/commands/$s
	does l && [ -f "$it/empty" ] || return 0
	with goes-on
	if has "$with" "$s"; then
		say "note $s is still provided at the same host: its accounts stay open"
	else
		load_from "$releases/$1" "$it/empty"
	fi
}
# Closes accounts during a rollback. A provider that never got a grant list is skipped, as it may not be running. A
# failed load may have opened some accounts, so closing them is attempted.
undo_grants() {
	if has "$loaded" "$s"; then
		close_accounts "$digest"
	elif [ "$t_load" = "*" ] || has "$t_load" "$s"; then
		b=$f_step
		close_accounts "$digest" || {
			say "note $s may still have open accounts: ${f_text:-$why}"
			[ "$b" ] || f_step="" f_svc=- f_text=""
		}
	fi
}
# Closes a service's accounts, runs its remove command and uninstalls its files. $2 is the release that stays.
leave() {
	it=$releases/$1/commands/$s
	close_accounts "$1" || ignore_if_forgotten "closing its accounts" || return 1
	if does r; then
		step remove "$s" "$m_remove"
		#@ remove
		run "$s" "$m_remove" "$it/remove" "$releases/$1/services/$s" /dev/null || record_failure remove "$s" "$why" "$why_code" || ignore_if_forgotten "its remove command" || return 1
		#@ removed
	elif does a; then
		say "note $s has no remove command: its processes may still be running"
	fi
	uninstall_left "$1" "$2" "$s" ""
}
# Ignores the failure of step $1 for a forgotten service.
ignore_if_forgotten() {
	with said-gone
	has "$with" "$s" && [ "$f_svc" = "$s" ] || return 1
	say "note removed forgotten service $s, although $1 failed ($f_text)"
	f_step="" f_svc=- f_text=""
}

# --- pruning
#
# A daemon keeps the directory in which its service was applied as its working directory, or remembers the physical
# path. So that directory stays, with its inode and path, until the service is next applied or removed. The rest of its
# release is deleted.

# The file is private, since an apply digest is derived from secrets.
append_in_use() {
	umask 077
	printf %s "$1" >>"$root/in-use"
	umask 022
}
# Lists the directories in use as RELEASE/SERVICE in $in_use, and compacts the file in-use.
find_in_use() {
	in_use="" recorded="" record=""
	[ ! -f "$root/in-use" ] || while read -r l; do recorded=$recorded$l$nl; done <"$root/in-use"
	services_of "$cur"
	IFS=$nl
	for line in $r; do
		service "$line"
		key="$s $d_apply" listed="" dirs=""
		IFS=$nl
		for l in $recorded; do case $l in "$key "*) listed=${l#"$key "} ;; esac done
		IFS=$ifs
		for d in $listed; do [ ! -d "$releases/$d/services/$s" ] || dirs="$dirs $d"; done
		[ "$dirs" ] || possibly_in_use
		for d in $dirs; do in_use="$in_use $d/$s"; done
		record=$record$key$dirs$nl
	done
	IFS=$ifs
	[ "$record" = "$recorded" ] || { [ -z "$recorded" ] || true >"$root/in-use" && append_in_use "$record"; }
}
# Without a record (earlier versions of grid wrote none), service $s may run in any release that has its current files:
# into $dirs.
possibly_in_use() {
	set +f
	set -- "$releases"/*
	set -f
	for d; do
		[ -d "$d/services/$s" ] || continue
		services_of "${d##*/}"
		find "$r" "$s" && service "$found" && [ "$s $d_apply" = "$key" ] && dirs="$dirs ${d##*/}"
	done
}
is_in_use() { case $in_use in *" $1/"*) ;; *) return 1 ;; esac }
# Adds release $1 to $trash, except for the directories in $in_use.
prune() {
	pruned=$releases/$1
	is_in_use "$1" || {
		trash=$trash$pruned$nl
		return
	}
	[ -f "$pruned/.pruned" ] || true >"$pruned/.pruned"
	set +f
	set -- "$pruned"/.[!.]* "$pruned"/* "$pruned"/services/*
	set -f
	for part; do
		case ${part#"$pruned"/} in
		.pruned | plan | services | *"$nl"*) continue ;;
		services/*) ! has "$in_use" "${pruned##*/}/${part##*/}" || { refresh_list "${part##*/}"; continue; } ;;
		esac
		! exists "$part" || trash=$trash$part$nl
	done
}
# The grant list of provider $1 changes without an apply and holds secrets of other services, so $pruned gets the
# current list.
refresh_list() {
	set +f
	set -- "$1" "$pruned/services/$1"/grants.*
	set -f
	[ -f "$2" ] || return 0
	services_of "${pruned##*/}"
	find "$r" "$1" && service "$found" && [ "$list" != - ] || return 0
	[ "$pruned/$list" -ef "$releases/$cur/$list" ] || ln -f "$releases/$cur/$list" "$pruned/$list" || rm -f "$pruned/$list"
}
# Prunes release $1 now.
discard() {
	find_in_use
	prune "$1"
	empty_trash
}
# Moves the contents of directory $1 into $2, keeping the directories that $2 already has.
merge() {
	set +f
	for part in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		set -f
		exists "$part" || continue
		into=$2/${part##*/}
		alive unpack
		if is_directory "$part" && is_directory "$into"; then
			merge "$part" "$into" || return 1
		elif [ -L "$into" ] || ! [ "$part" -ef "$into" ]; then
			if exists "$into" && { [ -d "$part" ] || [ -d "$into" ] || [ -L "$into" ]; }; then rm -rf -- "$into" 2>/dev/null; fi
			mv -fT -- "$part" "$into" || return 1
		fi
	done
}
# Makes $new the release $digest. A reverted change brings back a release in which services may still run.
place_release() {
	printf "%s\n" "$old" >"$new/.previous" || return 1
	if is_in_use "$digest"; then
		discard "$digest" 2>/dev/null
		merge "$new" "$releases/$digest" && rm -f "$releases/$digest/.pruned"
	else
		[ ! -d "$releases/$digest" ] || mv -T "$releases/$digest" "$releases/.old-$name"
		mv -T "$new" "$releases/$digest"
	fi
}

# --- activation and rollback

switch() {
	step switch - 0
	cur=$1
	[ "$leads" = "releases/$1" ] && return
	{ ln -sfn "releases/$1" "$run/current" && mv -T -- "$run/current" "$root/current"; } 2>&6 || read_error || record_failure switch - "$e" || return 1
	leads=releases/$1
}
put_token() {
	step sync - 20
	put_safe "$root/token" "$token" 2>&6 || read_error || write_failed "the token" || refuse
	kept_token=1
}
# Marks the current release as fully active.
mark() {
	flush_placed
	{ printf "%s\n" "$sender" >"$releases/$cur/.applied"; } 2>&6 && return
	rm -f "$releases/$cur/.applied"
	read_error || write_failed "the .applied marker"
}
# Syncs installed files before they are acknowledged and their backups are deleted.
flush_placed() {
	[ "$placed" ] || return 0
	step sync - 20
	flush
}
write_failed() { record_failure switch - "$1 cannot be written: ${e:-unknown error}" root-io; }
# Activates $digest, which is already current and follows $old. With $all set, unchanged services are applied too.
forward() {
	services_of "$digest"
	ours=$r
	services_of "$old"
	theirs_s=$r
	step install - 20
	fresh=fresh
	[ $all = 0 ] || fresh=again
	install_all "$digest" "$old" $fresh || return 1
	#@ installed
	uninstall_left "$old" "$digest" "" "$ours" || return 1
	IFS=$nl
	for line in $ours; do
		IFS=$ifs
		was="" w_load=- w_apply=- w_other=-
		named
		find "$theirs_s" "$s" && was=$found
		if [ "$was" ]; then
			service "$was"
			w_load=$d_load w_apply=$d_apply w_other=$d_other
		fi
		service "$line"
		loads=0 applies=0 checks=0 reloads=0
		[ "$all" = 0 ] && [ "$w_load" = "$d_load" ] && ! exists "$root/lists/$old/$s" || loads=1
		[ "$all" = 0 ] && [ "$w_apply" = "$d_apply" ] || applies=1
		[ "$w_other" = "$d_other" ] || checks=1
		does l || loads=0
		[ $applies = 1 ] || ! has "$drifted" "$s" || {
			applies=1
			repaired "$s: one of its files had drifted"
		}
		# Reload after an apply: the loader may have changed, or a restart may have lost the accounts.
		[ $applies = 1 ] && [ "$was" ] && [ "$all" = 0 ] && does l && reloads=1
		# A running provider loads first, so that a failed apply cannot block a revocation. A new one starts first.
		[ $loads = 1 ] && [ "$was" ] && [ "$all" = 0 ] && { forward_load || return 1; }
		if [ $applies = 1 ]; then
			t_apply="$t_apply $s"
			apply "$digest" && check "$digest" || return 1
		fi
		[ $loads = 1 ] && { [ -z "$was" ] || [ "$all" = 1 ]; } && { forward_load || return 1; }
		[ $reloads = 0 ] || forward_reload || return 1
		if [ $applies = 0 ] && [ "$loads$checks" != 00 ]; then check "$digest" || return 1; fi
		[ $applies = 0 ] || report "applied $s"
	done
	IFS=$ifs
	reversed "$theirs_s"
	IFS=$nl
	for line in $r; do
		IFS=$ifs
		service "$line"
		find "$ours" "$s" && continue
		t_load="$t_load $s" t_apply="$t_apply $s"
		leave "$old" "$digest" || return 1
		report "removed $s"
	done
	IFS=$ifs
	if [ -f "$releases/$digest/.former" ]; then
		while IFS= read -r f; do inherit "$f" || return 1; done <"$releases/$digest/.former"
	fi
	#@ before-applied
	mark || return 1
	#@ after-applied
	tidy
}
forward_load() {
	forward_reload || return 1
	loaded="$loaded $s"
}
# Loads a grant list without marking it to be kept after a rollback.
forward_reload() {
	t_load="$t_load $s"
	load "$digest" || return 1
	# Printing fails if the controller has disconnected.
	has "$loaded" "$s" || report "loaded $s" || :
}
# Prunes all but the current and previous releases, and the kept grant lists of all but the current one. If no service
# remains, the previous release is pruned too, to delete its secrets.
tidy() {
	services_of "$cur"
	[ "$r" ] || old=-
	[ ! -f "$releases/$cur/.broken" ] || rm -f "$releases/$cur/.broken"
	forget_saved "${old:--}" "$cur"
	[ ! -f "$releases/$old/.pruned" ] || old=-
	find_in_use
	set +f
	for f in "$releases"/* "$releases"/.old-*; do has "$cur ${old:--}" "${f##*/}" || ! exists "$f" || prune "${f##*/}"; done
	set +f
	for f in "$root"/lists/*; do [ "$f" = "$root/lists/$cur" ] || ! exists "$f" || rm -rf "$f"; done
	set -f
	# Delete now after a recovery, because the send that follows may recreate one of these releases.
	[ $settling = 0 ] || empty_trash
}
empty_trash() {
	[ -z "$trash" ] || step tidy - 60
	IFS=$nl
	rm -rf -- $trash "$@"
	IFS=$ifs trash=""
}
# Saves the grant list that service $1 loaded from $digest, for use with $old.
keep() {
	find "$theirs_s" "$1" || return 1
	service "$found"
	does l || return 1
	find "$ours" "$1" && service "$found"
	d=$releases/$digest
	rm -rf "$run/l"
	mkdir -m 700 "$run/l" && cp -p "$d/$list" "$run/l/list" && cp -p "$d/commands/$s/load" "$d/manifest.json" "$run/l/" || return 1
	[ ! -f "$d/commands/$s/verify" ] || cp -p "$d/commands/$s/verify" "$run/l/" || return 1
	private "$root/lists" && mkdir -p "$root/lists/$old" || return 1
	rm -rf "$root/lists/$old/$s"
	mv -T "$run/l" "$root/lists/$old/$s"
}
# Rolls back to $old ("-" for no release). $t_load and $t_apply list the affected services ("*" for all), and $loaded
# the grant lists to keep. Continues after errors, and fails at the end.
back() {
	services_of "$digest"
	ours=$r
	services_of "$old"
	theirs_s=$r
	back=0 stay="" lost=""
	why_step=$f_step why_svc=$f_svc why_text=$f_text
	step roll-back - 20
	put_safe "$root/undo" "$digest $old$nl$why_step $why_svc $why_text$nl$loaded$nl$t_load$nl$t_apply"
	#@ undo
	for s in $loaded; do keep "$s" && stay="$stay $s"; done
	f_step=""
	reversed "$ours"
	IFS=$nl
	for line in $r; do
		IFS=$ifs
		named
		if find "$theirs_s" "$s"; then
			# If the service was not a provider before, close its new accounts.
			service "$found"
			does l || { service "$line" && undo_grants; } || back=1
			continue
		fi
		service "$line"
		has "$t_load $t_apply" "$s" || [ "$t_load" = "*" ] || { uninstall_left "$digest" "$old" "$s" "" || back=1; continue; }
		has "$loaded" "$s" || {
			undo_grants
			case $steps in *l*) steps=${steps%l*}${steps#*l} ;; esac
		}
		leave "$digest" "$old" || back=1
	done
	IFS=$ifs
	#@ back-left
	if [ "$old" = - ]; then
		rm -f "$root/current" || back=1
		cur=- leads=""
	else
		switch "$old" || back=1
		#@ back-switched
		install_all "$old" "$digest" again || back=1
		uninstall_left "$digest" "$old" "" "$theirs_s" || back=1
	fi
	IFS=$nl
	for line in $theirs_s; do
		IFS=$ifs
		service "$line"
		again=0
		if [ "$t_load" = "*" ] || has "$t_apply" "$s"; then
			again=1
			apply "$old" && check "$old" || back=1
		fi
		does l || continue
		[ $again = 1 ] || has "$t_load" "$s" || continue
		[ $again = 0 ] && has "$stay" "$s" && continue
		load "$old" || {
			back=1
			lost="$lost $s"
			stay=$(for k in $stay; do [ "$k" = "$s" ] || say "$k"; done)
		}
	done
	IFS=$ifs
	#@ back-applied
	if [ $back = 0 ]; then
		f_step=$why_step f_svc=$why_svc f_text=$why_text
		finish_rollback
	fi
	return $back
}
finish_rollback() {
	flush_placed
	for s in $stay; do report "kept $s"; done
	rm -f "$root/undo"
	forget_saved "$digest" "$old"
	discard "$digest"
	plans_moved
}
# Completes or rolls back an interrupted send. If both fail, the previous release becomes current and is marked broken,
# and grant lists that failed to load are marked unknown.
recover() {
	aside=${digest-} failed_back=0 settling=1
	if [ -f "$root/undo" ]; then
		say settling
		say "note resuming an interrupted rollback"
		{
			read -r digest old
			read -r f_step f_svc f_text
			read -r loaded
			read -r t_load
			read -r t_apply
		} <"$root/undo"
		back || failed_back=1
		journal "rolled back again"
	elif [ "$cur" != - ] && ! [ -f "$releases/$cur/.applied" ] && ! [ -f "$releases/$cur/.broken" ]; then
		say settling
		say "note resuming an interrupted send"
		digest=$cur old=-
		[ -f "$releases/$cur/.previous" ] && read -r old <"$releases/$cur/.previous"
		[ "$old" ] && [ -d "$releases/$old" ] || old=-
		all=1
		if whole "$cur"; then forward; else record_failure verify - "its release is damaged"; fi || {
			say "note the interrupted send failed: $f_step $f_svc $f_text"
			t_load="*"
			back || failed_back=1
		}
		journal "settled"
		all=0
	fi
	if [ $failed_back = 1 ]; then
		say "note the rollback failed again: $f_step $f_svc $f_text"
		for s in $lost; do
			private "$root/lists" && mkdir -p "$root/lists/$old/$s" && : >"$root/lists/$old/$s/unknown"
		done
		if [ "$old" != - ]; then
			put "$releases/$old/.broken" "$sender"
			rm -f "$releases/$old/.applied"
		fi
		finish_rollback
	fi
	settling=0 digest=$aside f_step="" f_svc=- f_text="" t_load="" t_apply="" loaded="" lost="" drifted=""
}
# Reads the token into $held and the current release into $cur. $odd describes an invalid "current".
read_state() {
	held=- cur=- odd="" leads=""
	[ -f "$root/token" ] && read -r held <"$root/token"
	if [ -L "$root/current" ]; then
		# The link usually points to the expected release, which can be checked without a process.
		if [ "$root/current" -ef "$releases/$base" ]; then leads=releases/$base; else leads=$(readlink "$root/current"); fi
		cur=${leads#releases/}
		case $cur in *[!0-9a-f]* | "") odd="$root/current points to $cur, which is not a release" cur=- ;; esac
		[ -d "$releases/$cur" ] && ! [ -f "$releases/$cur/.pruned" ] || cur=-
	elif [ -e "$root/current" ]; then
		odd="$root/current is not a symbolic link"
	fi
}
# Like read_state, but an invalid "current" is fatal.
require_valid_state() {
	read_state
	[ -z "$odd" ] || die switch - "$odd" bad-current
}

# --- queries

frame() {
	[ -f "$3" ] || return 0
	n=$(wc -c <"$3")
	say "frame $1 $2 $((n))"
	cat "$3"
	say ""
}
ask() {
	say "token $held"
	say "current $cur"
	frame manifest - "$releases/$cur/manifest.json"
	set +f
	for f in "$root/lists/$cur"/*; do
		[ -d "$f" ] || continue
		if [ -f "$f/unknown" ]; then say "unknown ${f##*/}"; else frame list "${f##*/}" "$f/manifest.json"; fi
	done
	set -f
	show_log
	finish answered
}

# Exits if reading file $1 is denied, since it then cannot be compared.
may_read() {
	e=$(LC_ALL=C cat -- "$1" 2>&1 >/dev/null)
	case $e in *"ermission denied"*) unusable_root "$e" ;; esac
}
# Exits unless $root, or its nearest existing ancestor, is a writable directory.
may_write() {
	d=$root
	while ! exists "$d"; do
		case $d in */*) d=${d%/*} ;; *) d=. ;; esac
		d=${d:-/}
	done
	[ -d "$d" ] || unusable_root "$d: Not a directory" obstructed
	[ ! -w "$d" ] || return 0
	code=denied
	[ "$(id -u)" != 0 ] || code=read-only
	unusable_root "$d cannot be written by $(id -un)" $code
}
# Verifies the current release's files without changing them. Reports "busy" instead during a concurrent send.
peek() {
	wrong="" was="$held $cur $odd"
	may_write
	may_read "$root/token"
	if [ "$cur" != - ] && [ "$cur" = "$digest" ]; then
		rel=$releases/$cur
		verify "$rel" "$rel"
		may_read "$rel/sums"
		IFS=$nl
		for l in $wrong; do [ -r "$rel/$l" ] || may_read "$rel/$l"; done
		IFS=$ifs
		read_owner "$rel"
		verify_installed "$rel"
	fi
	read_state
	boot
	if busy || [ "$was" != "$held $cur $odd" ]; then
		wrong="" odd=""
		say busy
	fi
	say "token $held"
	say "current $cur"
	[ -z "$odd" ] || say "odd $odd"
	n=0
	IFS=$nl
	for l in $wrong; do
		n=$((n + 1))
		[ $n -gt 20 ] || printf "differs %.1000s\n" "$l"
	done
	say "differing $n"
	finish answered
}

# --- sends

# Verifies, checks and repairs a release that is already current. $1 is "sent" if its files were just verified.
recheck() {
	step verify - 0
	plan_of "$releases/$cur/plan"
	broken=0 old=-
	[ -f "$releases/$cur/.previous" ] && read -r old <"$releases/$cur/.previous"
	[ -f "$releases/$cur/.applied" ] || broken=1
	[ "${1-}" = sent ] || verify "$releases/$cur" "$releases/$cur" || {
		repair
		plans_moved
	}
	[ ! -f "$releases/$cur/.permissions" ] || record_permissions "$cur" "$cur" || refuse
	install_all "$cur" "$cur" again || refuse
	IFS=$nl
	for l in $wrong; do repaired "installed file $l had drifted"; done
	services_of "$cur"
	IFS=$nl
	for line in $r; do
		IFS=$ifs
		service "$line"
		again=$broken
		it=$releases/$cur/commands/$s here=$root/current/services/$s
		has "$drifted" "$s" && again=1
		if [ $again = 0 ] && does c && ! has_closed_account "$cur"; then
			step check "$s" "$m_check"
			run "$s" "$m_check" "$it/check" "$here" /dev/null || {
				again=1
				repaired "$s: its check failed ($why)"
			}
		fi
		[ $again = 0 ] || { apply "$cur" && check "$cur"; } || refuse
		reload=$broken
		if does l && [ $reload = 0 ]; then
			kept=$root/lists/$cur/$s l_list=$releases/$cur/$list
			[ -f "$kept/list" ] && it=$kept l_list=$kept/list
			if [ -f "$kept/unknown" ]; then
				reload=1
			elif [ -f "$it/verify" ]; then
				step read-back "$s" "$m_load"
				run "$s" "$m_load" "$it/verify" "$here" "$l_list" || reload=1
			fi
			[ $reload = 0 ] || repaired "$s: its accounts differed from its grant list"
		fi
		if does l && [ $reload = 1 ]; then
			load "$cur" || refuse
			rm -f "$root/lists/$cur/$s/unknown"
			say "loaded $s"
		fi
		[ $again = 0 ] || say "applied $s"
	done
	IFS=$ifs
	put_token
	[ $broken = 0 ] || mark || refuse
	tidy
	finish applied
}
# Fetches the full archive and replaces the files that have drifted.
repair() {
	receive all "$all_size" || unverified "after the transfer to $root,"
	here=$releases/$cur
	verify "$here" "$new"
	IFS=$nl
	for l in $wrong; do
		IFS=$ifs
		alive verify
		e=$({
			{ [ -d "$here/$l" ] || [ -L "$here/$l" ]; } && rm -rf "${here:?}/$l"
			case $l in */*) mkdir -p "$here/${l%/*}" ;; esac
			mv -T -- "$new/$l" "$here/$l"
		} 2>&1) || die verify - "failed to restore $l: $e" root-io
		repaired "$l had drifted"
		drift "$l"
	done
	IFS=$ifs
	rm -rf "$new"
	mkdir -p "$here/services"
}
# Runs the requested migrations in the new release. A failure leaves the current release untouched.
migrate() {
	for migration in ${migrations-}; do
		s=${migration%:*}
		step migrate "$s" "${migration#*:}"
		run "$s" "${migration#*:}" "$releases/$digest/commands/$s/migrate" "$releases/$digest/services/$s" /dev/null || {
			record_failure migrate "$s" "$why" "$why_code"
			discard "$digest"
			refuse
		}
		say "note ran the migration of $s"
	done
}
send() {
	token=$1 replaces=$2 take_over=$3 digest=$4 sums=$5 delta_size=$7 all_size=$8
	case ",$replaces,$token," in
	*",$held,"*) ;;
	*)
		[ "$take_over" = 1 ] || {
			say "fenced $held"
			show_log
			finish fenced
		}
		[ "$held" = - ] || say "note took over the machine (--take-over)"
		;;
	esac
	recover
	# The release is still active, but its link was deleted or redirected outside grid.
	if [ "$take_over$6" = "0$digest" ] && [ "$cur" != "$digest" ] && [ -f "$releases/$digest/.applied" ]; then
		switch "$digest" || refuse
		repaired "current did not point to the sent release"
	fi
	[ "$cur" = "$digest" ] && recheck
	step unpack - 0
	if [ "$base" != - ] && [ "$base" = "$cur" ]; then
		receive delta "$delta_size" || {
			edited
			false
		}
	else
		wrong=x
		false
	fi || receive all "$all_size" || unverified "after a full transfer,"
	old=$cur
	#@ verified
	find_in_use
	place_release 2>&6 || {
		read_error
		renames || die start - "the mv of this machine has no -T, or cannot rename below $root: $e"
		die unpack - "$e" root-io
	}
	#@ placed
	plan_placed
	if [ "$old" != - ]; then
		[ -f "$releases/$old/.applied" ] || all=1
		whole "$old" || {
			all=1
			# After a rollback to it, the next send must repair and reapply it.
			put "$releases/$old/.broken" "$sender" && rm -f "$releases/$old/.applied"
			say "note the previous release is damaged: its obsolete services and files are not removed"
		}
	fi
	services_of "$old"
	theirs_s=$r
	services_of "$digest"
	IFS=$nl
	for line in $r; do
		IFS=$ifs
		was=""
		named
		find "$theirs_s" "$s" && was=$found
		service "${was:-$line}"
		w="$d_apply $d_other"
		service "$line"
		does t || continue
		[ "$was" ] && [ $all = 0 ] && [ "$w" = "$d_apply $d_other" ] && continue
		step test "$s" "$m_test"
		run "$s" "$m_test" "$releases/$digest/commands/$s/test" "$releases/$digest/services/$s" /dev/null || {
			record_failure test "$s" "$why" "$why_code"
			discard "$digest"
			refuse
		}
	done
	IFS=$ifs
	#@ tested
	record_permissions "$digest" "$old" || {
		failed
		discard "$digest"
		finish refused
	}
	migrate
	put_token
	#@ token
	if switch "$digest"; then
		#@ switched
		if forward; then
			# A resend replaced another store's release, so the unchanged services still need verifying.
			case ",$replaces," in *",$token,"*) drifted="" && recheck sent ;; esac
			finish applied
		fi
	fi
	failed
	back && finish rolled-back
	failed
	finish roll-back-failed
}

# --- main

trap "" HUP PIPE
# The leading newline ends any partial line from a start-up file.
printf "\ngrid-receive 1\n"
exec 2>/dev/null
missing=""
for t in tar sha256sum mv ln rm rmdir cp cat head tail mkdir chmod chown stat timeout mkfifo dd date wc readlink sleep cut tr; do
	command -v $t || missing="$missing $t"
done >/dev/null
codes=${missing:+missing-tools}
[ -r /proc/uptime ] && [ -r "/proc/$$/stat" ] || missing="$missing /proc" codes="$codes missing-proc"
[ -z "$missing" ] || die start - "this machine lacks:$missing" "$codes"
if [ "$mode" = peek ]; then
	digest=$1 sums=$2
	read_state
	peek
fi
if [ "$mode" = ask ] && ! [ -d "$root" ]; then
	held=- cur=-
	ask
fi
lock
# A resend does not rewrite the link, so it must read the link's real target.
[ "$mode" != send ] || [ "$6" = "$4" ] || base=$6
require_valid_state
case $mode in
send) send "$@" ;;
*)
	recover
	require_valid_state
	ask
	;;
esac
