# shellcheck shell=sh disable=SC2154,SC2016,SC2034
# Makes the PostgreSQL server on $port listen on $host, and admits the hosts and networks in the file $clients.
user=postgres
as_postgres() (cd / && become "$@")
run_psql() { as_postgres psql -XqtAw -p "$port" -d postgres "$@"; }
# Without a host, Debian's psql fails on a syntax error in the server's files.
sql() { run_psql -c "$1" || run_psql -h /var/run/postgresql -c "$1" 2>/dev/null; }
wait_for_server() {
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15; do
		sql '' 2>/dev/null && return
		sleep 1
	done
	sql '' || fail "PostgreSQL is not running on port $port"
}
is_listening() {
	case ,$(sql 'SHOW listen_addresses' | tr -d ' '), in *,\*,* | *,0.0.0.0,* | *,"$host",*) ;; *) return 1 ;; esac
}

# Names are resolved here, because PostgreSQL would need reverse DNS for them.
rules() {
	while read -r client node; do
		case $client in
		*/*) networks=$client ;;
		*) networks=$(getent ahosts "$client" | sed 's/[ %].*//; /:/s|$|/128|; /:/!s|$|/32|' | sort -u) ;;
		esac
		[ "$networks" ] || fail "failed to resolve $client, the address of $node; list its network in \`listen = { from = [\"…\"] }\`"
		for network in $networks; do echo "host${requires_tls:+ssl} all all $network scram-sha-256"; done
	done <"$clients"
}

# Sets $current to pg_hba.conf, and $wanted to the same with the rules $1 in place of those between the marks.
read_hba() {
	hba=$(sql 'SHOW hba_file') && current=$(as_postgres cat "$hba") || exit
	wanted=$(printf '%s\n' "$current" | sed "/^# begin $mark\$/,/^# end $mark\$/d" && [ "$1" ] && printf '# begin %s\n%s\n# end %s\n' "$mark" "$1" "$mark")
}
write_hba() {
	[ "$current" = "$wanted" ] || printf '%s\n' "$wanted" |
		as_postgres sh -c 'cp -p "$1" "$1.grid" && cat >"$1.grid" && sync "$1.grid" && mv "$1.grid" "$1"' sh "$hba" ||
		fail "failed to write $hba"
	sql 'SELECT pg_reload_conf()' >/dev/null || exit
}

open_server() {
	# A file that this release corrects may have stopped the server.
	sql '' 2>/dev/null || systemctl start postgresql 2>/dev/null
	wait_for_server
	lines=$(rules) || exit
	read_hba "$lines"
	write_hba
	is_listening && return
	unit=$(sed -n 's|.*/\([^/]*postgres[^/]*\.service\)$|\1|p' "/proc/$(sql 'SELECT pg_read_file($$postmaster.pid$$)' | head -n 1)/cgroup" | head -n 1)
	[ "$unit" ] || fail "PostgreSQL does not listen on $host, and has no systemd unit to restart; set listen_addresses and restart it"
	systemctl reset-failed "$unit" 2>/dev/null
	sql "ALTER SYSTEM SET listen_addresses = '*'" && systemctl restart "$unit" || exit
	wait_for_server
}
check_server() {
	lines=$(rules) || exit
	read_hba "$lines"
	[ "$(printf '%s\n' "$current" | sort)" = "$(printf '%s\n' "$wanted" | sort)" ] || fail "$hba lacks the rules for the consumers"
	is_listening || fail "PostgreSQL does not listen on $host"
}
close_server() {
	sql '' 2>/dev/null || return 0
	read_hba ""
	write_hba
}
