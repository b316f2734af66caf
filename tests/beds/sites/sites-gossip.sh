#!/usr/bin/env bash
# bed: five sites gossip their load through a partition, key rotations and changes of mode
# needs: root sshd python3 ip systemctl cgroup2 curl
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/apart.sh
. "$(dirname "$0")/../support/apart.sh"
# shellcheck source=tests/beds/support/sites.sh
. "$(dirname "$0")/../support/sites.sh"
grid 0 init "$B/fresh"
SITES=(atlas borealis caelum dorado eridanus)
sites "${SITES[@]}"
for name in "${SITES[@]}"; do
  shows "$name" "$(($(place "$name") + 1))"
  exporter "$name"
  at "$name" sh -c 'echo "hosts: files" >/etc/nsswitch.conf'
done

push() { # TRUST [MODE]: without MODE, the declaration has none
  local swim='seeds = ["seed.test", "never.test"]\nswim = { probe_interval_ms = 1000, suspicion_ms = 3000 }'
  declares "${2:-}" "$1" | sed -e '/^mode = ""/d' -e 's/^\[signals.settings\]/&\nreread_ms = 200/' \
    -e "s/^\[signals\]/&\n$swim/" | cat - "$B/exporters" >"$MESH/mesh.toml"
  grid 0 push --behind
}
depths() { # NAME: the fresh queue depths in its overlay, in the order of the sites
  at "$1" grep -oP '"queue_depth":\{"state":"fresh","value":\K[0-9]+' "$STATE/overlay.json" | xargs
}
all_see() { # DEPTHS NAME…
  local name
  for name in "${@:2}"; do within 60 is "$1" depths "$name"; done
}
counted() { at "$1" curl -sf --max-time 5 http://127.0.0.1:9092/metrics | grep -F "$2" | grep -v " 0$" >/dev/null; }
all_exited() { for name in "${SITES[@]}"; do expect "$1" exits "$name"; done; }
listens() { [ -n "$(at "$1" ss -Hltn sport = :9091)" ]; }
keys() { at "$1" sh -c "cat $SITE/swim*.key"; }
departures() { for name in "${SITES[@]}"; do journal "$name"; done | grep -c 'SWIM member left' || :; }
blackhole() { # add|delete: between the first two sites and the other three
  local one other
  for one in "${SITES[@]:0:2}"; do
    for other in "${SITES[@]:2}"; do
      on "$one" ip route "$1" blackhole "$(address "$other")"
      on "$other" ip route "$1" blackhole "$(address "$one")"
    done
  done
}

push pin
all_see "1 2 3 4 5" "${SITES[@]}"
shows caelum 30
all_see "1 2 30 4 5" "${SITES[@]}"
! listens atlas || fail "atlas has a TCP listener in gossip mode"
grid 0 signals get atlas
matches 'caelum +pool-caelum +grid_provider_queue_depth +30 '
within 10 counted atlas 'grid_swim_failures_total{operation="resolve"}'
seen "load spreads in the default mode, and seeds that do not resolve are counted"

old=$(keys atlas) before=$(departures)
grid 0 rotate --swim
push spiffe
for name in "${SITES[@]}"; do
  [[ $(keys "$name") != *"$old"* ]] || fail "$name still has the old key"
  ! counted "$name" 'reason="authentication"' || fail "$name rejected a datagram during the rotation"
done
expect "$before" departures
all_exited ""
seen "the key rotates and the trust changes, without a rejected datagram or a restart"

blackhole add
shows atlas 10
all_see "10 2" atlas borealis
all_see "30 4 5" caelum dorado eridanus
expect neutral depth atlas caelum
within 30 is 1 at atlas grep -c '"lasting":true' "$STATE/status.json"
grid 6 status atlas --probe --exit-code
matches 'site is unhealthy: cannot reach .*UDP port 7946'
blackhole delete
all_see "10 2 30 4 5" "${SITES[@]}"
seen "each side of a partition treats the other as neutral, and both heal"

push spiffe poll
all_exited 75
all_see "10 2 30 4 5" "${SITES[@]}"
within 30 polled atlas eridanus 1
within 30 counted atlas 'grid_swim_members 4'
grid 0 signals get atlas
matches 'caelum +pool-caelum +llm_d_epp_average_queue_size +30 '
push spiffe
all_exited "75 75"
! listens atlas || fail "atlas kept its TCP listener"
all_see "10 2 30 4 5" "${SITES[@]}"
seen "gossip to poll and back: one restart each, with SWIM in both modes"

grid 0 restart site atlas
expect "75 75 75" exits atlas
expect "75 75" exits borealis
grid 0 logs site atlas
matches 'a restart was requested'
all_see "10 2 30 4 5" "${SITES[@]}"
grid 0 status --probe --exit-code
seen "one daemon restarts on request, and its log says so"

# This daemon has another port, so it finds no peer at a declared address and no peer finds it.
at eridanus systemctl stop grid-site
all_see "10 2 30 4" atlas
at eridanus sed -i 's/^port = 7946/port = 7947/' "$SITE/swim.toml"
at eridanus systemctl start grid-site
within 10 counted eridanus 'operation="resolve"'
all_see 5 eridanus
at eridanus sh -c "echo $(address atlas) seed.test >>/etc/hosts"
all_see "10 2 30 4 5" "${SITES[@]}"
seen "a site joins through a DNS seed once the name resolves"

MACHINES=("${SITES[@]:0:4}")
sed -i '/pool-eridanus/,$d' "$B/exporters"
push spiffe
within 30 counted atlas 'reason="authentication"'
all_see "10 2 30 4" "${MACHINES[@]}"
seen "removing a site replaces the key, and its daemon is locked out"
