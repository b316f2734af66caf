#!/usr/bin/env bash
# bed: services share a domain by path without a failed request; wildcards, visitors' addresses and the manual's rules work
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# all: moves debian-12
#
# `moves` renames and moves the services, deploys in waves and replaces the balancer, all with `encrypt`.
# With GRID_BASELINE=PROGRAM, that release deploys the frontend first, and another mesh.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"

tunnel_machines edge back
grid 0 init "$B/fresh"
cat >"$MESH/server.pl" <<'END'
# Serves one static page for every path, and describes the request in a header.
use IO::Socket;
my $page = `cat index.html`;
$SIG{PIPE} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  read $client, my $body, $1 if $head =~ /content-length: (\d+)/i;
  my $path = join " ", (split " ", $head)[1], $head =~ /x-forwarded-prefix: (\S*)/;
  my $peers = join ", ", $head =~ /x-forwarded-for: (.*)\r/g;
  my $status = $path eq "/missing" || $head =~ /^GET \/ .*host: blog/si ? 404 : 200;
  $status = 500 if $path =~ m{^(/api/staff/login|/error)};
  print STDERR "key $ENV{KEY}\n" if $path eq "/log-key";
  $status = 500 if $path eq "/" && $ENV{KEY} eq "failing-key" && print STDERR "the key is rejected\n";
  print($client "HTTP/1.1 302 -\r\nlocation: $1\r\n\r\n"), next if $path =~ m{^/go[?](\S+)};
  print $client "HTTP/1.1 $status -\r\nx-path: $path\r\nx-peers: $peers\r\ncontent-type: text/html\r\n",
    "content-length: ", length $page, "\r\n\r\n$page";
}
END
cat >"$MESH/h2.cfg" <<'END'
frontend only-h2
  mode http
  timeout client 1m
  bind ":$PORT" proto h2
  http-request return content-type application/grpc lf-string HTTP/%[req.ver]
END
certify() { # SECRET NAMES KEY_OPTION...
  openssl req -x509 -nodes -subj "/CN=$1" -addext "subjectAltName=$2" -newkey "${@:3}" \
    -keyout "$B/$1-key" -out "$B/$1" 2>/dev/null
  cat "$B/$1" >>"$B/root.pem"
}
certify wild 'DNS:shop.example,DNS:*.shop.example' ec -pkeyopt ec_paramgen_curve:prime256v1
certify blog DNS:blog.shop.example rsa:2048

# --- the declaration

block() { # HEADING LANGUAGE
  sed -n "/^## $1/,/^## /p" "$REPOSITORY/docs/tasks/balancer-rules.md" | sed -n "/^...$2\$/,/^...\$/p" | sed '1d; $d'
}
hash=$(block 'A password' sh | sh)
rules() { for heading; do block "$heading" haproxy | sed "s/HASH/$hash/; s/.*/'&',/"; done | tr -d '\n'; }
service() { # NAME MACHINE PAGE WEB_KEYS [LINE]
  cat >"$MESH/mesh.d/$1.toml" <<END
[services.$1]
nodes = [${2:+\"$2\"}]
files = [{ path = "server.pl", source = "server.pl" }, { path = "index.html", content = "$3" }]
run.web = ["perl", "server.pl"]
check = { http = "/health" }
web = { $4 }
${5-}
END
}
edit() { sed -i "$2" "$MESH/mesh.d/$1.toml"; }
mkdir "$MESH/mesh.d"
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
defaults = { user = "root", firewall = false }
nodes = { edge.address = "$(address edge)", back = { address = "$(address back)", firewall = true } }
$(for name in {wild,blog}{,-key}; do echo "secrets.$name.command = ['cat', '$B/$name']"; done)
END
domains="domains = ['*.shop.example', 'shop.example'], certificate = 'wild', key = 'wild-key', on = 'edge'"

# --- requests

balancer=edge host=shop.example
fetch() { # PATH CURL_OPTION...
  curl --noproxy '*' -sS --path-as-is --max-time 60 --cacert "$B/root.pem" --connect-to "::$(address "$balancer"):" \
    "${@:2}" "https://$host$1"
}
status() { fetch "$@" -o /dev/null -w '%{http_code}'; }
header() { fetch "${@:2}" -o /dev/null -w "%header{$1}"; }
start_load() { # PATH...
  for path; do
    python3 "$BEDS/support/web_load.py" "$(address edge)" $host "$B/root.pem" "$B/stop" "$path" >"$B/load${path//\//-}" &
    within 30 test -s "$B/load${path//\//-}"
  done
}
end_load() { sleep 0.3 && touch "$B/stop" && wait && seen "$(cat "$B"/load-* | wc -l) requests"; }
answers() { cut -d' ' -f2- "$B/load${1//\//-}" | sort -u | paste -sd' '; }
balancer_files() { at edge sh -c 'cd /var/lib/grid-balancer && sha256sum balancer haproxy.cfg crt-list'; }

deploy() {
  service front edge front1 "$domains, proxies = ['$BM_NET.1', '198.51.100.0/24', '2001:db8:1::/48'], haproxy = [
    $(rules Compression HSTS 'The www' 'A body')], pages = ['/go?/api/staff/login']"
  service api back api1 "under = 'front', paths = ['/api', '/files/', '/missing']"
  service staff edge staff "under = 'front', paths = ['/api/staff'], strip = true, overlap = true, haproxy = [
    'http-request allow unless { path_beg /api/staff/private }', $(rules 'A password')
    ], pages = ['/go?/api/staff/login', '/go?/error']"
  service blog edge blog "domains = ['blog.shop.example'], certificate = 'blog', key = 'blog-key'"
  printf former-key >"$B/key"
  service vault edge vault "domains = ['vault.shop.example'], https = false" "user = 'daemon'
    persist = ['uploads/']
    env.KEY = '{{ secrets.key }}'
    [secrets.key]
    command = ['cat', '$B/key']"
  cat >"$MESH/mesh.d/rpc.toml" <<END
[services.rpc]
node = "edge"
packages = ["haproxy"]
files = [{ path = "h2.cfg", source = "h2.cfg" }]
run.web = ["/usr/sbin/haproxy", "-f", "h2.cfg"]
web = { under = "front", paths = ["/shop.Cart"], haproxy = [$(rules gRPC 'An allowlist')] }
END
  grid 0 push --all
  matches '^api is at .* https://shop.example/files .*; /missing answers with status 404$'
  matches '^blog is at https://blog.shop.example .*; / answers with status 404$'
  matches '^front is at [^;]*$'
  silent 'admits visitors'
  at edge /usr/sbin/haproxy -c -dW -f /var/lib/grid-balancer/haproxy.cfg >"$OUT" 2>&1 || fail "HAProxy has warnings"
}

test_routing() {
  for path in / /apiary /x/api '/?/api' /a//b; do expect front1 fetch "$path"; done
  for path in /api '/api?a=/../' /api/staffs /files /api/a%2Fb; do expect api1 fetch "$path"; done
  expect /api/a%2Fb header x-path /api/a%2Fb
  expect '/?a=b /api/staff' header x-path '/api/staff?a=b'
  expect '/api/staff/x /api/staff' header x-path /api/staff/api/staff/x --http1.1 -H 'X-Forwarded-Prefix: /forged'
  expect 308 get edge /api -H "Host: $host" -H 'X-Forwarded-Proto: http' -w '%{http_code}'
  for path in //api /%61pi /api/{..,%2e%2E,'..;'}/admin /api{//,%2f,%5C,\\,';a/'}staff /api/{%zz,%00} \
    /api/staff/{/,./,%2F,';/'}private /api/staff/%70rivate; do
    expect 400 status "$path"
  done
  seen "the longest prefix wins, and no other spelling evades a rule"

  host=tenant.shop.example expect front1 fetch /
  host=tenant.shop.example expect api1 fetch /api
  host=blog.shop.example expect blog fetch /api --cacert "$B/blog"
  for name in a.b.shop.example myshop.example; do expect 404 status / -H "Host: $name"; done
  seen "a wildcard matches one label, and an exact name keeps its paths and its certificate"
}

test_credentials() {
  for path in "/front.env/%$(printf '25%.0s' {1..5000})/.." /{,a/b/,%zz/../}front.env /api/api.env \
    /{%66ront%2Eenv,%2566ront.env,front.env/,'front.env;a','front.env?a',front.docker.env,a%2ffront.env} \
    /api/staff/staff.env; do
    [[ $(status "$path") = 40[04] ]] || fail "$path reaches the application"
  done
  for path in /vault.env /%zz/../%76ault.env; do
    expect 404 get edge "$path" --no-fail --path-as-is -H 'Host: vault.shop.example' -o /dev/null -w '%{http_code}'
  done
  for path in /{bindings,password,bindings/db,account/password,bindings/uris,front.envelope,my-front.env} \
    '/?file=/front.env' '/bindings?next=/password'; do
    expect front1 fetch "$path"
  done
  seen "no spelling of a path reaches the credentials, and similar paths do reach the application"
}

test_private_directory() {
  local root=/var/lib/grid/shop process
  modes() { at edge stat -L -c %a "$root"/{current/services/{vault,front},data/vault} | xargs; }
  reads() { at edge setpriv --reuid "$1" --regid "$2" --clear-groups ls $root/{current/services,data}/vault/uploads/ &>/dev/null; }
  expect "750 755 750" modes
  reads daemon daemon
  ! reads nobody nogroup || fail "another user reads the uploads"
  reads nobody daemon || fail "a member of the service's group cannot read the uploads"
  process=$(at edge systemctl show --value --property MainPID grid.shop.vault.web)
  cat >"$MESH/mesh.d/reader.toml" <<END
[services.reader]
node = "edge"
user = "nobody"
test = ["ls", "$root/data/vault/uploads/"]
END
  grid 4 push --behind
  says "if another user must, set \`private = false\` in [services.vault]"
  edit vault "s/^user = .*/&\nprivate = false/"
  grid 0 push --behind
  expect "755 755 755" modes
  rm "$MESH/mesh.d/reader.toml"
  edit vault "s/^private = false/private = true/"
  grid 0 push --behind
  expect "750 755 750" modes
  expect "$process" at edge systemctl show --value --property MainPID grid.shop.vault.web
  seen "only its user and group read a service's files, and the advised key opened them without a restart"
}

test_open_paths() {
  local refusal="the access rules of vault do not cover" deny="haproxy = ['http-request deny deny_status 403']"
  vault() { get edge "$1" --no-fail -H 'Host: vault.shop.example' -o /dev/null -w '%{http_code}'; }
  cp "$MESH/mesh.d/vault.toml" "$B"
  service old edge old "under = 'vault', paths = ['/old']"
  service locked edge locked "under = 'vault', paths = ['/locked'], $deny"
  grid 0 push --behind
  edit vault "s/https = false/&, haproxy = ['http-request auth']/"
  service locked edge locked "under = 'vault', paths = ['/locked']"
  service new edge new "under = 'vault', paths = ['/new']"
  grid 4 push --behind
  for name in old locked new; do says "$refusal /$name"; done
  expect "401 200 403 401" echo "$(vault /)" "$(vault /old)" "$(vault /locked)" "$(vault /new)"
  rm "$MESH"/mesh.d/{old,locked}.toml
  service new edge new "under = 'vault', paths = ['/new'], haproxy = ['http-request allow']"
  grid 0 push --behind
  expect 200 vault /new
  rm "$MESH/mesh.d/new.toml"
  cp "$B/vault.toml" "$MESH/mesh.d"
  grid 0 push --behind
  seen "a parent's password arrived; below it, no path opened without a rule, and no open one was cut"
}

test_former_secret() {
  get edge /log-key -H 'Host: vault.shop.example' >/dev/null
  printf failing-key >"$B/key"
  grid 0 push --behind
  says "the key is rejected"
  silent former-key
  grid 0 logs vault
  says "key former-key"
  rm "$MESH/mesh.d/vault.toml"
  grid 0 push --behind
  seen "a push showed the journal only from the restart on"
}

test_visitors() {
  while read -r visitor list; do
    expect "$list, $visitor" header x-peers /api/visit -H "X-Forwarded-For: $list"
  done <<END
203.0.113.7 192.0.2.66, 203.0.113.7
203.0.113.8 forged, 203.0.113.8:4711, 198.51.100.1:80, 2001:db8:1::1
2001:db8::7 [2001:db8::7]:443
$BM_NET.1 192.0.2.66, unknown, 198.51.100.1
$BM_NET.1 192.0.2.66, 198.51.100.1x
$BM_NET.1 192.0.2.666
$BM_NET.1 198.51.100.1
END
  expect "$BM_NET.1" header x-peers /
  expect "unknown, 203.0.113.7, 203.0.113.7" header x-peers / -H 'X-Forwarded-For: "192.0.2.66, 203.0.113.7'
  host=blog.shop.example expect "$BM_NET.1" header x-peers / -H 'X-Forwarded-For: 192.0.2.66'
  at edge journalctl --sync
  grid 0 logs api-web --since 10m
  says "shop.api 203.0.113.8 GET shop.example /api/visit 200"
  silent 192.0.2.66
  seen "the application and the log get the visitor's address, and never a forged one"
}

test_recipes() {
  expect "front2 gzip" fetch / --compressed -w ' %header{content-encoding}'
  expect max-age=31536000 header strict-transport-security /
  expect nosniff header x-content-type-options /
  host=www.shop.example expect 'https://shop.example/a?b' header location '/a?b'
  expect 413 status / --http1.1 -X POST -H 'Content-Length: 10000001'
  expect 401 status /api/staff/private
  expect 401 status /api/staff/private --user USER:wrong
  expect '/private /api/staff' header x-path /api/staff/private --user USER:PASSWORD
  for list in 203.0.113.7 '192.0.2.66, 2001:db8:7::1, 198.51.100.1'; do
    expect HTTP/2.0 fetch /shop.Cart/Add -H "X-Forwarded-For: $list"
  done
  for list in '' 192.0.2.66 '203.0.113.7, '{192.0.2.66,unknown}; do
    expect 403 status /shop.Cart/Add -H "X-Forwarded-For: $list"
  done
  host=blog.shop.example expect "Back soon 503" fetch / -w ' %{http_code}'
  seen "the rules of the manual work"
}

test_changes() {
  start_load / /api/x /files/x /v2
  edit front s/front1/front2/
  edit api s/api1/api2/
  grid 0 push --behind
  grid 0 rollback api
  expect api1 fetch /api
  grid 0 rollback api --end
  edit api "s/api2/api1/; s|/files/|/v2|"
  service files back files "under = 'front', paths = ['/files']"
  local closed="'http-request return status 503 content-type text/plain string \"Back soon\" hdr retry-after 600'"
  edit blog "/^web/s| }\$|, haproxy = [$closed] }|"
  grid 0 push --behind
  end_load
  expect "front1 front2" answers /
  expect "api1 api2" answers /api/x
  expect "api1 api2 files" answers /files/x
  expect "api1 front1 front2" answers /v2
  seen "deployed both, rolled back, added a prefix and handed one over"
}

refuses_other_mesh() { # SCRIPT DOMAIN
  at edge sh -c "mkdir -p /srv/other && cd /srv/other && cat >balancer && touch servers backend &&
    echo 'domains=$2' >route" <"$1"
  ! at edge sh /srv/other/balancer add other.app >"$OUT" 2>&1 || fail "the route of $2 was added"
}
test_other_meshes() {
  local before
  before=$(balancer_files)
  at edge cat /var/lib/grid-balancer/balancer >"$B/current"
  refuses_other_mesh "$B/current" x.shop.example
  says "x.shop.example overlaps *.shop.example, which belongs to"
  refuses_other_mesh "$B/current" '*.example'
  says "*.example overlaps shop.example, which belongs to"
  refuses_other_mesh <(released_balancer) other.example
  says "upgrade grid"
  # A release that accepts this declaration knows paths, and may share the balancer.
  if [ "${GRID_BASELINE-}" ] && ! "$GRID_BASELINE" --mesh "$MESH" check &>/dev/null; then
    for change in "" s/other.example/new.example/ d; do
      MESH=$B/other edit app "$change"
      MESH=$B/other GRID=$GRID_BASELINE grid 4 push edge
      says "upgrade grid"
    done
  fi
  expect "$before" balancer_files
  seen "an overlapping domain and an earlier release are refused before the balancer changes"
}

test_hidden_error() {
  cp "$MESH/mesh.d/staff.toml" "$B"
  edit staff 's|staff/login|staff/error|; /^check/a limits.check = "5s"'
  grid 4 push --behind
  says "redirects to https://shop.example/api/staff/error, which answered with status 500"
  cp "$B/staff.toml" "$MESH/mesh.d"
  seen "the check of pages finds an error behind a stripped prefix"
}

test_faults() {
  at edge sed -i '\|-m beg /v2/|d' /var/lib/grid-balancer/haproxy.cfg
  at edge systemctl reload grid-balancer
  within 10 is front2 fetch /v2
  grid 6 status --probe --exit-code
  says "shop.example/v2 to its route"
  at back systemctl stop grid.shop.api.web
  expect 503 status /api
  seen "the probe finds a lost prefix, and the path of a stopped service does not reach the parent"
}

upgrade() {
  local process
  cp -a "$MESH" "$B/other"
  sed -i 's/"shop"/"other"/' "$B/other/mesh.toml"
  MESH=$B/other service app edge other "domains = ['other.example'], https = false"
  MESH=$B/other GRID=$GRID_BASELINE grid 0 push edge
  service front edge front1 "${domains/\'\*.shop.example\', /}, proxies = ['$BM_NET.1'], overlap = true, pages = ['/']"
  GRID=$GRID_BASELINE grid 0 push --all
  process=$(at edge pgrep perl)
  grid 0 push --all
  expect "$process" at edge pgrep perl
  seen "the upgrade restarted no application"
}

test_moves() {
  echo 'mesh.encrypt = true' >>"$MESH/mesh.toml"
  service api back api "$domains"
  grid 0 push --all
  start_load / /api
  service api back api "under = 'front', paths = ['/api']"
  service front edge front "$domains"
  grid 0 push --behind
  rm "$MESH"/mesh.d/*
  service shop edge front "$domains" 'renamed_from = ["front"]'
  service web back api "under = 'shop', paths = ['/api']" 'renamed_from = ["api"]'
  grid 0 push --behind
  edit web 's/"back"/"back", "edge"/; /^web/a rollout.waves = [1]'
  grid 0 push --behind
  edit web 's/content = "api"/content = "api2"/'
  grid 0 push --behind
  edit web 's/"back", //'
  grid 0 push --behind
  edit shop "s/'edge'/'back'/"
  grid 0 push --behind
  says "edge still serves shop.example:"
  silent "serves shop.example/api"
  service files back files "under = 'shop', paths = ['/files']"
  grid 0 push --behind
  for balancer in edge back; do expect files fetch /files; done
  end_load
  expect "api front" answers /
  expect "api api2" answers /api
  seen "a domain's service moved under a new one; both were renamed, and the paths followed to other machines"

  edit files 's/"back"//'
  grid 0 push --behind --retire-balancer edge
  at edge test ! -e /var/lib/grid-balancer
  expect 503 status /files
  rm "$MESH/mesh.d/files.toml"
  grid 0 push --behind
  cold_reboot back
  within 60 is api2 fetch /api
  expect front fetch /files
  grid 0 status --probe --exit-code
  seen "a path returns to the parent only when it is no longer declared"
}

if [ "${BED_VARIANT-}" = moves ]; then
  test_moves
else
  [ -z "${GRID_BASELINE-}" ] || upgrade
  deploy
  test_routing
  test_credentials
  test_private_directory
  test_open_paths
  test_former_secret
  test_visitors
  test_changes
  test_recipes
  test_other_meshes
  test_hidden_error
  test_faults
fi
