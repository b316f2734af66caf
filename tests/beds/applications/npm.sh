#!/usr/bin/env bash
# bed: Debian's npm comes without a compiler until the project has a native module, which each build compiles
# needs: root ip nsenter cgroup2 npm openssl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

# Adds the library in $B/package to the project and to the machine's cache, which stands in for the registry.
add_library() { # NAME HAS_HOOK
  local integrity
  tar -C "$B" -czf "$B/library.tgz" package
  integrity=sha512-$(openssl dgst -sha512 -binary "$B/library.tgz" | openssl base64 -A)
  npm cache add --offline --no-update-notifier --cache "$B/cache" "$B/library.tgz"
  tar -cC "$B" --mode a+rwX cache | at box tar -xpC /srv
  dependencies+=("\"$1\": \"1.0.0\"")
  locked+=("\"node_modules/$1\": { \"version\": \"1.0.0\", \"hasInstallScript\": $2, \"integrity\": \"$integrity\",
    \"resolved\": \"https://registry.npmjs.org/$1/-/$1-1.0.0.tgz\" }")
  local IFS=,
  echo "{ \"scripts\": { \"build\": \"node build.js >answer\" }, \"dependencies\": { ${dependencies[*]} } }" >"$MESH/app/package.json"
  echo "{ \"lockfileVersion\": 3, \"packages\": { \"\": {}, ${locked[*]} } }" >"$MESH/app/package-lock.json"
  rm "$B"/package/*
}
deploy() { # EXPRESSION ANSWER
  echo "console.log($1)" >"$MESH/app/build.js"
  grid 0 push --behind -v
  expect "$2" at box cat /var/lib/grid/shop/current/services/app/answer
}
is_installed() { at box dpkg --status "$1" >/dev/null 2>&1; }

machines box
printf 'offline=true\naudit=false\ncache=/srv/cache\n' | at box tee /etc/npmrc >/dev/null
grid 0 init "$B/fresh"
mkdir "$MESH/app" "$B/package"
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
nodes.box = { address = "$(address box)", user = "root", firewall = false }

[services.app]
node = "box"
user = "app"
packages = ["nodejs", "npm"]
files = [{ path = ".", source = "app/" }]
build = [["npm", "ci", "--include=dev"], ["npm", "run", "build"]]
END
dependencies=() locked=()

echo '{ "name": "plain", "version": "1.0.0" }' >"$B/package/package.json"
echo 'module.exports = 1' >"$B/package/index.js"
add_library plain false
deploy 'require("plain")' 1
deploy 'require("plain") + 1' 2
says "reusing the libraries"
! is_installed gcc || fail "the compiler was installed"
seen "no compiler, and one installation for two versions"

echo '{ "name": "native", "version": "1.0.0", "main": "build/Release/native.node" }' >"$B/package/package.json"
echo '{ "targets": [{ "target_name": "native", "sources": ["native.c"] }] }' >"$B/package/binding.gyp"
cat >"$B/package/native.c" <<'END'
#include <node_api.h>
NAPI_MODULE_INIT() { napi_create_int32(env, 40, &exports); return exports; }
END
add_library native true
deploy 'require("native") + 1' 41
deploy 'require("native") + 2' 42
says "reusing the libraries"
is_installed git
! is_installed node-tap || fail "npm's test framework was installed"
probes_are_healthy
seen "a later native module got its compiler"
