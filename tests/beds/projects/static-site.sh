#!/usr/bin/env bash
# bed: `grid init` deploys static sites and an API without a home page, and the push warns of an unused database
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# all: debian-12
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

new_project() { MESH=$B/$1 && mkdir "$MESH" && cd "$MESH"; }
initialise() {
  grid 0 init "$MESH" --host "$(address box)" --domain "${MESH##*/}.example" "$@"
  sed -i 's/email = "[^"]*"/https = false/' mesh.toml
}
page() { get box "$1" --header "Host: ${MESH##*/}.example" --no-fail "${@:2}"; }
answer() { page "$1" --output /dev/null --write-out "$2"; } # PATH FORMAT

machines box
new_project custom
echo 'mkdir result && cp page.txt result/index.html' >make.sh
initialise --recipe static
sed -i 's/\["FILL-IN"\]/["sh", "make.sh"]/; s/"FILL-IN"/"result"/' mesh.toml
grid 4 push --all
silent " is at "
expect "" at box pgrep nginx
expect disabled at box systemctl is-enabled nginx
expect "" at box journalctl --quiet --unit nginx --grep ^Start
echo built >page.txt
grid 0 push --all
expect "app is at http://custom.example" tail -n 1 "$OUT"
expect built page /
grid 0 push --all
silent " is at "
seen "a failed first build left no nginx on port 80, and the next push served its output directory"

new_project plain
mkdir docs
echo one >index.html && echo docs >docs/index.html && echo about >about.html && echo lost >404.html && echo A=b >.env
initialise
grid 0 push --all
expect one page /
expect about page /about
expect docs page /docs/
expect "301 /docs/" answer /docs '%{http_code} %header{location}'
for path in /missing /.env /mesh.toml /grid_nginx.conf; do
  expect 404 answer $path '%{http_code}'
  expect lost page $path
done
# The balancer answers for grid's credentials.
expect 404 answer /app.env '%{http_code}'
tag=$(answer / '%header{etag}')
echo two >index.html
grid 0 push --all
expect two page / --header "If-None-Match: $tag"
bare reboot box
within 30 is two page /
seen "a directory is served without its private files, also after a deploy and a reboot"

new_project single
echo '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "5"}}' >package.json
echo one >index.html
# The machine has no registry, so a script stands in for npm and Vite.
at box sh -c 'cat >/usr/local/bin/npm && chmod +x /usr/local/bin/npm' <<'END'
#!/bin/sh
mkdir -p dist/assets && cp index.html dist/ && cp index.html "dist/assets/$(cat index.html).js"
END
initialise
sed -i 's/"nodejs", "npm", //' mesh.toml
grid 0 push --all
echo two >index.html
grid 0 push --all
expect two page /users/7
expect no-cache answer /users/7 '%header{cache-control}'
expect one page /assets/one.js
expect "public, max-age=31536000, immutable" answer /assets/two.js '%header{cache-control}'
expect 404 answer /assets/missing.js '%{http_code}%header{cache-control}'
seen "a single-page application has its fallback, and the assets of both versions"

new_project api
echo DATABASE_URL=postgres://localhost/api >.env.example
cat >server.pl <<'END'
use IO::Socket;
$SIG{PIPE} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $request = do { local $/ = "\r\n\r\n"; <$client> };
  print $client "HTTP/1.1 404 -\r\ncontent-length: 0\r\n\r\n";
}
END
initialise
sed -i 's/"FILL-IN"/"perl", "server.pl"/' mesh.toml
grid 0 plan
silent "has no table"
grid 0 push --all
says "has no table, although app runs"
at box su - postgres -c 'psql -q api -c "CREATE TABLE t ()"'
echo >>server.pl
grid 0 push --all
silent "has no table"
seen "an API without a home page is deployed, with a warning until its database has a table"
