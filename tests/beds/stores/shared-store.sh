#!/usr/bin/env bash
# bed: three controllers push from fresh clones while etcd's leader dies or S3's responses are lost, and one outlives its lease
# needs: root sshd git etcd etcdctl redis-server
# tier: all
# all: s3
# needs@s3: root sshd git curl conda:minio redis-server
. "$(dirname "$0")/../support/bed.sh"
pushes=20
[ "${GRID_TEST_TIER:-}" != all ] || pushes=100
export GRID_ETCD_LEASE=5 GRID_S3_LEASE=8
machines atlas borealis cygnus

client() { printf '127.0.0.1:%d' $((PORT_BASE + $1)); }
peer() { printf 'http://127.0.0.1:%d' $((PORT_BASE + 3 + $1)); }
endpoints=$(client 1),$(client 2),$(client 3)
ctl() { etcdctl --endpoints "$endpoints" "$@"; }
is_healthy() { ctl endpoint health >/dev/null 2>&1; }
start_member() {
  "${GRID_TEST_ETCD:-etcd}" --name "m$1" --data-dir "$B/etcd/$1" --initial-cluster "m1=$(peer 1),m2=$(peer 2),m3=$(peer 3)" \
    --listen-client-urls "http://$(client "$1")" --advertise-client-urls "http://$(client "$1")" \
    --listen-peer-urls "$(peer "$1")" --initial-advertise-peer-urls "$(peer "$1")" >>"$B/etcd$1.log" 2>&1 &
  echo $! >"$B/etcd$1.pid"
  disown
}
if [ "${BED_VARIANT:-}" = s3 ]; then
  # shellcheck source=tests/beds/support/minio.sh
  . "$BEDS/support/minio.sh"
  minio_start --lose-every 7
  store=s3://grid/bed data=$B/minio
  lock_record() { s3 grid/bed/@root | sed -n 1p; }
  dump() { s3 'grid?list-type=2' | grep -o '<Key>[^<]*' | cut -c6- | while read -r key; do s3 "grid/$key"; done; }
else
  for member in 1 2 3; do start_member "$member"; done
  within 60 is_healthy
  store=etcd://$endpoints/bed data=$B/etcd
  lock_record() { ctl get /bed/@lock --print-value-only; }
  dump() { ctl get --prefix ''; }
fi
redis_port=$((PORT_BASE + 7))
redis-server --bind 127.0.0.1 --port "$redis_port" --save '' --dir "$B" >/dev/null &

recipients=
for controller in 1 2 3; do
  GRID_IDENTITY=$B/identity$controller grid 0 init "$B/fresh"
  recipients+="{ name = \"ci$controller\", key = \"$(grep -o 'age1[a-z0-9]*' "$B/identity$controller")\" }, "
done
printf '{%% for a in accounts %%}{{ a.username }} {{ a.sha256 }}\n{%% endfor %%}' >"$MESH/accounts.j2"
# The file `hold` stops a push in the middle of its send to the provider.
cat >"$B/load" <<EOF
while [ -e $B/hold ]; do touch $B/held; sleep 0.1; done
cat >$B/accounts
{
  sed 's/\(.*\) \(.*\)/ACL SETUSER \1 on resetpass #\2/' $B/accounts
  for user in \$(redis-cli -p $redis_port ACL USERS | grep -vx default); do
    grep -q "^\$user " $B/accounts || echo "ACL DELUSER \$user"
  done
} | redis-cli -p $redis_port
EOF
cat >"$B/login" <<EOF
password=\$(cat "\$1/password")
echo "\$password" >>$B/secrets
[ "\$(echo "AUTH \$(cat "\$1/username") \$password" | redis-cli -p $redis_port)" = OK ]
EOF
cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
store = "$store"
recipients = [$recipients]

$(nodes)

[services.cache]
node = "atlas"
provides = { kind = "custom", port = $redis_port, template = "accounts.j2", load = ["sh", "$B/load"], check = ["cmp", "-", "$B/accounts"] }
EOF
for controller in 1 2 3; do
  printf '[services.app%s]\nnode = "%s"\nconsumes = ["cache"]\ncheck = ["sh", "%s/login", "bindings/cache"]\n' \
    "$controller" "${MACHINES[controller - 1]}" "$B" >>"$MESH/mesh.toml"
done
git -C "$MESH" init -q
git -C "$MESH" add .
git -C "$MESH" -c user.name=bed -c user.email=bed@example.com commit -qm 'Declare the mesh'

# A CI job: a shallow clone, a home with only SSH files, and the identity in a variable. Rotates an account and pushes.
job() ( # CONTROLLER
  directory=$(mktemp -d "$B/job.XXXXXX")
  mkdir "$directory/home"
  cp -r "$HOME/.ssh" "$directory/home"
  git clone -q --depth 1 "file://$MESH" "$directory/clone"
  cd "$directory/clone"
  GRID_IDENTITY=$(cat "$B/identity$1")
  export HOME=$directory/home XDG_CONFIG_HOME='' USER=ci$1 GRID_IDENTITY
  [ ! -e "$B/results" ] || within 300 rotate "$1"
  code=0
  "$GRID" push --behind --wait=5m >../push.log 2>&1 || code=$?
  [ "$code" = 0 ] || cat ../push.log >>"$B/failures"
  [ ! -e .grid ] || fail "the job created a local store"
  echo "$code" >>"$B/results"
)
rotate() {
  "$GRID" rotate "cache/app$1" >../rotate.log 2>&1 && return
  grep -q 'holds the mesh lock' ../rotate.log || fail "$(cat ../rotate.log)"
  sleep 0.5
  return 1
}
finished() { [ "$(wc -l <"$B/results")" -ge "$1" ]; }
hold_a_push() {
  rm -f "$B/held"
  touch "$B/hold"
  within 120 test -e "$B/held"
}
lock_holder() { lock_record | sed -n 's/.*"pid":\([0-9]*\).*/\1/p'; }

job 1
controllers=()
for controller in 1 2 3; do
  (for ((n = controller; n < pushes; n += 3)); do job "$controller"; done) &
  controllers+=($!)
done

leader=
if [[ $store = etcd:* ]]; then
  within 600 finished $((pushes / 5))
  hold_a_push
  leader=$(($(ctl endpoint status | awk -F ', ' '/true/ { sub(/.*:/, "", $1); print $1; exit }') - PORT_BASE))
  kill -KILL "$(cat "$B/etcd$leader.pid")"
  rm "$B/hold"
fi

within 600 finished $((pushes * 2 / 5))
hold_a_push
if [ -n "$leader" ]; then
  start_member "$leader"
  within 60 is_healthy
fi
paused=$(lock_holder)
kill -STOP "$paused"
rm "$B/hold"
# Resumed even if the wait fails, since a stopped process would outlive the bed.
(within 120 finished $(($(wc -l <"$B/results") + 2))) || stalled=1
kill -CONT "$paused"
[ -z "${stalled:-}" ] || fail "no controller pushed while one was paused"
for controller in "${controllers[@]}"; do wait "$controller"; done

cp "$B/failures" "$OUT"
[ "$(grep -cx 0 "$B/results") $(grep -vx 0 "$B/results")" = "$((pushes - 1)) 7" ] || fail "exit codes: $(xargs <"$B/results")"
says "its lease expired"
fault="the leader's death"
if [ -z "$leader" ]; then
  grep -q 'root [0-9]* lost$' "$B/requests" || fail "no response to a write of the root was lost"
  fault="$(grep -c ' lost$' "$B/requests") lost responses"
fi
seen "$pushes pushes: $fault failed none, and only the paused one lost its lease"

install -D -m 600 "$B/identity2" "$B/home/.config/grid/identity.txt"
grid 0 status --probe --exit-code
grid 0 store check
grid 0 history --json --last 1000
[ "$(sed -n 's/.*"push": \([0-9][0-9]*\).*/\1/p' "$OUT")" = "$(seq "$pushes")" ] || fail "the journal does not list each push once"
for controller in 1 2 3; do
  says "ci$controller@"
  sh "$B/login" "$(binding "${MACHINES[controller - 1]}" "app$controller" cache)" || fail "app$controller cannot log in"
done
[ "$(redis-cli -p "$redis_port" ACL USERS | grep -cvx default)" = 3 ] || fail "old accounts remain"
seen "one intact journal lists every push, and every binding logs in"

dump >"$data/dump"
grep -aq provision/cache/app1 "$data/dump" || fail "the dump lacks the accounts"
sort -u -o "$B/secrets" "$B/secrets"
[ "$(wc -l <"$B/secrets")" -ge "$pushes" ] || fail "too few secrets were delivered"
! LC_ALL=C grep -rlF -f "$B/secrets" "$data" || fail "the server holds a plaintext secret"
seen "none of $(wc -l <"$B/secrets") secrets is in a dump of the store or in the server's data directories"
