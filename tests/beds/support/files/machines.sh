# shellcheck shell=bash disable=SC2016,SC2034
# Two local machines, m and n, and a service with `persist`. Source it in place of bed.sh.
# The bed runs in a mount namespace of its own, so that no volume outlives it.
[ "${HAS_OWN_MOUNTS:-}" ] || HAS_OWN_MOUNTS=1 exec unshare --mount bash "$0"
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "${BASH_SOURCE[0]}")/../bed.sh"
DISK=$B/disk ROOT=$B/disk/m
APP=$ROOT/current/services/app DATA=$ROOT/data/app
mkdir "$DISK" "$B/bin"
grid 0 init "$B/fresh"
unmount_disk() { ! mountpoint -q "$DISK" || umount -l "$DISK"; }
exit_with() { return "$1"; }
trap 'code=$?; set +e; trap - ERR; unmount_disk; exit_with $code; bed_close' EXIT

# The machines have only the programs in $B/bin, and those in the sbin directories.
for program in sh base64 cat chmod chown cp cut date dd df du env find flock grep gzip head id ln ls mkdir mkfifo \
  mktemp mv od readlink rm rmdir sed setpriv sha256sum sleep sort stat tail tar tee test timeout touch tr true uname \
  uniq wc xargs; do
  if [ "${BED_VARIANT:-}" != busybox ]; then
    ln -s "$(type -P $program)" "$B/bin/"
  elif [ $program != flock ]; then
    ln -s "$(type -P busybox)" "$B/bin/$program"
  fi
done
# The disks are in memory, and a real sync would wait for every other bed.
printf '#!/bin/sh\n' >"$B/bin/sync"
printf '#!/bin/sh\nPATH=%q exec %q "$@"\n' "$B/bin" "$GRID" >"$B/grid"
chmod +x "$B/bin/sync" "$B/grid"
GRID=$B/grid

volume() { mkdir -p "$1" && mount -t tmpfs -o "size=${2:-64m},mode=755" tmpfs "$1"; }
put() { mkdir -p "${1%/*}" && echo "$2" >"$1"; }
fill() { cat /dev/zero >"$1/filler" 2>/dev/null || :; }

deploy() { # PATH...
  PERSIST=("$@") VERSION=$((VERSION + 1))
  cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
nodes.m = { courier = "local", root = "$ROOT" }
nodes.n = { courier = "local", root = "$DISK/n" }
[services.app]
node = "m"
owner = "daemon"
persist = [$(printf '"%s", ' "$@")]
files = [{ path = "code", content = "$VERSION" }]
apply = ["sh", "-c", "echo >>$B/app.applied"]
END
  grid 0 push m ${ACCEPTS:+--accept-data app}
}
start_over() { # PATH...
  unmount_disk
  volume "$DISK" 128m
  rm -rf "$MESH" "$B"/*.age
  mkdir "$MESH"
  VERSION=0
  deploy "$@"
}

# Deploys storage/ and the file notes in one of $LAYOUTS.
LAYOUTS=(volume widened)
[ "${GRID_TEST_TIER:-}" != all ] || LAYOUTS+=(plain inner-volume widened-volume data-volume linked)
lay_out() {
  case $1 in
  widened*)
    start_over storage/photos/ storage/index notes
    [ "$1" = widened ] || volume "$DATA/storage%2Fphotos"
    deploy storage/ notes
    [ -L "$APP/storage/photos" ] || fail "widening left no link"
    ;;
  *) start_over storage/ notes ;;
  esac
  case $1 in
  volume) volume "$DATA/storage" && mkdir "$DATA/storage/lost+found" ;;
  inner-volume) volume "$DATA/storage/photos" ;;
  data-volume) volume "$ROOT/data" && mkdir -p "$DATA/storage" ;;
  linked)
    volume "$DISK/my 2nd disk"
    mv "$DATA/storage" "$DISK/my 2nd disk/"
    touch "$DISK/my 2nd disk/text"
    chown -R daemon "$DISK/my 2nd disk"
    ln -s "$DISK/my 2nd disk/storage" "$DATA/storage"
    ln -s "$DISK/my 2nd disk/text" "$DATA/notes"
    ;;
  esac
}
write_files() { # TEXT
  local file
  rm -f "$APP"/storage/{,photos/}only-*
  for file in notes storage/{index,..dots,photos/2026/cat} storage/{,photos/}"only-$1" $'storage/-a\\n *\nb\n'; do
    put "$APP/$file" "$1"
  done
  mkdir -p "$APP/storage/empty"
  ln -sfT "/nowhere/$1" "$APP/storage/link"
}
# The data as the application in directory $1 sees it.
contents_of() (
  cd "$1"
  find -L storage notes -name lost+found -prune -o -type f -exec sha256sum {} + -o ! -type s -printf '%y %p %l\n' | sort
)
contents() { contents_of "$APP"; }
is_tidy() {
  expect "" find "$DISK" -name '.grid-*' -o -name '.incoming.*' -o -name '.scratch.*' -o -path '*/paused/*'
}

# Runs one action of the machine's script without a controller, for all paths or for one.
(cd "$REPOSITORY/src" && cat shell_library/{prelude,stops}.sh compose/data_scripts/machine.sh \
  shell_library/{basics,enter,volume_record}.sh \
  compose/data_scripts/files/{paths,volumes,sqlite,tar,reread,dump,load,switch,widened,actions}.sh) | sed 's/^\t*//' >"$B/script"
act() { # ACTION [PATH]
  local action=$1 path kind items="" token
  shift
  for path in "${@:-${PERSIST[@]}}"; do
    if [[ $path = */ ]]; then kind="directory"; else kind="file"; fi
    path=${path%/}
    items+=$kind$'\t'${path//\//%2F}$'\t'$path$'\n'
  done
  token=$(<"$ROOT/token") items=${items%?}
  setsid -w env PATH="${FAULTY:+$FAULTY:}$B/bin" GRID_RELEASE="$ROOT/current" action="$action" items="$items" \
    service=app owner=daemon copy=live tag="${TAG:-1-1}" store="${token%%-*}" is_forced="${FORCE:-}" \
    has_image="" sh "$B/script" 2>"$OUT"
}
refuses() { ! act "$@" || fail "$1 succeeded"; }
