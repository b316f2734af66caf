# shellcheck shell=sh
# Merges a server's log files with its journal. The files are found without the server, which may be down.
#
# $count is for `tail -n`. $journal and $follower are the commands for the journal's past and, if wanted, new lines.
kind=$1 port=$2 count=$3 since=$4 journal=$5 follower=$6

# With `logging_collector`, the data directory $1 names the current files.
print_collected_files() {
	[ -r "$1/current_logfiles" ] || return 0
	while read -r _ file; do
		case $file in /*) printf '%s\n' "$file" ;; *) printf '%s\n' "$1/$file" ;; esac
	done <"$1/current_logfiles"
}
print_postgresql_files() {
	if clusters=$(pg_lsclusters --no-header 2>/dev/null); then
		printf '%s\n' "$clusters" | while read -r version name cluster_port _ _ data log; do
			[ "$cluster_port" = "$port" ] || continue
			printf '%s\n' "/var/log/postgresql/postgresql-$version-$name.log" "$log"
			print_collected_files "$data"
		done
	else
		# The configuration is invalid, or the system is not Debian.
		printf '%s\n' /var/log/postgresql/*.log
		for data in /var/lib/pgsql/data /var/lib/pgsql/*/data; do print_collected_files "$data"; done
	fi
}
print_redis_files() {
	for config in /etc/redis/*.conf /etc/valkey/*.conf /etc/redis.conf; do
		[ ! -r "$config" ] || awk -v wanted="$port" '
			BEGIN { value["port"] = 6379 }
			{ key = tolower($1); $1 = ""; gsub(/^ *["\047]?|["\047]? *$/, ""); value[key] = $0 }
			END { if (value["port"] == wanted || value["tls-port"] == wanted) print value["logfile"] }' "$config"
	done
}

# Puts its local time before each line from $start on, as digits. A line without a time belongs to the one before it.
# So does an indented one, which continues a message, and may quote any time.
add_times() {
	awk -v start="$start" '
		function emit(time, line) { if (time "" >= start "") print time, line }
		{ head = /^[ \t]/ ? "" : substr($0, 1, 80) }
		match(head, /[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9][ T][0-9][0-9]:[0-9][0-9]:[0-9][0-9]/) {
			time = substr(head, RSTART, RLENGTH)
		}
		/^[0-9]+:[A-Z] [0-9][0-9] [A-Z][a-z][a-z] / {
			month = (index("JanFebMarAprMayJunJulAugSepOctNovDec", $3) + 2) / 3
			time = $4 sprintf("%02d", month) $2 substr($5, 1, 8)
		}
		time == "" { undated[++held] = $0; next }
		{ gsub(/[^0-9]/, "", time); while (shown < held) emit(0, undated[++shown]); emit(time, $0) }
		END { while (shown < held) emit(9, undated[++shown]) }'
}
print_past() {
	entries=$(eval "$journal") || return
	# Only the first line of a long message has its time.
	case $count in +*) depth=$count ;; *) depth=$((count + 1000)) ;; esac
	{
		[ -z "$entries" ] || printf '%s\n' "$entries" | add_times
		for file; do
			# logrotate may just have emptied the file.
			[ ! -r "$file.1" ] || tail -n "$depth" "$file.1" | add_times
			tail -n "$depth" "$file" | add_times
		done
	} | LC_ALL=C sort -s -k 1,1 | tail -n "$count" | cut -d ' ' -f 2-
}
# One write for each line, so that two sources cannot mix within a line, and so hide a secret from redaction.
copy_lines() { while IFS= read -r line; do printf '%s\n' "$line"; done; }

case $since in *[!0-9A-Za-z]* | [!0-9]* | "") ;; *) since=-$since ;; esac
start=${since:+$(systemd-analyze timestamp -- "$since" 2>/dev/null | awk '/Normalized form/ { print $4 $5 }')}
start=$(printf %s "${start%.*}" | tr -cd 0-9)
set --
while IFS= read -r file; do
	[ -f "$file" ] || continue
	if [ -r "$file" ]; then set -- "$@" "$file"; else echo "cannot read $file: permission denied" >&2; fi
done <<END
$("print_${kind}_files" | sort -u)
END
if [ -z "$follower" ]; then
	print_past "$@"
	exit
fi
# An invalid time must end the command, although the followers never end.
[ -z "$since" ] || [ "$start" ] || eval "$journal" >/dev/null || exit
# The followers start first, and the pipe holds their lines.
{
	for file; do tail -n 0 -F "$file" 2>/dev/null | copy_lines & done
	eval "$follower" | copy_lines
	wait
} | {
	print_past "$@" </dev/null
	cat
}
