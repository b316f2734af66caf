# The machine side of a send and of a question.
#
# It arrives on standard input, without comments and indentation (script.rs). A line "#@ NAME" marks a point where a test can
# kill it. A send also sets $declared_modes: the installed paths whose mode is explicit, one per line.
#
#   sh -c LOADER grid send ROOT WAIT NAME SENDER TOKEN REPLACES TAKE_OVER DIGEST SUMS BASE DELTA ALL
#   sh -c LOADER grid ask  ROOT WAIT NAME SENDER
#   sh -c LOADER grid peek ROOT WAIT NAME SENDER DIGEST SUMS
#                                                    under no lock, and nothing is finished first: its token, and whether
#                                                    release DIGEST lies there as it was sent. It writes nothing.
#
# Standard output is the protocol (protocol.rs reads it): a line is a word and its values. What a command of a service
# prints comes as "out SERVICE LINE", so it can forge nothing.
# A "fail" line is for people; the "code" lines before it identify the failure for the controller (ErrorCode in message.rs).
#
# What lies under ROOT:
#
#   current -> releases/DIGEST       switched by one rename
#   releases/DIGEST/                 manifest.json, plan, sums, and the files that they name
#     .previous                      to what it is rolled back; "-": to nothing
#     .goes-on                       providers whose accounts are not closed where they leave: they are in use elsewhere
#     .shut-out                      RELEASE/SERVICE of those whose check says nothing: an account of theirs is closed
#     .said-gone                     services that leave whatever their remove says: the operator said that they are gone
#     .former                        of a first release: other roots below which the machine lay before
#     .permissions                 modes and owners that installed files keep from the files they replaced
#     .pruned                      no longer a release: only its plan and the service directories in use remain
#     .applied                       written last: all of it is in force
#     .broken                        a roll-back to it failed; the next send applies all of its own
#   in-use                           SERVICE APPLY-DIGEST RELEASE...: where each service was last applied; its last line counts
#   undo                             a roll-back is under way: what to undo, why, which lists stay
#   token                            the fence
#   lists/DIGEST/PROVIDER/           a list newer than that of release DIGEST, kept from a roll-back to it
#   saved/PATH                       what stood at an absolute path before grid
#   lock/N                           the highest N is the holder: process, its start, boot; empty: nobody
#   log, log.1                       who sent what
#   run/                             scratch of the holder of the lock, and closed to others; run/new/ is being received
#
# Crash safety. Whatever instant everything is killed at, the next send or question finds one of: nothing to do;
# "undo", and rolls back (again); or a current release without ".applied", and applies all of it (again). Each change
# of state is one rename.
#
# The same holds where the machine loses its power. A file system may put a name on disk half a minute before what the file
# says, and comes back with an empty file. So all that a change of state speaks of is on disk before that change (flush), and the
# change itself before it is acknowledged.
#
# Threats. Names of services are [a-z0-9-]; paths hold no control character and no backslash; both may else be
# anything, so every expansion is quoted and every path is made to begin with "./" or "/". Word splitting is used on
# purpose in few places, by tabs or newlines, with globbing off.
#
# "-ef" stands in POSIX since 2024, and has long been in every shell that is sh somewhere.
#
# Cost. What a send costs a machine is the processes that it starts, 1 to 2 ms each; the shell itself hardly counts. So nothing here starts
# one, a subshell included, for what the shell can do.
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
f_step="" f_svc=- f_text="" used=0 runs=0 locked="" t_load="" t_apply="" loaded="" lost="" all=0 settling=0 mends=0 most="" made="" base=- trash="" kept_token="" placed="" plan_file="" plan="" plan_i="" other_file="" other_plan="" other_i="" stay="" drifted=""
f_codes="" why_code="" permissions="" in_use="" declared_modes=${declared_modes-}

say() { printf "%s\n" "$1"; }
step() {
	say "step $1 $2 $3"
	now
	heard=$now
}
# A sign of life, where much is done that says nothing: every few seconds the step once more.
alive() {
	now
	[ $((now - heard)) -lt 5 ] || step "$1" - 20
}
# About this send; silent about an earlier one that is settled first.
tell() { [ $settling = 1 ] || say "$1"; }
# Records the first failure: step, service, cause (one line of at most 1,000 characters) and error codes.
bad() {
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
	# Before the disk is waited for: whoever is killed there leaves nothing that somebody would look for.
	[ -z "$locked" ] || throw_away "$run" "$root/lock/new.$$" "$root/lock/$((locked - 1))"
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
	bad "$@"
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
nap() { sleep "$1" || sleep 1; }
# Whether mv can put one thing in the place of another.
renames() { : >"$run/a" && mv -T -- "$run/a" "$run/b"; }
# Removes the temporary file of a failed write, and fails.
abandon() {
	rm -f -- "$1" 2>/dev/null
	return 1
}
# A small file, replaced at once.
put() { printf "%s\n" "$2" >"$1.new" && mv -T -- "$1.new" "$1" || abandon "$1.new"; }
# The same, on disk with all that was written before it.
put_safe() { printf "%s\n" "$2" >"$1.new" && flush && mv -T -- "$1.new" "$1" || abandon "$1.new"; }
# Has the disk take what was written below root, and in the folders $placed. It may have much of others to take: then this
# goes on after a while, since a sync cannot be ended. So it is neither this shell that waits for it nor timeout, which is the command
# itself in a busybox.
flush() {
	IFS=$nl
	timeout 20 sh -c "{ sync -f \"\$@\" || sync; } & wait" sh "$root" $placed >/dev/null 2>&1
	IFS=$ifs placed=""
}
# What a command that failed said on descriptor 6, into $e: its first line. So none needs a subshell only to be heard; but what is
# heard must be short, for nobody reads meanwhile.
why_not() {
	echo >&6
	read -r e <&6
	[ -z "$e" ] || while read -r l <&6 && [ "$l" ]; do :; done
	return 1
}
# What was mended: a line each, of the first hundred.
mended() {
	mends=$((mends + 1))
	[ $mends -gt 100 ] || printf "mended %.1000s\n" "$1"
}
# Takes much away, which may take its time.
sweep() {
	step tidy - 60
	rm -rf -- "$@"
}
unfit() { die start - "$root cannot be used: $1" "root-io ${2-}"; }
private() { [ -d "$1" ] || mkdir -m 700 "$1"; }
there() { [ -e "$1" ] || [ -L "$1" ]; }
is_directory() { [ -d "$1" ] && ! [ -L "$1" ]; }

# --- the lock: whoever links the next number holds it, if the highest one belongs to nobody alive

# When process $1 started, into $began; fails if it is not alive.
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
# Which start of this machine it is.
boot() {
	boot=-
	[ -r /proc/sys/kernel/random/boot_id ] && read -r boot </proc/sys/kernel/random/boot_id
}
# Whether somebody holds the lock and lives: $pid, $who. $top is the highest number there.
busy() {
	top=0 pid="" start="" b="" who=""
	[ ! -d "$root/lock" ] || top
	[ "$top" = 0 ] || read -r pid start b who <"$root/lock/$top"
	[ "$pid" ] && [ "$b" = "$boot" ] && began "$pid" && [ "$began" = "$start" ]
}
lock() {
	[ -d "$root/lock" ] && [ -d "$releases" ] || e=$(mkdir -p "$root/lock" "$releases" 2>&1) || unfit "$e"
	boot
	began $$
	mine="$$ $began $boot $sender"
	now
	end=$((now + wait))
	while :; do
		if busy; then
			now
			[ "$now" -lt "$end" ] || die lock - "process $pid holds it: $who" locked
			nap 0.2
			continue
		fi
		n=$((top + 1))
		e=$({ printf "%s\n" "$mine" >"$root/lock/new.$$" && ln "$root/lock/new.$$" "$root/lock/$n"; } 2>&1) || {
			there "$root/lock/$n" || die lock - "$root/lock cannot be written: ${e:-it is not said why}" root-io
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
	# All that somebody left behind is rubbish now, and goes at once. What every lock leaves goes at the end (finish). An older grid
	# received into releases/.new-NAME.
	set +f
	set --
	for f in "$root"/lock/* "$releases"/.new-* "$releases"/.old-* "$run"; do
		case $f in "$root/lock/$n" | "$root/lock/$((n - 1))" | "$root/lock/new.$$") ;; *) ! there "$f" || set -- "$@" "$f" ;; esac
	done
	set -f
	[ $# = 0 ] || sweep "$@"
	set -- "$run"
	[ "$mode" != send ] || { set -- "$run" "$new" && made=1; }
	e=$({ mkdir -m 700 "$@" && mkfifo "$run/d" "$run/e" "$run/o1"; } 2>&1) || unfit "$e"
	exec 5<>"$run/d" 6<>"$run/e"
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
	# Of a megabyte or little more it becomes the earlier one: at ten locks in a row of a hundred somebody looks.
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

# Prints what it reads, as the output of service $1, until the mark or the end: its beginning, and its last lines, where the
# reason stands, within $2 bytes. Where that is too little for a beginning, its last lines go to a file and are held back.
# Then it tells so on descriptor 5, and drains: a daemon that was left behind must neither hold up the send nor find its
# output broken.
#
# It reads pieces, since a shell reads lines a byte at a time, and ends them with a full stop, which keeps a last newline.
# $text is what is not shown yet: lines, of at most what is shown of one, and one that is not whole. Of eight megabytes
# the rest is not looked at. Nothing here may take the square of a length: no "%%" or "##" with a star.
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
	# Most say nothing, and need no processes for that.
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
		say "out $of [lines are left out here]"
		shift $((k - 20))
	}
	for l in "$@"; do
		[ "$l" != "$mark" ] || break
		out "$l"
	done
	[ $whole = 1 ] || say "out $of [it printed more, which is not shown]"
	[ $room -gt 0 ] || n=0
	printf "%s\n" "$n" >&5
	exec cat >/dev/null 5>&-
}
# Of $text: the beginnings of its lines, from line $from on; of what is no longer shown at once, the last.
shorten() { text=$(printf "%s\n" "$text" | tr -s "\n" | cut -b-501 | tail -n $from); }
out() {
	printf "out %s %.500s\n" "$of" "$1"
	n=$((n + ${#1} + 80))
}
# Runs a command of service $1 for at most $2 seconds: file $3, in folder $4, with $5 on standard input. Why it failed
# is then in $why and $why_code. All that is shown of all commands stays below a megabyte: first as it comes, until $most or 700,000 bytes
# are shown, and then only what a command that failed printed last.
run() {
	cap=$((${most:-700000} - used))
	[ "$cap" -lt 65536 ] || cap=65536
	runs=$((runs + 1)) why_code=""
	[ -p "$run/o$runs" ] || mkfifo "$run/o$runs" || { why="no fifo can be made in $run" && return 1; }
	# Opened both ways, since that never waits; and closed only once the relay has answered, so that it finds a writer.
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
	# A command may end by itself as one does that was ended.
	now
	why="it exited with $rc" why_code=exit-$rc
	case $rc in 124 | 137 | 143) [ $((now - at)) -lt "$2" ] || why="it was not done within $2 s" why_code=timeout ;; esac
	[ "$most" ] || show_held
	return 1
}
# What the command that failed printed, if it was held back.
show_held() {
	[ -f "$run/said" ] || return 0
	[ $used -gt 950000 ] || cat "$run/said"
	used=$((used + 12000))
	rm "$run/said"
}
# The same, again and again until it holds or time is up. Of all tries so much is shown at once as of one command; then
# the last that printed something.
until_holds() {
	now
	most=$((used + 65536))
	[ $most -lt 700000 ] || most=700000
	end=$((now + $2)) pause=0.2 told="" told_code=""
	while :; do
		left=$((end - now))
		[ "$left" -gt 0 ] || left=1
		run "$1" "$left" "$3" "$4" "$5" && most="" && return 0
		# What had to stop with the time says less than what ended by itself before.
		[ "$why_code" = timeout ] || told=$why told_code=$why_code
		now
		[ "$now" -lt "$end" ] || {
			why="it did not succeed within $2 s; ${told:-$why}" why_code=${told_code:-$why_code}
			most=""
			show_held
			return 1
		}
		nap $pause
		now
		case $pause in 0.2) pause=0.5 ;; *) pause=1 ;; esac
	done
}

# --- plans: lines of services, in the order in which they are applied, then of files, then of installed files

# All that stands on standard input into $p: the shell reads a byte at a time, which beats a process for a short text only.
read_all() {
	n=0
	while [ $n -lt 50 ] && IFS= read -r l; do p=$p$l$nl n=$((n + 1)); done
	[ $n -lt 50 ] || p=$p$(cat)
	p=${p%"$nl"}
}
# The text of a plan into $p, and its lines of installed files into $i. The last two are kept, of the two releases of a send; but
# what a subshell reads is lost with it, so who asks in subshells again and again calls this first.
#
# Nothing here may take the square of the length of a plan: text is cut into lines by a loop, since a shell that cuts off
# its beginning by a pattern ("#*") compares all of that once for each byte of it.
plan_of() {
	case $1 in
	"$plan_file") p=$plan i=$plan_i ;;
	"$other_file") p=$other_plan i=$other_i ;;
	*)
		p="" i=""
		[ ! -f "$1" ] || read_all <"$1"
		case $p in *"${nl}I$tab"*) i=$(lines I) ;; esac
		other_file=$plan_file other_plan=$plan other_i=$plan_i plan_file=$1 plan=$p plan_i=$i
		;;
	esac
}
# Whether release $1 can tell what it has, which may be nothing.
whole() {
	plan_of "$releases/$1/plan"
	case $p$nl in "plan 1$nl"*) ;; *) return 1 ;; esac
}
# The lines of $p of one kind. For subshells.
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
# The lines of the services of release $1 into $r; they come first.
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
lines_of() {
	plan_of "$2"
	lines "$1"
}
reversed() {
	r=""
	IFS=$nl
	for l in $1; do r=$l$nl$r; done
	IFS=$ifs
}
# The fields of a line of a service.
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

# Checks the release in folder $1, with the sums and the plan of folder $2: what is missing or edited, or has another
# mode or owner, is then in $wrong, a line each.
verify() {
	wrong=""
	e=$(cd "$1" && printf "%s  ./sums\n" "$sums" | sha256sum -c - "$2/sums") || {
		IFS=$nl
		for l in $e; do case $l in *": OK") ;; *) l=${l#./} && wrong=$wrong${l%: FAILED*}$nl ;; esac done
		IFS=$ifs
		[ "$wrong" ] || wrong=sums$nl
	}
	us=""
	each F "$2/plan" "$1"
	[ -z "$wrong" ]
}
# Whose $1 is, into $us: by number where one of the two has no name.
whose() {
	us=$(stat -c %U:%G "$1")
	case $us in *UNKNOWN*) us=$(stat -c %u:%g "$1") ;; esac
}
# Compares files with what lines $1 of plan $2 say of them: hundreds in one call, and one by one if these differ.
# Below folder $3; of installed ones the path itself. What is wrong: into $wrong.
each() {
	where=$3 kind=$1 some=""
	plan_of "$2"
	set --
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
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
# The fields of a line of a file.
entry() {
	x=$1
	case $x in "$kind$tab"*) ;; *) return 1 ;; esac
	x=${x#*"$tab"}
	hex=${x%%"$tab"*} x=${x#*"$tab"}
	owner=${x%%"$tab"*} x=${x#*"$tab"}
	case $owner in -) owner=$us ;; *:*) ;; *) owner=$owner:${us#*:} ;; esac
	[ "$kind" = F ] || { hash=${x%%"$tab"*} && x=${x#*"$tab"}; }
	owns=${x%%"$tab"*} x=${x#*"$tab"}
	if [ "$kind" = F ]; then path=./$x; else path=${x%%"$tab"*} from=${x#*"$tab"}; fi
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
		case $us in *UNKNOWN*) whose "$where" ;; esac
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
# Gives the files of the new release to their owners.
own() {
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
	[ -z "$e" ] || die verify - "files cannot be given to $last: $e" chown
	[ $# = 0 ] || e=$(cd "$new" && chown -h -- "$last" "$@" 2>&1) || die verify - "files cannot be given to $last: $e" chown
	# Giving a file away takes these bits from it.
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
			# What it left must not be taken for the beginning of the next one.
			[ "$1" = all ] || cat >/dev/null
			false
		}
	}) || {
		[ "$1" = delta ] || die unpack - "${e:-tar failed}" root-io
		# A file to carry over is gone; or the disk is full, and then the next one says so.
		return 1
	}
	#@ unpacked
	plan_of "$new/plan"
	[ "$1" = delta ] || carry
	own
	step verify - 0
	verify "$new" "$new"
}
# Adds the service of file $2, as plan $1 says, to $drifted: those whose files were not what they should be.
drift() {
	e=$nl$(lines_of F "$1")$nl
	case $e in *"$tab$2$nl"*) e=${e%%"$tab$2$nl"*} && drifted="$drifted ${e##*"$tab"}" ;; esac
}
# Finds out whose files were edited in the current release, so that they could not be carried over.
edited() {
	step verify - 0
	verify "$releases/$cur" "$releases/$cur"
	IFS=$nl
	for l in $wrong; do drift "$releases/$cur/plan" "$l"; done
	IFS=$ifs
}
# What the controller cannot send, since only this machine has it.
carry() {
	[ "$cur" = - ] && return
	kind=F us=-
	IFS=$nl
	for l in $p; do
		entry "$l" || continue
		[ -e "$new/$path" ] || { mkdir -p "$new/${path%/*}" && ln "$releases/$cur/$path" "$new/$path"; }
	done
	IFS=$ifs
}
unverified() {
	stat -c %f "$root" >/dev/null || die start - "this machine lacks: stat with -c" missing-tools
	die verify - "$1 ${wrong%%"$nl"*} is not what was sent, or is missing"
}

# --- permissions that an installed file keeps from the file it replaced
#
# They depend on the machine, so they are stored beside the plan. A line has: the resulting mode (as in the plan), the mode of the
# replaced file (octal), its UID:GID, the path. "-": not kept.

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
	put_safe "$releases/$1/.permissions" "${record%"$nl"}" 2>&6 || why_not || unwritten "the permissions of installed files"
}

# --- installed files

# The lines of what release $1 installs into $i, and of release $2 into $theirs.
both() {
	plan_of "$releases/$2/plan"
	theirs=$i
	plan_of "$releases/$1/plan"
	kind=I us=-
}
# Puts the installed files of release $1 in place, where they are not; $2: the other release, whose files are known to be
# of grid; $3: "fresh" if nothing of it can have been installed yet. What was mended is in $wrong, and whose it is in $drifted.
install_all() {
	wrong="" rel=$releases/$1
	both "$1" "$2"
	[ "$i" ] || return 0
	alive install
	whose "$run"
	IFS=$nl
	[ "$3" != fresh ] || for l in $i; do
		entry "$l"
		installed "$path" || {
			! there "$root/saved$path" || rm -f -- "$root/saved$path"
			save "$path" || return 1
		}
	done
	displaced "$rel"
	IFS=$nl
	for l in $i; do
		entry "$l"
		case $nl$wrong in *"$nl$path$nl"*) ;; *) continue ;; esac
		make_way "$path" || return 1
		if installed "$path"; then drifted="$drifted $owns"; else save "$path" || return 1; fi
		place "$rel/./$from" "$path" || return 1
	done
	IFS=$ifs
}
# What the release in folder $1 installs and is not in place: added to $wrong.
displaced() {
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
# Whether the other release, of lines $theirs, installs $1.
installed() {
	case $theirs in *"$tab$1$tab"*) ;; *) return 1 ;; esac
}
# Takes away what the other release installed as a file where $1 needs a folder, or in the folder that stands where $1 is to be
# a file; and that folder, once nothing is in it.
make_way() {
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
	[ -d "$2" ] && ! [ -L "$2" ] && { IFS=$ifs && bad install "$owns" "$2 is a folder" obstructed || return 1; }
	temporary "$dir"
	placed "$dir"
	e=$({ mkdir -p "$dir" && umask 077 && cp -- "$1" "$t" && chown -- "$owner" "$t" && chmod "$(printf %o $((0x$hex & 07777)))" "$t" && mv -T -- "$t" "$2"; } 2>&1) && return
	rm -f -- "$t"
	IFS=$ifs
	bad install "$owns" "$2: $e"
}
# What stood at a path before grid. It is kept until the release without that path is settled, so that a path can be
# given back once more.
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
# Keeps what stands at path $1, or at that path below $2.
save() {
	alive install
	o=${2-}$1
	there "$o" || return 0
	saved "$1" && return 0
	[ -d "$o" ] && ! [ -L "$o" ] && return 0
	e=$({ private "$root/saved" && mkdir -p "$root/saved${1%/*}" && cp -pP -- "$o" "$run/saved" && flush && mv -T -- "$run/saved" "$root/saved$1"; } 2>&1) && return
	IFS=$ifs
	bad install - "$1 cannot be saved: $e"
}
# Where this machine lay below root $1 before, a file that was installed from there is one of grid, and what stood there before it
# was kept below that root. So it is taken over from there, once a release is as good as in force: until then what is
# put back is what was found.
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
# Takes an installed file away, and puts back what stood there before.
uninstall() {
	alive install
	[ -d "$1" ] && ! [ -L "$1" ] && return 0
	there "$1" || saved "$1" || return 0
	placed "${1%/*}/"
	if saved "$1"; then
		temporary "${1%/*}/"
		# Where nothing could be put in its place, it stands there still.
		e=$({ mkdir -p "${1%/*}/" && cp -pP -- "$root/saved$1" "$t" && mv -T -- "$t" "$1"; } 2>&1) || abandon "$t" || cmp -s "$root/saved$1" "$1"
	else
		e=$(rm -f -- "$1" 2>&1)
	fi || { IFS=$ifs && bad install - "$1: $e"; }
}
# Takes away what release $1 installed and $2 does not: of service $3; "": of those services that are in both.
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

# --- a service's steps. All after "service LINE"; $1: its release, which is current

# What came with the release that is sent, besides its files.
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
# The list in file $2, with the files of the service that lie in $1.
load_from() {
	step load "$s" "$m_load"
	#@ load
	run "$s" "$m_load" "$it/load" "$1/services/$s" "$2" || bad load "$s" "$why" "$why_code" || return 1
	#@ loaded
	[ -f "$it/verify" ] || return 0
	step read-back "$s" "$m_load"
	until_holds "$s" "$m_load" "$it/verify" "$1/services/$s" "$2" || bad check "$s" "the list was loaded, but reading it back: $why" "read-back $why_code"
}
apply() {
	if does a; then
		step apply "$s" "$m_apply"
		#@ apply
		run "$s" "$m_apply" "$releases/$1/commands/$s/apply" "$root/current/services/$s" /dev/null || bad apply "$s" "$why" "$why_code" || return 1
		#@ applied
	fi
	# find_in_use recovers from a missing line.
	append_in_use "$s $d_apply $1$nl" || :
}
shut_out() {
	with shut-out
	has "$with" "$1/$s"
}
check() {
	does c || return 0
	if shut_out "$1"; then
		tell "note $s is not checked: an account of it is closed"
		return
	fi
	step check "$s" "$m_check"
	until_holds "$s" "$m_check" "$releases/$1/commands/$s/check" "$root/current/services/$s" /dev/null || bad check "$s" "$why" "$why_code"
}
# Shuts out whom the service admits, but where it goes on elsewhere.
shut() {
	it=$releases/$1/commands/$s
	does l && [ -f "$it/empty" ] || return 0
	with goes-on
	if has "$with" "$s"; then
		say "note $s goes on at its host: its accounts there stay open"
	else
		load_from "$releases/$1" "$it/empty"
	fi
}
# The same on the way back. Who never heard of its list need not be told that it is empty, and may not even run; where
# that is not known, it is tried: a load that failed, or that could not be read back, may have let in somebody.
shut_again() {
	if has "$loaded" "$s"; then
		shut "$digest"
	elif [ "$t_load" = "*" ] || has "$t_load" "$s"; then
		b=$f_step
		shut "$digest" || {
			say "note whether $s still admits somebody is not known: ${f_text:-$why}"
			[ "$b" ] || f_step="" f_svc=- f_text=""
		}
	fi
}
# A service that leaves: nobody is admitted any more, it is removed, its installed files go. $2: what stays.
leave() {
	it=$releases/$1/commands/$s
	shut "$1" || goes_anyway "closing its accounts" || return 1
	if does r; then
		step remove "$s" "$m_remove"
		#@ remove
		run "$s" "$m_remove" "$it/remove" "$releases/$1/services/$s" /dev/null || bad remove "$s" "$why" "$why_code" || goes_anyway "its remove" || return 1
		#@ removed
	elif does a; then
		say "note $s has no remove: what its apply started may still run"
	fi
	uninstall_left "$1" "$2" "$s" ""
}
# What was said to be gone goes also where $1 failed.
goes_anyway() {
	with said-gone
	has "$with" "$s" && [ "$f_svc" = "$s" ] || return 1
	say "note $s was said to be gone, and goes: $1 failed ($f_text)"
	f_step="" f_svc=- f_text=""
}

# --- pruning
#
# A daemon keeps the directory in which its service was applied as its working directory, or remembers the physical path. So that
# directory stays, with its inode and path, until the service is next applied or removed. The rest of its release is deleted.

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
# Without a record (earlier versions of grid wrote none), service $s may run in any release that has its current files: into $dirs.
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
		! there "$part" || trash=$trash$part$nl
	done
}
# The grant list of provider $1 changes without an apply and holds secrets of other services, so $pruned gets the current list.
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
	throw_away
}
# Moves the contents of directory $1 into $2, keeping the directories that $2 already has.
merge() {
	set +f
	for part in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		set -f
		there "$part" || continue
		into=$2/${part##*/}
		alive unpack
		if [ -d "$part" ] && is_directory "$into"; then
			merge "$part" "$into" || return 1
		elif [ -L "$into" ] || ! [ "$part" -ef "$into" ]; then
			if there "$into" && { [ -d "$part" ] || [ -d "$into" ] || [ -L "$into" ]; }; then rm -rf -- "$into" 2>/dev/null; fi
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

# --- forward and back

switch() {
	step switch - 0
	cur=$1
	[ "$leads" = "releases/$1" ] && return
	{ ln -sfn "releases/$1" "$run/current" && mv -T -- "$run/current" "$root/current"; } 2>&6 || why_not || bad switch - "$e" || return 1
	leads=releases/$1
}
put_token() {
	step sync - 20
	put_safe "$root/token" "$token" 2>&6 || why_not || unwritten "the token" || refuse
	kept_token=1
}
# All of the current release is in force.
mark() {
	flush_placed
	{ printf "%s\n" "$sender" >"$releases/$cur/.applied"; } 2>&6 && return
	rm -f "$releases/$cur/.applied"
	why_not || unwritten "that it is applied"
}
# Before it is said that files are installed, and what stood there before is kept no more.
flush_placed() {
	[ "$placed" ] || return 0
	step sync - 20
	flush
}
unwritten() { bad switch - "$1 cannot be written: ${e:-it is not said why}" root-io; }
# Puts $digest in force, which is current; $old: the release before it. $all: as if nothing of it were in force yet.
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
		[ "$all" = 0 ] && [ "$w_load" = "$d_load" ] && ! there "$root/lists/$old/$s" || loads=1
		[ "$all" = 0 ] && [ "$w_apply" = "$d_apply" ] || applies=1
		[ "$w_other" = "$d_other" ] || checks=1
		does l || loads=0
		[ $applies = 1 ] || ! has "$drifted" "$s" || {
			applies=1
			mended "$s: a file of it was not as sent"
		}
		# What loads the list may be one of its files, and what is loaded may not outlive a changed one.
		[ $applies = 1 ] && [ "$was" ] && [ "$all" = 0 ] && does l && reloads=1
		# A provider that runs is told first, so that a failing apply does not keep somebody from being shut out.
		# One that may not run yet is started first.
		[ $loads = 1 ] && [ "$was" ] && [ "$all" = 0 ] && { forward_load || return 1; }
		if [ $applies = 1 ]; then
			t_apply="$t_apply $s"
			apply "$digest" && check "$digest" || return 1
		fi
		[ $loads = 1 ] && { [ -z "$was" ] || [ "$all" = 1 ]; } && { forward_load || return 1; }
		[ $reloads = 0 ] || forward_reload || return 1
		if [ $applies = 0 ] && [ "$loads$checks" != 00 ]; then check "$digest" || return 1; fi
		[ $applies = 0 ] || tell "applied $s"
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
		tell "removed $s"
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
# The same, of a list that is no newer than the one before, so that nothing of it stays if the rest is put back.
forward_reload() {
	t_load="$t_load $s"
	load "$digest" || return 1
	# It fails where nobody listens any more.
	has "$loaded" "$s" || tell "loaded $s" || :
}
# Keeps the current release and the one before it, and no newer lists but those of the current one. From a machine that holds no
# service any more the one before goes too: nothing goes back to it, and its secrets would stay.
tidy() {
	services_of "$cur"
	[ "$r" ] || old=-
	[ ! -f "$releases/$cur/.broken" ] || rm -f "$releases/$cur/.broken"
	forget_saved "${old:--}" "$cur"
	[ ! -f "$releases/$old/.pruned" ] || old=-
	find_in_use
	set +f
	for f in "$releases"/* "$releases"/.old-*; do has "$cur ${old:--}" "${f##*/}" || ! there "$f" || prune "${f##*/}"; done
	set +f
	for f in "$root"/lists/*; do [ "$f" = "$root/lists/$cur" ] || ! there "$f" || rm -rf "$f"; done
	set -f
	# What is settled first is followed by a send, which may bring one of them back.
	[ $settling = 0 ] || throw_away
}
throw_away() {
	[ -z "$trash" ] || step tidy - 60
	IFS=$nl
	rm -rf -- $trash "$@"
	IFS=$ifs trash=""
}
# Keeps the list of $digest that service $1 has loaded, beside $old.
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
# Puts $old in force again, which stands for nothing if it is "-". $t_load and $t_apply: what may have been touched;
# "*": everything. $loaded: the lists that stay. It does what can be done, and fails if something could not.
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
			# Where it provided nothing before, whom it let in since is shut out again.
			service "$found"
			does l || { service "$line" && shut_again; } || back=1
			continue
		fi
		service "$line"
		has "$t_load $t_apply" "$s" || [ "$t_load" = "*" ] || { uninstall_left "$digest" "$old" "$s" "" || back=1; continue; }
		has "$loaded" "$s" || {
			shut_again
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
		undone
	fi
	return $back
}
undone() {
	flush_placed
	for s in $stay; do tell "kept $s"; done
	rm -f "$root/undo"
	forget_saved "$digest" "$old"
	discard "$digest"
	plans_moved
}
# What a crash left behind is finished, or rolled back. Where neither can be done, the previous release is current,
# marked as broken; a provider whose list is then not known is said to have none.
settle() {
	aside=${digest-} failed_back=0 settling=1
	if [ -f "$root/undo" ]; then
		say settling
		say "note a roll-back that was cut short is done again"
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
		say "note a send that was cut short is finished"
		digest=$cur old=-
		[ -f "$releases/$cur/.previous" ] && read -r old <"$releases/$cur/.previous"
		[ "$old" ] && [ -d "$releases/$old" ] || old=-
		all=1
		if whole "$cur"; then forward; else bad verify - "its release is damaged"; fi || {
			say "note it could not be finished: $f_step $f_svc $f_text"
			t_load="*"
			back || failed_back=1
		}
		journal "settled"
		all=0
	fi
	if [ $failed_back = 1 ]; then
		say "note the roll-back failed again: $f_step $f_svc $f_text"
		for s in $lost; do
			private "$root/lists" && mkdir -p "$root/lists/$old/$s" && : >"$root/lists/$old/$s/unknown"
		done
		if [ "$old" != - ]; then
			put "$releases/$old/.broken" "$sender"
			rm -f "$releases/$old/.applied"
		fi
		undone
	fi
	settling=0 digest=$aside f_step="" f_svc=- f_text="" t_load="" t_apply="" loaded="" lost="" drifted=""
}
# What is held, and what is out of order with it: into $odd.
look() {
	held=- cur=- odd="" leads=""
	[ -f "$root/token" ] && read -r held <"$root/token"
	if [ -L "$root/current" ]; then
		# Mostly to what the sender thinks, which takes no process to see.
		if [ "$root/current" -ef "$releases/$base" ]; then leads=releases/$base; else leads=$(readlink "$root/current"); fi
		cur=${leads#releases/}
		case $cur in *[!0-9a-f]* | "") odd="$root/current points to $cur, which is no release" cur=- ;; esac
		[ -d "$releases/$cur" ] && ! [ -f "$releases/$cur/.pruned" ] || cur=-
	elif [ -e "$root/current" ]; then
		odd="$root/current is not a symbolic link"
	fi
}
# The same, where what is out of order cannot be gone on from.
look_well() {
	look
	[ -z "$odd" ] || die switch - "$odd" bad-current
}

# --- a question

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

# Goes no further if file $1 is kept from this login: it is then not known whether it differs.
may_read() {
	e=$(LC_ALL=C cat -- "$1" 2>&1 >/dev/null)
	case $e in *"ermission denied"*) unfit "$e" ;; esac
}
# Goes no further if a send could not begin here: below a folder that is not there yet, the nearest one that is has to take it.
may_write() {
	d=$root
	while ! there "$d"; do
		case $d in */*) d=${d%/*} ;; *) d=. ;; esac
		d=${d:-/}
	done
	[ -d "$d" ] || unfit "$d: Not a directory" obstructed
	[ ! -w "$d" ] || return 0
	code=denied
	[ "$(id -u)" != 0 ] || code=read-only
	unfit "$d cannot be written by $(id -un)" $code
}
# Looks whether what is held lies there as it was sent, as a contact does. What is changed meanwhile by a send is no
# difference.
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
		whose "$rel"
		displaced "$rel"
	fi
	look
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

# --- a send

# The machine holds this release already: verify, check, mend. $1: "sent" if its files were verified a moment ago.
contact() {
	step verify - 0
	plan_of "$releases/$cur/plan"
	broken=0 old=-
	[ -f "$releases/$cur/.previous" ] && read -r old <"$releases/$cur/.previous"
	[ -f "$releases/$cur/.applied" ] || broken=1
	[ "${1-}" = sent ] || verify "$releases/$cur" "$releases/$cur" || {
		mend
		plans_moved
	}
	[ ! -f "$releases/$cur/.permissions" ] || record_permissions "$cur" "$cur" || refuse
	install_all "$cur" "$cur" again || refuse
	IFS=$nl
	for l in $wrong; do mended "$l was not as installed"; done
	services_of "$cur"
	IFS=$nl
	for line in $r; do
		IFS=$ifs
		service "$line"
		again=$broken
		it=$releases/$cur/commands/$s here=$root/current/services/$s
		has "$drifted" "$s" && again=1
		if [ $again = 0 ] && does c && ! shut_out "$cur"; then
			step check "$s" "$m_check"
			run "$s" "$m_check" "$it/check" "$here" /dev/null || {
				again=1
				mended "$s: its check failed ($why)"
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
			[ $reload = 0 ] || mended "$s: its accounts differed from its list"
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
# Fetches all, and puts in place what was not as it was sent.
mend() {
	receive all "$all_size" || unverified "on its way to $root,"
	here=$releases/$cur
	verify "$here" "$new"
	cp -p "$new/plan" "$run/plan"
	IFS=$nl
	for l in $wrong; do
		IFS=$ifs
		e=$({
			[ -d "$here/$l" ] && ! [ -L "$here/$l" ] && rm -rf "${here:?}/$l"
			case $l in */*) mkdir -p "$here/${l%/*}" ;; esac
			mv -T -- "$new/$l" "$here/$l"
		} 2>&1) || die verify - "$l cannot be put in place: $e" root-io
		mended "$l was not as sent"
		drift "$run/plan" "$l"
	done
	IFS=$ifs
	rm -rf "$new"
	mkdir -p "$here/services"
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
		[ "$held" = - ] || say "note it held what another send brought, and is taken over"
		;;
	esac
	settle
	# Somebody took the link away, or turned it to an earlier release: what it led to is in force.
	if [ "$take_over$6" = "0$digest" ] && [ "$cur" != "$digest" ] && [ -f "$releases/$digest/.applied" ]; then
		switch "$digest" || refuse
		mended "current did not lead to what was sent"
	fi
	[ "$cur" = "$digest" ] && contact
	step unpack - 0
	if [ "$base" != - ] && [ "$base" = "$cur" ]; then
		receive delta "$delta_size" || {
			edited
			false
		}
	else
		wrong=x
		false
	fi || receive all "$all_size" || unverified "after all was sent,"
	old=$cur
	#@ verified
	find_in_use
	place_release 2>&6 || {
		why_not
		renames || die start - "the mv of this machine has no -T, or cannot rename below $root: $e"
		die unpack - "$e" root-io
	}
	#@ placed
	plan_placed
	if [ "$old" != - ]; then
		[ -f "$releases/$old/.applied" ] || all=1
		whole "$old" || {
			all=1
			# If it is put back, it is to be mended and applied by whoever comes next.
			put "$releases/$old/.broken" "$sender" && rm -f "$releases/$old/.applied"
			say "note what it held is damaged: what left it since is not taken away"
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
			bad test "$s" "$why" "$why_code"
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
	put_token
	#@ token
	if switch "$digest"; then
		#@ switched
		if forward; then
			# It was to be a contact, and found what another store sent: what that left alone nobody has looked at.
			case ",$replaces," in *",$token,"*) drifted="" && contact sent ;; esac
			finish applied
		fi
	fi
	failed
	back && finish rolled-back
	failed
	finish roll-back-failed
}

# --- begin

trap "" HUP PIPE
# A line of its own, whatever a start-up file printed before.
printf "\ngrid-receive 1\n"
exec 2>/dev/null
missing=""
for t in tar sha256sum mv ln rm rmdir cp cat head tail mkdir chmod chown stat timeout mkfifo dd date wc readlink sleep cut tr; do
	command -v $t >/dev/null || missing="$missing $t"
done
codes=${missing:+missing-tools}
[ -r /proc/uptime ] && [ -r "/proc/$$/stat" ] || missing="$missing /proc" codes="$codes missing-proc"
[ -z "$missing" ] || die start - "this machine lacks:$missing" "$codes"
if [ "$mode" = peek ]; then
	digest=$1 sums=$2
	look
	peek
fi
if [ "$mode" = ask ] && ! [ -d "$root" ]; then
	held=- cur=-
	ask
fi
lock
# A contact leaves the link as it is, so it looks where that leads.
[ "$mode" != send ] || [ "$6" = "$4" ] || base=$6
look_well
case $mode in
send) send "$@" ;;
*)
	settle
	look_well
	ask
	;;
esac
