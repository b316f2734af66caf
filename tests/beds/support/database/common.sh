# shellcheck shell=bash disable=SC2034
# The declaration, machines and checks of the database beds. $BED_VARIANT selects the server.
# A managed server is reached over TLS, with a restricted admin login. KIND.sh has the commands for each kind.
# shellcheck source=tests/beds/support/database-servers.sh
. "$BEDS/support/database-servers.sh"
variant=${BED_VARIANT:-postgresql}
select_server "${variant%+managed}"
MANAGED=
[[ $variant != *+managed ]] || MANAGED=1
SERVER=$B/server PORT=$((PORT_BASE + 1))
export ADMIN_PASSWORD="planted \"admin\" \$word"
# shellcheck source=tests/beds/support/database/postgresql.sh
. "$BEDS/support/database/$KIND.sh"

declare -A CONSUMERS=([shop]='')
# Further keys of `provides`, and further tables of the declaration.
SETTINGS='' TABLES='' PROVIDER_NODE=atlas
declare_mesh() {
  local name
  {
    mesh_head
    nodes
    printf '[secrets.admin]\nenv = "ADMIN_PASSWORD"\n[services.db]\nnode = "%s"\nlimits = { load = "30s" }\n' "$PROVIDER_NODE"
    printf 'provides = { %s%s }\n' "$(server_provides "$SERVER")" "$SETTINGS"
    printf '%s\n' "$TABLES"
    for name in "${!CONSUMERS[@]}"; do
      printf '[services.%s]\nnode = "borealis"\nconsumes = { db = { %s } }\n' "$name" "${CONSUMERS[$name]}"
      # Like a restart, `apply` returns once no client uses the previous binding.
      printf 'apply = ["flock", "%s/lock", "cp", "-rT", "bindings/db", "%s/bound/%s"]\n' "$B" "$B" "$name"
    done
  } >"$MESH/mesh.toml"
}
push() { declare_mesh && grid "${1:-0}" push --all "${@:2}"; }
entry() { printf %s "$(<"$B/bound/$1/$2")"; }
refused() { # PATTERN COMMAND...
  ! "${@:2}" >"$OUT" 2>&1 || fail "succeeded: ${*:2}"
  matches "$1"
}
returns() { # TEXT COMMAND...
  "${@:2}" >"$OUT" 2>&1 || fail "failed: ${*:2}"
  [ "$(<"$OUT")" = "$1" ] || fail "${*:2} did not return $1"
}
idle() { push && silent differed; }
repairs() { grid 0 push atlas && says 'its accounts differed'; }
connected() { sessions | grep -Fx "$(entry "$1" username)" >/dev/null; }
disconnected() { ! connected "$1"; }
open_session() {
  { hold "$1" || :; } >/dev/null 2>&1 &
  within 20 connected "$1"
}
certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" \
    -keyout "$B/$1.key" -out "$B/$1.pem" "${@:2}" 2>"$OUT" || fail "openssl failed"
}
certificates() {
  certificate ca
  certificate other-ca
  certificate tls -CA "$B/ca.pem" -CAkey "$B/ca.key" -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false
}
stop_servers() {
  local file
  for file in "$B"/*.pid; do [ ! -e "$file" ] || server_stop "${file%.pid}"; done
}
# shellcheck disable=SC2154
trap 'code=$?; set +e; trap - ERR; stop_servers; (exit "$code"); bed_close' EXIT

grid 0 init "$B/fresh"
machines atlas borealis
mkdir "$B/bound"
login=', admin = { user = "operator", secret = "admin" }'
if [ "$MANAGED" ]; then
  certificates
  cp "$B/ca.pem" "$MESH/"
  SETTINGS="$login"', tls = true, ca = "ca.pem"'
fi
