#!/usr/bin/env bash
# bed: uploads in a mount reach the volume that replaces it, in every order of the edits
# needs: root ip nsenter cgroup2 curl busybox bare
# slow
# tier: all
# all: docker
#
# Each service has one order and one kind of mount. An order lists its pushes, and each push its edits: p adds /www/ to
# `persist`, m adds the mount at /www/photos, i changes the image's placeholder there, and r removes the mount.
# ORDERS selects orders, and KINDS the kinds of mount.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

# The image changes in any push but the first, or in a push of its own.
list_orders() {
  local order before after
  for order in p-m-r m-p-r mp-r m-pr; do
    before=${order%%-*} after=${order#"$before"}
    echo "$before-i$after"
    while [ "$after" ]; do
      before+=$(grep -o '^-[a-z]*' <<<"$after") after=${order#"$before"}
      echo "${before}i$after"
      echo "$before-i$after"
    done
  done
}
# With w, the application also writes beside the mount, so the volume starts with the container's files.
ORDERS=${ORDERS:-$(list_orders) mw-p-i-r mw-pr}
services=()
for order in $ORDERS; do
  for kind in ${KINDS:-bind named}; do services+=("$kind-$order"); done
done

edits_until() { cut -d- -f"2-$(($2 + 1))" <<<"$1"; } # SERVICE PUSH
is_changed_by() { [ "$(cut -d- -f$(($2 + 1)) <<<"$1")" ]; } # SERVICE PUSH
source_of() { case $1 in bind-*) echo "/srv/$1" ;; *) echo "$1" ;; esac }
port_of() {
  local index
  for index in "${!services[@]}"; do [ "${services[index]}" != "$1" ] || echo $((8100 + index)); done
}
declare_service() { # SERVICE PUSH
  local edits image=first
  edits=$(edits_until "$1" "$2")
  [[ $edits != *i* ]] || image=second
  printf '[services.%s]\nnode = "box"\nimage.path = "%s"\nimage.network = "host"\n' "$1" $image
  echo "run.web = ['httpd', '-f', '-p', '$(port_of "$1")', '-h', '/www']"
  [[ $edits != *p* ]] || echo 'persist = ["/www/"]'
  [[ $edits != *m* || $edits = *r* ]] || echo "image.options = ['-v', '$(source_of "$1"):/www/photos']"
}
# Each upload also rewrites an index, which an old snapshot would have in an earlier state.
upload() { # SERVICE PUSH
  in_container "grid.orders.$1.web" "cd /www/photos && echo $2 >upload-$2 && echo $2 >>index" >/dev/null
  [[ $1 != *w* ]] || in_container "grid.orders.$1.web" "echo $2 >>/www/log" >/dev/null
}
serve() { get box ":$(port_of "$1")/$2" 2>/dev/null | xargs || :; } # SERVICE PATH

machines box
install_engine box
new_mesh orders </dev/null
cp "$MESH/mesh.toml" "$B/head.toml"
mkdir -p "$MESH/base/www/photos"
for image in first second; do
  echo $image >"$MESH/base/www/photos/placeholder"
  echo page >"$MESH/base/www/page"
  oci_layout "$MESH/$image" '{"Env": ["PATH=/bin"]}' "$MESH/base"
done
at box mkdir "${services[@]/#//srv/}"

for push in 1 2 3 4; do
  for service in "${services[@]}"; do declare_service "$service" $push; done | cat "$B/head.toml" - >"$MESH/mesh.toml"
  accepted=()
  for service in "${services[@]}"; do
    [[ $service != *-p-*m* || $(edits_until "$service" $push) != *r* ]] || accepted+=(--accept-data "$service")
  done
  grid 0 push --behind --timeout 1h "${accepted[@]}"
  cat "$OUT" >>"$B/pushes"
  for service in "${services[@]}"; do
    if is_changed_by "$service" $push; then upload "$service" $push; fi
  done
done

cp "$B/pushes" "$OUT"
for service in "${services[@]}"; do
  warning="$(source_of "$service") is no longer used for /www/photos/, which is persistent"
  expected=()
  for push in 1 2 3 4; do
    is_changed_by "$service" $push || continue
    edits=$(edits_until "$service" $push)
    # If the volume came first, its visible files stay, and the mount keeps its own.
    [[ $service = *-p-*m* && $edits = *m* && $edits != *r* ]] || expected+=("$push")
  done
  case $service in
  *-p-*m*) says "$warning: no file is copied, because the push has --accept-data" ;;
  *) says "$warning: its files are copied" ;;
  esac
  for push in "${expected[@]}"; do expect "$push" serve "$service" "photos/upload-$push"; done
  expect "${expected[*]}" serve "$service" photos/index
  expect page serve "$service" page
  [[ $service != *w* ]] || expect "${expected[*]}" serve "$service" log
done
seen "the uploads of ${#services[@]} services were served, or a warning named their source"
