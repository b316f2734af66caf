# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2154
# Writes HAProxy's configuration for $state. Its identity changes exactly when the running process needs a reload.
bind_port() {
	echo "bind :$*"
	! read -r _ 2>/dev/null </proc/net/if_inet6 || echo "bind :::$* v6only"
}
# HAProxy would prefer a wildcard's ECDSA certificate to the RSA one of an exact name.
print_exceptions() {
	case $domain in \**) ;; *) return 0 ;; esac
	while read -r name _; do
		[ "$name" = "$domain" ] || [ "*.${name#*.}" != "$domain" ] || printf ' !%s' "$name" "$name."
	done <"$state/owners"
}
print_certificates() {
	[ "$tls" != none ] || return 0
	for domain in $(domains_in owners); do
		select_certificate "$domain" && printf %s "$served $domain $domain." && print_exceptions && echo
	done
}
# Every balancer of a mesh has the same account, so each can answer the challenge of another.
print_challenge_rule() {
	[ "$tls" = acme ] || return 0
	for domain in $domains; do echo "acl acme.$key var(txn.host) -m str $domain"; done
	echo "http-request return status 200 content-type text/plain" \
		"lf-string %[path,field(4,/)].$(cat "$route/thumbprint") if challenge acme.$key"
}
print_scheme_rules() {
	is_route="{ var(txn.owner) -m str $key }"
	[ "$tls" != none ] || return 0
	echo "http-request redirect scheme https code 308 if $is_route !trusted !{ ssl_fc }"
	echo "http-request redirect scheme https code 308 if $is_route trusted { req.hdr(x-forwarded-proto,1) -i http }"
}
# A process that a reload has replaced knows no later drain, so it hands its last requests to its successor.
print_dispatch() {
	cat <<-END
		http-request lua.hold if { var(txn.backend),nbsrv eq 0 }
		http-request set-header x-grid-backend %[var(txn.backend)] if { stopping }
		use_backend handover if { stopping } { req.hdr(x-grid-backend) -m found }
		use_backend %[var(txn.backend)]
	END
}
print_hop_rule() {
	[ -z "$bind" ] || echo "http-request set-var(txn.backend) str($key) if { req.hdr(x-grid-backend) -m str $key }"
}
# The successor looks at the host and the path again, since they may have another route by now.
print_handover() {
	cat <<-END
		backend handover
		timeout server 1h
		server successor unix@$run/handover.sock
		frontend handover.in
		bind unix@$run/handover.sock user haproxy mode 600
		no log
		timeout client 1h
		http-request set-var(txn.backend) req.hdr(x-grid-backend)
	END
	print_host_rules && print_path_rules && each_route print_hop_rule || exit
	echo "http-request del-header x-grid-backend"
	print_dispatch
}
# HAProxy 2.6 needs `abortonclose` on this side too, where only `listen` accepts it.
print_hop_frontend() {
	printf '%s\n' "listen $key.in" "no log" "timeout client 1h" "option abortonclose"
	case $bind in *:*) echo "bind $bind" ;; *) bind_port "$bind" ;; esac
	printf '%s\n' "http-request del-header x-grid-backend" "http-request set-var(txn.backend) str($key)"
	print_dispatch
}
# Tells an expired drain of event streams, and of responses that have lost their length to compression.
print_response_marks() {
	echo "http-response set-nice 1 if { res.hdr(content-type) -i -m beg text/event-stream }"
	echo "http-response set-nice 2 if { res.comp } { res.hdr(content-length) -m found }"
}
print_lines() { sed -E -e "$1" -e "s|@FILES@|$state|" "$route/backend"; }
print_backend() {
	[ -z "$bind" ] || print_hop_frontend
	echo "backend $key"
	# Otherwise a hop keeps a request that the public balancer has given up, which can hide a hang from the watch.
	[ -z "$bind" ] || echo "option abortonclose"
	print_response_marks
	# HAProxy warns unless the rules stand in the order in which it runs them.
	print_lines '/^ *(redirect|use-server) /d' | insert_tie_rule
	print_lines '/^ *(redirect|use-server) /!d'
	echo "force-persist if { var(txn.fallback) -m found }"
	echo "use-server %[var(txn.fallback)] if { var(txn.fallback) -m found }"
	[ -z "$breaks_ties" ] || echo "use-server %[var(txn.drawn)] if { var(txn.drawn) -m found }"
	while read -r name host port options; do printf '%s\n' "server $name $host:$port $options"; done <"$route/resolved"
}
# A client is silent for as long as its server is, or while its request is held: for a drain, downloads and a restart.
print_client_timeouts() { printf '%s\n' $((silence_seconds + 5)) $((${drain_seconds:-10} + 85)); }
print_public_frontend() {
	echo "frontend public"
	bind_port 80
	[ ! -s "$state/crt-list" ] || bind_port 443 ssl crt-list "$state/crt-list" alpn h2,http/1.1
	echo "timeout client $(each_route print_client_timeouts | sort -n | tail -n 1)s"
	echo "log-format 'request %[var(txn.backend)] $visitor %HM %[var(txn.host),json] %HPO %ST %B bytes %Ta ms %s %ts'"
	cat <<-'END'
		option dontlognull
		acl challenge path_reg ^/[.]well-known/acme-challenge/[-_A-Za-z0-9]+$
		acl probe req.hdr(x-grid-probe) -m found
		http-request del-header x-grid-backend
	END
	print_host_rules && print_visitor_rules && print_path_rules || exit
	cat <<-'END'
		http-request return status 404 content-type text/plain string "unknown host\n" unless known
		http-request set-log-level silent if probe { src 127.0.0.1 }
		http-request return content-type text/plain lf-string "route %[var(txn.backend)]\n" if probe { src 127.0.0.1 }
	END
	each_route print_challenge_rule && each_route print_scheme_rules || exit
	cat <<-END
		http-request del-header '^(x[-_]forwarded[-_].*|forwarded|x[-_]real[-_]ip)\$' -m reg unless trusted
		http-request add-header x-forwarded-for $visitor
		acl has_scheme req.hdr(x-forwarded-proto) -m found
		http-request set-header x-forwarded-proto %[ssl_fc,iif(https,http)] unless has_scheme
		http-request set-header x-forwarded-host %[req.hdr(host)] unless { req.hdr(x-forwarded-host) -m found }
	END
	print_dispatch
}
# Each request has a connection of its own to its server, which could otherwise close an idle one just as a request is
# sent. In HTTP/2, each cookie counts as a header. HAProxy 2.4 keeps its listeners in a reload only with `expose-fd`.
print_configuration() {
	cat <<-END
		user haproxy
		group haproxy
		log stdout len 2048 format raw daemon info
		stats socket $run/admin.sock mode 600 level admin expose-fd listeners
		stats socket $run/states.sock user haproxy mode 600 level user
		server-state-file $state/state
		tune.bufsize 32768
		tune.http.maxhdr 256
		.if version_atleast(3.2)
		tune.lua.bool-sample-conversion normal
		.endif
		lua-load $state/hold.lua
		hard-stop-after 1h
		ssl-default-bind-options ssl-min-ver TLSv1.2
		defaults
		mode http
		log global
		load-server-state-from-file global
		balance roundrobin
		option http-server-close
		option idle-close-on-response
		option redispatch 1
		retries 3
		timeout connect 3s
		timeout check 10s
		timeout http-request 30s
		timeout server 60s
		timeout tunnel 1h
	END
	print_handover
	[ ! -s "$state/owners" ] || print_public_frontend
	each_route print_backend
}
# Changes when apt upgrades HAProxy or one of its libraries.
describe_program() {
	program=$(command -v haproxy)
	# This is the work of ldd, without its six other processes.
	LD_TRACE_LOADED_OBJECTS=1 "$program" -v 2>/dev/null | awk '$3 ~ /^\// { print $3 }' | xargs stat -Lc '%s %Y' "$program"
}
# Servers and the certificates of routes are left out, because they change through the admin socket.
print_identity() {
	{
		printf '%s\n' "$1" | grep -v '^server '
		grep -o "^$state/domains/[^ ]*" "$state/crt-list" | xargs cat "$state/crt-list" "$state/hold.lua"
		describe_program
	} | sha256sum | cut -c-16
}
print_actions() { print_hold_action && print_tie_action; }
# Sets $identity.
write_configuration() {
	[ -s "$state/state" ] || echo 1 >"$state/state" || exit
	replace_file "$state/refused.http" printf 'HTTP/1.1 425 Too Early\r\ncontent-length: 0\r\n\r\n' &&
		replace_file "$state/hold.lua" print_actions &&
		replace_file "$state/crt-list" each_route print_certificates &&
		text=$(print_configuration) &&
		identity=$(print_identity "$text") &&
		replace_file "$state/haproxy.cfg" printf '%s\n' global "description $identity" "$text" || exit
}
