# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Visits the route's domains and paths on this machine, and compares the answers with the route. It changes nothing, and
# does not depend on DNS. The controller reads the lines that start with "certificate", "warning" and "ports".
print_probe() {
	printf '%s\r\n' "OPTIONS ${prefix:-/} HTTP/1.1" "host: $sample" "x-grid-probe: 1" "connection: close" ""
}
# An earlier release's configuration passes the probe on to the application.
answers_probes() { [ "${probe_rules:=$(grep -c x-grid-probe "$state/haproxy.cfg")}" != 0 ]; }
require_route() { # PORT ANSWER
	! has_line "$2" "route $key" || return 0
	found=$(printf '%s\n' "$2" | tr -d '\r' | grep -E '^(route |HTTP/)' | tail -n 1)
	fail "port $1 does not lead $domain$prefix to its route: ${found:-no answer}"
}
flatten_chain() {
	awk '/^-----BEGIN CERTIFICATE-----/, /^-----END CERTIFICATE-----/ { gsub(/[ \t\r]/, ""); printf "%s", $0 }'
}
connect_tls() { timeout 10 openssl s_client -connect 127.0.0.1:443 -servername "$sample" -showcerts "$@" 2>/dev/null; }
visit_http() {
	! answers_probes || require_route 80 "$(print_probe | timeout 10 socat -t 10 - TCP:127.0.0.1:80,shut-none 2>&1)"
}
# The parent may still wait for its first server, which a push reports.
visit_path() {
	if cut -d' ' -f1 "$state/owners" | grep -qxF "$domain"; then
		visit_http
	else
		echo "warning $domain$prefix is not served until ${under#*.} serves $domain"
	fi
}
visit_https() {
	select_certificate "$domain"
	! has_unrecorded_order || served=$route/certificate.pem
	if answers_probes; then
		answer=$(print_probe | connect_tls -ign_eof)
		require_route 443 "$answer"
	else
		answer=$(connect_tls </dev/null)
	fi
	[ "$(printf '%s\n' "$answer" | flatten_chain)" = "$(flatten_chain <"$served")" ] ||
		fail "port 443 presents other certificates for $domain than those in $served"
	expiry=$(seconds_of "$served" -enddate)
	[ "${first_expiry:=$expiry}" -le "$expiry" ] || first_expiry=$expiry
}

# The chain's own root counts as trusted. A private authority that signs with its root looks like a missing
# intermediate, but only a public certificate always says where its issuer is published.
verify_declared_chain() {
	chain=$route/certificate.pem
	result=$(openssl verify -purpose sslserver -CAfile "$chain" -untrusted "$chain" "$chain" 2>&1) && return
	error=$(printf '%s\n' "$result" | grep -m 1 '^error [0-9]')
	lack="the declared chain lacks the intermediate or root certificate $(x509 "$chain" -issuer | cut -d= -f2-)"
	case $error in
	"error 20 at 0 "*)
		published=$(x509 "$chain" -ext authorityInfoAccess | sed -n 's/.*CA Issuers - URI:http/http/p' | head -n 1)
		[ -z "$published" ] || [ "$proxies" ] || fail "$lack; append it from $published"
		printf 'warning %s\n' "$lack, so clients without it refuse the certificate"
		;;
	"error 2 at "* | "error 20 at "*)
		echo "warning the declared chain leads to no root that this machine trusts; an intermediate may be missing"
		;;
	*) fail "clients refuse the declared chain: ${error#*: }" ;;
	esac
}
print_firewall() {
	if installed ufw && LC_ALL=C ufw status 2>/dev/null | grep -q '^Status: active'; then
		echo ufw
	elif systemctl is-active --quiet firewalld; then
		echo firewalld
	fi
}
# shellcheck disable=SC2046 # words
report_ports() { echo ports $(print_ports && print_firewall); }
# A failing server gets few requests, so its last ones in the access log count, instead of a rate.
report_failing_servers() {
	timeout 10 journalctl --quiet --output cat --reverse --since -10min --unit "$unit" 2>/dev/null | awk -v key="$key" '
		NR > 10000 { exit }
		$1 != "request" || $2 != key || NF < 13 { next }
		{ server = $(NF - 1); status = $(NF - 6) }
		server ~ /^</ || requests[server] == 10 { next }
		{ requests[server]++; failures[server] += status >= 500 }
		END {
			for (server in failures) if (failures[server] >= 3)
				printf "warning warning(route): %s failed %d of its last %d requests with a status of 500 or more\n",
					server, failures[server], requests[server]
		}' | sort | head -n 5
}
read_back() {
	first_expiry=""
	answers_probes || echo "warning another mesh has installed an earlier balancer, without fail-open or an access log"
	[ "$tls" != declared ] || { require_declared_certificate && verify_declared_chain; }
	for claim in $(domains_in owners "$domains $paths"); do
		domain=${claim%%/*}
		prefix=${claim#"$domain"}
		select_sample "$domain"
		if [ "$prefix" ]; then
			visit_path
		else
			visit_http
			[ "$tls" = none ] || visit_https
		fi
	done
	# A push may just have repaired the server.
	[ -z "$breaks_ties" ] || [ "${GRID_ORDER-}" ] || report_failing_servers
	[ -z "$first_expiry" ] || echo "certificate expires $(format_time "$first_expiry")"
}
