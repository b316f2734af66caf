#!/usr/bin/env bash
# bed: in examples/renewal, Vault Agent renews the certificates of two sites, until a switch to pin
# needs: root ip nsenter cgroup2 curl openssl bare conda:vault
# tier: all
# slow
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

SITES=(atlas borealis)
UNIT=grid-site.prod.service
FILE=/var/lib/grid/prod/data/agent/identity/site.pem
edit() { sed -i "$1" "$MESH/mesh.toml"; }
of_each() { local name; for name in "${SITES[@]}"; do "$1" "$name"; done | xargs; }
fingerprint() { at "$1" cat $FILE | openssl x509 -outform DER | sha256sum | cut -d' ' -f1; }
status() { at "$1" cat /var/lib/grid-site/prod/status.json; }
loaded() { status "$1" | grep -o '"certificate": *"[0-9a-f]*' | grep -o '[0-9a-f]*$'; }
daemon_id() { at "$1" systemctl show --value --property InvocationID $UNIT; }
agent_id() { at "$1" systemctl show --value --property InvocationID grid.prod.agent.main; }
polls() { # MACHINE PATTERN
  at "$1" bash -c 'exec 3<>/dev/tcp/127.0.0.1/9092; printf "GET /metrics HTTP/1.0\r\n\r\n" >&3; cat <&3' |
    awk "/^grid_peer_poll_total/ && $2 { sum += \$2 } END { print sum + 0 }"
}
successful_polls() { polls "$1" /success/; }
failed_polls() { polls "$1" '!/success/'; }
has_more_polls() { [ "$(successful_polls "$1")" -gt "$2" ]; }
await_polls() {
  local name
  for name in "${SITES[@]}"; do within 60 has_more_polls "$name" $(($(successful_polls "$name") + 2)); done
}
differs() { [ "$("${@:2}")" != "$1" ]; }
await_renewal() { # FUNCTION
  local earlier
  read -ra earlier <<<"$(of_each "$1")"
  within 120 differs "${earlier[0]}" "$1" atlas
  within 120 differs "${earlier[1]}" "$1" borealis
}
send_report() {
  at atlas /usr/local/bin/grid evidence report --config /var/lib/grid/prod/current/services/site/site.toml \
    --state /root/reporter.json --replica gateway --add 0 --clean >>"$B/reports.log" 2>&1
}
# Like a gateway, this retries during the two seconds after a renewal.
report() {
  until [ -e "$B/stop" ]; do
    if send_report || { sleep 3 && send_report; }; then echo acknowledged; else tail -n 1 "$B/reports.log"; fi
    sleep 0.5
  done
}
switch_to_pin() {
  local name
  for name in "${SITES[@]}"; do edit "s/^.nodes.$name./&\npins = [\"$(fingerprint "$name")\"]/"; done
  edit 's/"spiffe"/"pin"/; s/^authorities/# &/'
  grid 0 push --behind
}

machines "${SITES[@]}"
export PATH=$PATH:$TOOLS/vault/bin VAULT_ADDR=http://$BM_NET.1:8200 VAULT_TOKEN=token-of-the-bed
VAULT_DEV_ROOT_TOKEN_ID=$VAULT_TOKEN timeout 1800 vault server -dev -dev-no-store-token -dev-listen-address="$BM_NET.1:8200" \
  >"$B/vault.log" 2>&1 &
for name in "${SITES[@]}"; do at "$name" install /dev/stdin /usr/local/bin/vault <"$TOOLS/vault/bin/vault"; done
within 60 vault status >/dev/null

set_up_and_issue() (
  cd "$B"
  "$REPOSITORY/examples/renewal/set-up-vault.sh" atlas >/dev/null
  vault write -field=certificate sites/issue/atlas uri_sans=spiffe://grid.internal/site/atlas |
    openssl verify -partial_chain -CAfile authorities.pem >/dev/null
)
set_up_and_issue
rm "$B/authorities.pem"
set_up_and_issue
expect 1 grep -c - <(vault list -format=json sites/issuers)
{ vault secrets disable sites && vault secrets enable -path=sites -max-lease-ttl=1825d pki; } >/dev/null
set_up_and_issue
expect 1 grep -c - <(vault list -format=json root/issuers)
# From here on, Vault has only AppRole.
for mount in sites root; do vault secrets disable $mount >/dev/null; done
seen "the script set up a new Vault, kept its CAs, and completed a run that had left no intermediate"

cp "$REPOSITORY"/examples/renewal/* "$MESH"
edit "s/10.0.0.1/$(address atlas)/; s/10.0.0.2/$(address borealis)/; s|https://vault.example:8200|$VAULT_ADDR|"
edit 's/^managed.*/&\nsettings.poll_interval_ms = 1000/'
mkdir "$B/program"
strip -o "$B/program/grid" "$GRID"
sed -n '/^## Renewal without a push/,$p' "$REPOSITORY/docs/tasks/signals.md" |
  sed -n '/^```sh$/,/^```$/p' | grep -v '^```' >"$B/commands"
(cd "$MESH" && LIFETIME=45s PATH=$B/program:$PATH sh -e "$B/commands") >"$OUT" 2>&1 </dev/null ||
  fail "the manual's commands failed"
(cd "$MESH" && ./set-up-vault.sh corona >>secrets.env) || fail "no further site was added"
expect 600 stat -c %a "$MESH/secrets.env"
# shellcheck disable=SC1091
. "$MESH/secrets.env"

await_polls
before="$(of_each daemon_id) $(of_each agent_id) $(of_each failed_polls)"
report >"$B/reports" &
for _ in 1 2 3; do await_renewal loaded; done
await_polls
touch "$B/stop"
wait $!
expect "$before" echo "$(of_each daemon_id) $(of_each agent_id) $(of_each failed_polls)"
expect acknowledged sort -u "$B/reports"
grid 0 status --probe --exit-code
seen "three renewals restarted nothing; all $(wc -l <"$B/reports") reports and $(of_each successful_polls) polls succeeded"

cp "$MESH/mesh.toml" "$B/poll.toml"
edit 's/"poll"/"gossip"/'
grid 0 push --behind
before=$(of_each daemon_id)
switch_to_pin
certificates=$(of_each loaded)
await_renewal fingerprint
sleep 5
expect "$certificates" of_each loaded
expect "$before" of_each daemon_id
seen "under gossip, a switch to pin stopped the loading without a restart"

for name in "${SITES[@]}"; do vault patch "sites/roles/$name" ttl=1h max_ttl=1h >/dev/null; done
await_renewal fingerprint
cp "$B/poll.toml" "$MESH/mesh.toml"
edit '$a stopped = ["main"]'
grid 0 push --behind
read -ra daemons <<<"$(of_each daemon_id)"
switch_to_pin
if ! differs "${daemons[0]}" daemon_id atlas || ! differs "${daemons[1]}" daemon_id borealis; then
  fail "a daemon did not restart"
fi
await_polls
grid 0 status --probe --exit-code
seen "under poll, a switch to pin after the agent's stop restarted the daemons, which polled again"

cp "$B/poll.toml" "$MESH/mesh.toml"
edit 's/services.agent/services.vault/; s|data/agent/|data/vault/|'
grid 4 push atlas
says "services start in the order of their names"
seen "an agent with a name after \`site\` got the order of the services as its error"
