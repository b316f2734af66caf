#!/usr/bin/env bash
# bed: gateway reports reach GridNetwork.status through conflicts, API failures and mixed versions
# needs: conda:kubernetes conda:helm python3 openssl curl
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$(dirname "$0")/../support/kube.sh"

kube_start
kube_mesh poll pin
kube_install
kube_apply
export KUBECONFIG=$B/kube/config
identity=$B/machines/atlas/current/services/site
definition=$(kube get crd -o name | grep gridnetworks)
api_version=$(kube get gridnetwork bed -o 'jsonpath={.apiVersion}')
schema=/spec/versions/0/schema/openAPIV3Schema/properties/status
own_schema=$(kube get "$definition" -o 'jsonpath={.spec.versions[0].schema.openAPIV3Schema.properties.status}')

equals() { [ "$1" = "$2" ] || fail "line ${BASH_LINENO[0]}: expected '$2', got '$1'; $(tail -n 3 "$B/daemon.log")"; }
prints() { [ "$("${@:2}")" = "$1" ]; }
epoch() { printf '%032x' "$1"; }
post() { # EPOCH SEQUENCE HEADER HEADER: prints the HTTP status
  site_curl "${AS:-atlas}" /v1/site/signals/ingest --no-fail -X POST -o /dev/null -D "$OUT" -w '%{http_code}' \
    -H 'x-grid-ingest-version: 1' -H 'x-grid-ingest-replica: gw-0' -H "x-grid-ingest-epoch: $(epoch "$1")" \
    -H "x-grid-ingest-sequence: $2" -H "x-grid-ingest-$3" -H "x-grid-ingest-$4"
}
standard() { post "$1" "$2" "skew: $3" "rejected: $4"; }
legacy() { post "$1" "$2" "rejected: $3" "clean: $4"; }
new_report() { standard 9 "$(date +%s%N)" 0 false; }
poll() { site_curl atlas /v1/site/signals -o /dev/null -w '%{http_code}'; }
status() { kube get gridnetwork bed -o "jsonpath={.status.$1}"; }
condition() { status "conditions[?(@.type==\"${1:-GatewayAgesRejected}\")]['status','reason']"; }
stored() { status "gatewayAgeReports[?(@.epoch==\"$(epoch "$1")\")]['sequence','skew','rejected','reportedRejected']"; }
scripted_skew() { status 'gatewayAgeReports[?(@.replica=="Script_0")].skew'; }
events() { curl -sS "http://127.0.0.1:$METRICS_PORT/metrics" | sed -n "s/^grid_gateway_feedback_events_total{event=\"$1\"} //p"; }
reporter() { # EXIT ARGS…
  grid "$1" evidence report --state "$B/gateway.json" --certificate "$identity/identity.pem" --key "$identity/identity.key" \
    --host 127.0.0.2 --port "$SIGNALS_PORT" "${@:2}"
}
patch_schema() { kube patch "$definition" --type json -p "[{\"op\": \"add\", \"path\": \"$schema$1\", \"value\": $2}]" >/dev/null; }
patch_status() { kube patch gridnetwork bed --subresource status --type merge -p "{\"status\": $1}" >/dev/null; }
other_condition() { # MESSAGE
  printf '{"apiVersion": "%s", "kind": "GridNetwork", "metadata": {"name": "bed"}, "status": {"conditions": [{"type": "PeerTimeValid",
    "status": "True", "reason": "InSync", "message": "%s", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}' "$api_version" "$1"
}
# Reports get 503 and are counted, the log has the cause, and polling continues.
writes_fail() { # LOG_PATTERN
  local before
  before=$(events write_failure)
  within 30 prints 503 new_report
  silent x-grid-ingest-epoch
  within 10 grep -qE "(failed to persist reports|failed to refresh).*$1" "$B/daemon.log"
  [ "$(events write_failure)" -gt "$before" ] || fail "the failure was not counted"
  equals "$(poll)" 200
}

# A stand-in for an older operator, which serves GET and refuses POST.
python3 - "$SIGNALS_PORT" "$identity" 2>/dev/null <<'P' &
import http.server, socketserver, ssl, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.command == "GET" else 404)
        self.send_header("Content-Length", "0")
        self.end_headers()
    do_POST = do_GET

socketserver.TCPServer.allow_reuse_address = True
server = socketserver.TCPServer(("127.0.0.2", int(sys.argv[1])), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2] + "/identity.pem", sys.argv[2] + "/identity.key")
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
P
older=$!
reporter 4 --protocol standard --replica Script_0 --add 3 --not-clean
says "too old to accept reports"
kill "$older"
wait "$older" || :

daemon_start
equals "$(poll)" 200
equals "$(condition)" ""
grid 6 evidence --context bed --exit-code
says "no gateway process has reported"
seen "an older gateway only polls, and no condition appears"
reporter 0
equals "$(scripted_skew) $(condition)" "3 True GatewayAgesRejected"
reporter 0 --clean
seen "evidence that an older operator refused is delivered after the upgrade"

equals "$(standard 1 1 2 false)" 204
says "x-grid-ingest-epoch: $(epoch 1)"
equals "$(stored 1) $(condition)" "1 2 true false True GatewayAgesRejected"
equals "$(legacy 1 2 2 true) $(stored 1) $(condition)" "204 2 2 false false False GatewayAgesAccepted"
grid 0 evidence --context bed --exit-code
reports=$(status gatewayAgeReports)
equals "$(standard 1 2 2 false) $(standard 1 1 2 false) $(legacy 1 1 2 true) $(post 1 3 'skew: 2' 'clean: true')" "204 400 409 400"
equals "$(legacy 2 0 0 true) $(legacy 2 9223372036854775808 0 true)" "400 400"
equals "$(AS=borealis standard 1 3 2 true) $(events unauthorized)" "403 1"
equals "$(status gatewayAgeReports)" "$reports"
equals "$(legacy 2 18446744073709551615 9007199254740993 false)" 204
says "x-grid-ingest-sequence: 18446744073709551615"
equals "$(stored 2)" "9223372036854775807 9007199254740993 true true"
seen "curl reports in both forms; duplicates, replays and peers change nothing"

daemon_stop
daemon_start
within 10 prints "Unknown GatewayEvidenceStale" condition
kube get gridnetwork -o json | "$GRID" evidence - >"$OUT"
says "Unknown  GatewayEvidenceStale"
grid 0 evidence clear --context bed --epoch "$(epoch 2)"
equals "$(condition)" "False GatewayAgesAccepted"
seen "a rejection is stale after a restart, and can be cleared"

# One curl sends many writes over a connection. kubectl starts too slowly to win three races in a row.
url="$(kube config view -o 'jsonpath={.clusters[0].cluster.server}')/apis/$api_version/gridnetworks/bed/status?fieldManager=other"
printf 'Authorization: Bearer %s\nContent-Type: application/apply-patch+yaml\n' "$(cut -d, -f1 "$B/kube/tokens.csv")" >"$B/headers"
writes=()
for n in {1..40}; do
  writes+=(--next -fsS -m 30 -o /dev/null --cacert "$B/kube/certs/apiserver.crt" -H "@$B/headers" -X PATCH -d "$(other_condition "$n")" "$url")
done
until [ -e "$B/stop" ]; do curl --fail-early --no-progress-meter --parallel --parallel-max 2 "${writes[@]:1}"; done &
writer=$!
within 60 prints 503 new_report
touch "$B/stop"
wait "$writer"
[ "$(events conflict)" -ge 3 ] || fail "conflicts were not counted"
equals "$(events conflict_exhausted) $(events write_failure)" "1 0"
equals "$(new_report) $(condition PeerTimeValid)" "204 True InSync"
other_condition last | kube apply --server-side --subresource status --field-manager other -f - >"$OUT" 2>&1 ||
  fail "the other writer no longer owns its condition"
seen "a concurrent writer caused $(events conflict) conflicts and kept its condition"

patch_schema /properties/gatewayAgeReports/maxItems 1
writes_fail 422
patch_schema "" '{"type": "object", "x-kubernetes-preserve-unknown-fields": true}'
within 30 prints 204 new_report
equals "$(new_report) $(condition PeerTimeValid)" "204 True InSync"
seen "other conditions also survive when the definition does not key them by type"

patch_schema "" '{"type": "object", "properties": {"conditions": {"x-kubernetes-preserve-unknown-fields": true}}}'
writes_fail "(dropped or changed|not declared in schema)"
reporter 4 --add 1 --not-clean --timeout 1s
within 20 prints "" condition
equals "$(new_report) $(condition)|$(condition PeerTimeValid)" "503 |True InSync"
patch_schema "" "$own_schema"
within 30 prints 204 new_report
reporter 0
equals "$(scripted_skew)" 4
seen "a definition without the status fields gives 503, and the reporter delivers after the update"

entries=
for n in {1001..1128}; do
  printf -v entries '%s,{"replica": "gw-0", "epoch": "%032x", "sequence": 1, "skew": 1, "rejected": true, "reportedRejected": true,
    "receivedAt": "2020-01-01T00:00:00Z"}' "$entries" "$n"
done
patch_status "{\"gatewayAgeReports\": [${entries#,}]}"
equals "$(new_report) $(events overflow) $(status gatewayAgeReportOverflow)" "503 1 true"
grid 0 evidence clear --context bed --stale
equals "$(new_report) $(condition)" "204 Unknown GatewayEvidenceStale"
patch_status '{"gatewayAgeReportOverflow": false}'
equals "$(new_report) $(condition)" "204 False GatewayAgesAccepted"
seen "an overflow is recorded until it is reset"

kube delete clusterrole grid-site >/dev/null
writes_fail 403
server=$(cat "$B/kube-apiserver.pid")
kill -STOP "$server"
code=$(new_report) || :
kill -KILL "$server"
wait "$server" 2>/dev/null || :
rm "$B/kube-apiserver.pid"
equals "$code" 503
writes_fail "Connection refused"
seen "reports get 503 while the API server denies access, hangs or is gone"
