#!/usr/bin/env bash
# bed: pip, uv, npm ci and Bundler install once, for a login without root, and all that builds leave behind is pruned
# needs: root python3 npm bundle setpriv conda:uv
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"

# Each project has the library `greeting`, which needs no registry.
mkdir -p "$MESH"/{pip,uv,npm,bundler} "$B"/{wheel/greeting-1.dist-info,package,gem/{lib,exe}}
(
  cd "$B/wheel"
  echo 'def main(): print("hello")' >greeting.py
  printf 'Metadata-Version: 2.1\nName: greeting\nVersion: 1\n' >greeting-1.dist-info/METADATA
  printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >greeting-1.dist-info/WHEEL
  printf '[console_scripts]\ngreet = greeting:main\n' >greeting-1.dist-info/entry_points.txt
  printf 'greeting.py,,\n' >greeting-1.dist-info/RECORD
  for tool in pip uv; do
    mkdir "$MESH/$tool/wheels"
    python3 -m zipfile -c "$MESH/$tool/wheels/greeting-1-py3-none-any.whl" ./*
  done
  echo greeting >"$MESH/pip/requirements.txt"
  cd "$MESH/uv"
  printf '[project]\nname = "app"\nversion = "1"\nrequires-python = ">=3.9"\ndependencies = ["greeting"]\n[tool.uv]\nno-index = true\nfind-links = ["wheels"]\n' >pyproject.toml
  install "$TOOLS/uv/bin/uv" "$B/uv"
  env -i PATH=/usr/bin "$B/uv" lock --quiet --offline --no-cache

  cd "$B/package"
  echo '{ "name": "greeting", "version": "1.0.0", "bin": { "greet": "greet.js" } }' >package.json
  printf '#!/usr/bin/env node\nconsole.log("hello")\n' >greet.js
  cd "$MESH/npm"
  tar -C "$B" -czf greeting.tgz package
  echo '{ "dependencies": { "greeting": "file:greeting.tgz" } }' >package.json
  npm install --silent --offline --package-lock-only

  cd "$B/gem"
  echo 'puts "hello"' >exe/greet
  echo 'Gem::Specification.new { |s| s.name, s.version, s.summary, s.authors, s.bindir, s.executables = "greeting", "1", "-", ["-"], "exe", ["greet"] }' >greeting.gemspec
  mkdir -p "$MESH/bundler/vendor/cache"
  gem build --quiet greeting.gemspec --output "$MESH/bundler/vendor/cache/greeting-1.gem" >/dev/null 2>&1
  cd "$MESH/bundler"
  printf 'source "https://gems.invalid"\ngem "greeting"\n' >Gemfile
  BUNDLE_PATH=$B/gems bundle install --quiet --local >/dev/null 2>&1
)
service() { # NAME INPUTS OUTPUT BUILD CHECK [KEYS]
  cat <<END
[services.$1]
node = "m"
files = [{ path = ".", source = "$1/" }]
dependencies = { inputs = [$2], output = "$3", build = ["sh", "-ec", "echo $1 >>$B/mesh/installs; $4"]${6:+, $6} }
build = ["sh", "-ec", "mkdir -p out/a \$GRID_CACHE/a; touch out/a/file; chmod -R a-w out \$GRID_CACHE/a; test ! -e broken"]
check = ["sh", "-c", "$5 | grep -x hello"]
limits.check = "10s"
${6:-}
END
}
{
  printf '[mesh]\nname = "bed"\n[nodes.m]\ncourier = "local"\nroot = "m"\n'
  service pip '"requirements.txt", "wheels"' venv 'python3 -m venv venv; venv/bin/pip install --no-index -f wheels -r requirements.txt' venv/bin/greet
  service uv '"pyproject.toml", "uv.lock", "wheels"' .venv "$B/uv sync --offline --frozen --no-install-project" .venv/bin/greet
  service npm '"package.json", "package-lock.json", "greeting.tgz"' node_modules 'npm ci --offline' node_modules/.bin/greet
  service bundler '"Gemfile", "Gemfile.lock", "vendor/cache"' vendor/bundle 'bundle install --local' 'bundle exec greet' 'env.BUNDLE_DEPLOYMENT = "true"'
} >"$MESH/mesh.toml"
install "$GRID" "$B/program"
printf '#!/bin/sh\nexec setpriv --reuid nobody --regid nogroup --clear-groups env -i HOME=%s PATH=/usr/bin:/bin %s "$@"\n' "$HOME" "$B/program" | install /dev/stdin "$B/grid"
GRID=$B/grid
mkdir "$B/fresh"
chown -R nobody "$MESH" "$HOME" "$B/fresh"
grid 0 init "$B/fresh"

change() { for tool in pip uv npm bundler; do echo "$2" >"$MESH/$tool/$1"; done; }
installs() { sort "$MESH/installs" | uniq -c | xargs; }
for version in 1 2 3; do
  change code $version
  grid 0 push m
done
expect "1 bundler 1 npm 1 pip 1 uv" installs
! setpriv --reuid nobody touch "$MESH/m/current/services/pip/venv/new" 2>/dev/null || fail "the dependencies are writable"
seen "three versions, and one run of each installer"

change broken ""
grid 4 push m
grid 4 push m
rm "$MESH"/*/broken
sed -i 's/output = /revision = 2, &/' "$MESH/mesh.toml"
for version in 4 5 6; do
  change code $version
  grid 0 push m
done
expect "2 bundler 2 npm 2 pip 2 uv" installs
count() { find "$MESH/m" "$@" | wc -l; }
within 30 is 4 count -mindepth 2 -maxdepth 2 -type d -path '*/dependencies/*'
within 30 is 8 count -path '*/out/a/file'
seen "a failed build was retried, and read-only directories and unused dependencies were pruned"
