# shellcheck shell=sh disable=SC2016,SC2034,SC2154
# Writes HAProxy's configuration from a directory of routes. A route's directory has:
#
#   route      shell assignments: $domains with $tls (acme, declared or none) and $proxies, or else $bind for a local hop
#   servers    a line NAME HOST PORT OPTIONS for each server
#   backend    the further lines of its backend
read_route() {
	key=${1##*/} domains="" bind="" tls=none proxies="" acme="" email=""
	# shellcheck disable=SC1091
	. "$1/route"
}
# Calls function $2 for each route in directory $1, with its settings in variables.
each_route() {
	for route in "$1"/*; do [ ! -f "$route/route" ] || { read_route "$route" && "$2"; } || exit; done
}
bind_port() {
	echo "bind :$*"
	! grep -qs . /proc/net/if_inet6 || echo "bind :::$* v6only"
}
print_certificate() { [ "$tls" = none ] || echo "$route/certificate.pem $domains"; }
print_domains() { [ -z "$domains" ] || echo "$domains"; }
print_match() {
	[ "$domains" ] || return 0
	echo "http-request set-var(txn.backend) str($key) if { var(txn.host) -m str $domains }"
	[ -z "$proxies" ] || echo "http-request set-var(txn.trusted) bool(1) if { var(txn.backend) -m str $key } { src $proxies }"
	# Every balancer of the route has the same account, so each can answer the challenge of another.
	[ "$tls" != acme ] || echo "http-request return status 200 content-type text/plain lf-string %[path,field(4,/)].$(cat "$route/thumbprint") \
		if { var(txn.backend) -m str $key } { path_reg ^/[.]well-known/acme-challenge/[-_A-Za-z0-9]+\$ }"
	[ "$tls" = none ] || echo "http-request redirect scheme https code 308 if { var(txn.backend) -m str $key } !{ ssl_fc } !{ var(txn.trusted) -m found }"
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
print_backend() {
	if [ "$bind" ]; then
		printf '%s\n' "frontend $key.in" "timeout client 1h"
		case $bind in *:*) echo "bind $bind" ;; *) bind_port "$bind" ;; esac
		printf '%s\n' "http-request del-header x-grid-backend" "http-request set-var(txn.backend) str($key)"
		print_dispatch
	fi
	echo "backend $key"
	sed "s|@FILES@|$files|" "$route/backend"
	while read -r name host port options; do echo "server $name $host:$port $options"; done <"$route/resolved"
}
print_public_frontend() {
	echo "frontend public"
	bind_port 80
	[ ! -s "$1" ] || bind_port 443 ssl crt-list "$1" alpn h2,http/1.1
	printf '%s\n' "http-request del-header x-grid-backend" "http-request set-var(txn.host) req.hdr(host),field(1,:),lower"
	each_route "$2" print_match
	cat <<-'END'
		http-request return status 404 content-type text/plain string "unknown host\n" unless { var(txn.backend) -m found }
		acl trusted var(txn.trusted) -m found
		http-request del-header '^(x[-_]forwarded[-_].*|forwarded|x[-_]real[-_]ip)$' -m reg unless trusted
		http-request add-header x-forwarded-for %[src]
		http-request set-header x-forwarded-proto %[ssl_fc,iif(https,http)] unless { req.hdr(x-forwarded-proto) -m found }
		http-request set-header x-forwarded-host %[req.hdr(host)] unless { req.hdr(x-forwarded-host) -m found }
	END
	print_dispatch
}
# Prints the configuration for the routes in directory $1, whose certificates file $2 lists. Each request has a connection
# of its own to its server, which could otherwise close an idle one just as a request is sent.
print_configuration() {
	cat <<-END
		global
		user haproxy
		group haproxy
		log stdout format raw daemon notice
		stats socket $run/admin.sock mode 600 level admin
		server-state-file $base/state
		lua-load ${2%/*}/hold.lua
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
		timeout client 65s
		timeout server 60s
		timeout tunnel 1h
		frontend handover.in
		bind unix@$run/handover.sock user haproxy mode 600
		timeout client 1h
		http-request set-var(txn.backend) req.hdr(x-grid-backend)
		http-request del-header x-grid-backend
	END
	print_dispatch
	printf '%s\n' "backend handover" "timeout server 1h" "server successor unix@$run/handover.sock"
	[ -z "$(each_route "$1" print_domains)" ] || print_public_frontend "$2" "$1"
	each_route "$1" print_backend
}
# A request waits for a server: for a minute if grid has drained the last one, and otherwise for a crashed process to return.
print_hold_action() {
	cat <<-END
		core.register_action("hold", { "http-req" }, function(txn)
		local backend = txn:get_var("txn.backend")
		local mark = io.open("$run/holding." .. backend)
		local seconds = mark and mark:close() and 60 or 5
		for _ = 1, seconds * 20 do
		local stopping = txn.f:stopping()
		if txn.f:nbsrv(backend) > 0 or stopping == 1 or stopping == true then return end
		core.msleep(50)
		end
		end)
	END
}
# Writes the files for the routes in directory $1 into directory $2, and sets $identity. Servers do not enter it, because
# they change without a reload.
write_configuration() {
	files=$2
	[ -s "$2/refused.http" ] || printf 'HTTP/1.1 425 Too Early\r\ncontent-length: 0\r\n\r\n' >"$2/refused.http"
	print_hold_action >"$2/hold.lua.new" && each_route "$1" print_certificate >"$2/crt-list.new" || exit
	mv "$2/hold.lua.new" "$2/hold.lua" && mv "$2/crt-list.new" "$2/crt-list" || exit
	text=$(print_configuration "$1" "$2/crt-list") || exit
	identity=$({ printf '%s\n' "$text" | grep -v '^server ' && cat "$2/crt-list" "$2/hold.lua"; } | sha256sum | cut -c-16)
	printf '%s\n' "$text" | sed "1a description $identity" >"$2/haproxy.cfg.new" && sync "$2/haproxy.cfg.new" "$2/crt-list" "$2/hold.lua" "$2/refused.http" &&
		mv "$2/haproxy.cfg.new" "$2/haproxy.cfg" || exit
}
