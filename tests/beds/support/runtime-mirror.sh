#!/usr/bin/env bash
# Builds a mirror for `runtime_mirror` from conda-forge environments of Python and Node, in their publishers' layout.
#
#   runtime-mirror.sh DIRECTORY ENVIRONMENT...
#
# DIRECTORY/libraries gets the wheels of Django 6, and a lock file and an npm cache for Next 16.
set -euo pipefail
mirror=$(realpath -m "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
case $(uname -m) in x86_64) node_platform=linux-x64 ;; *) node_platform=linux-arm64 ;; esac
python_platform=$(uname -m)-unknown-linux-gnu
python_index=$mirror/github/versions/main/v1/python-build-standalone.ndjson

copy_environment() { # ENVIRONMENT NAME
  mkdir -p "$work/$2/bin"
  cp -a "$1"/{lib,include} "$work/$2/"
}
pack() { # NAME ARCHIVE
  mkdir -p "${2%/*}"
  tar -cC "$work" --owner 1001 --group 1001 --exclude __pycache__ --exclude '*.a' "$1" | gzip -1 >"$2"
  rm -r "${work:?}/$1"
}

add_node() {
  local version name
  version=$("$1/bin/node" --version)
  name=node-$version-$node_platform
  copy_environment "$1" "$name"
  cp -a "$1"/bin/{node,npm,npx} "$work/$name/bin/"
  pack "$name" "$mirror/$version/$name.tar.gz"
  (cd "$mirror/$version" && sha256sum "$name.tar.gz" >SHASUMS256.txt)
  printf '%s\t2026-01-01\theaders,%s,src\t-\t-\t-\t-\t-\t-\t-\t-\n' "$version" "$node_platform" >>"$mirror/index.tab"
  [ -f "$mirror/libraries/package-lock.json" ] || PATH=$1/bin:$PATH add_next
}
add_next() (
  mkdir "$work/next"
  cd "$work/next"
  echo '{ "name": "front", "scripts": { "build": "next build", "start": "next start" } }' >package.json
  # Without URLs in the lock file, npm would need the metadata of the machine's default registry.
  npm install --silent --no-audit --ignore-scripts --cache "$mirror/libraries/npm" \
    --omit-lockfile-registry-resolved=false next@16 react@19 react-dom@19
  cp package.json package-lock.json "$mirror/libraries/"
)

add_python() {
  local version path checksum date=20260101
  version=$("$1/bin/python" -c 'import platform; print(platform.python_version())')
  path=python-build-standalone/releases/download/$date/cpython-$version+$date-$python_platform-install_only_stripped.tar.gz
  copy_environment "$1" python
  cp -a "$1"/bin/python{,3,"${version%.*}"} "$work/python/bin/"
  # The published builds have this prefix and this compiler.
  sed -i "s|$1|/install|g; s|'gcc\b|'clang|" "$work/python/lib/python${version%.*}"/_sysconfigdata_*.py
  pack python "$mirror/github/$path"
  checksum=$(sha256sum <"$mirror/github/$path")
  {
    printf '{"version":"%s","date":"2026-01-01T00:00:00Z","artifacts":[' "$version+$date"
    printf '{"platform":"%s","variant":"install_only_stripped",' "$python_platform"
    printf '"url":"https://origin.invalid/astral-sh/%s",' "${path/+/%2B}"
    printf '"archive_format":"tar.gz","sha256":"%s"}]}\n' "${checksum%% *}"
  } >>"$python_index"
  "$1/bin/python" -m pip download --quiet --only-binary :all: --dest "$mirror/libraries/wheels" \
    'django~=6.0.0' dj-database-url gunicorn 'psycopg[binary]' whitenoise
}

mkdir -p "${python_index%/*}" "$mirror/libraries"
: >"$python_index"
printf 'version\tdate\tfiles\tnpm\tv8\tuv\tzlib\topenssl\tmodules\tlts\tsecurity\n' >"$mirror/index.tab"
for environment in "${@:2}"; do
  if [ -x "$environment/bin/node" ]; then add_node "$environment"; else add_python "$environment"; fi
done
