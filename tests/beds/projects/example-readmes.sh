#!/usr/bin/env bash
# bed: the READMEs of examples/cross-node and examples/sites work on bare machines, each from a new home directory
# needs: root ip nsenter cgroup2 bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/readme.sh
. "$BEDS/support/readme.sh"

copy_example() {
  rm -rf "$XDG_CONFIG_HOME"
  MESH=$B/$1
  cp -r "$REPOSITORY/examples/$1" "$MESH"
}
has_broker_load() { grid 0 signals get borealis && grep -q broker "$OUT"; }

machines atlas borealis
install_on atlas rabbitmq-server
install_on borealis python3

copy_example cross-node
for name in atlas borealis; do
  printf 'Host %s\nHostName %s\nUser root\n' "$name" "$(address "$name")" >>"$HOME/.ssh/config"
done
echo "$(address atlas) atlas" | at borealis tee -a /etc/hosts >/dev/null
follow_readme
says "logged in to broker as billing from borealis"
seen "cross-node: billing logged in"

rm "$HOME/.ssh/config"
at atlas rabbitmqctl -q delete_vhost billing
copy_example sites
sed -i "s/10.0.0.1\"/$(address atlas)\"/; s/10.0.0.2\"/$(address borealis)\"/; s/10.0.0.3\"/$BM_NET.99\"/" \
  "$MESH/mesh.toml"
at atlas rabbitmq-plugins -q enable rabbitmq_prometheus >/dev/null
for name in atlas borealis; do
  at "$name" sh -c 'cat >/usr/bin/grid && chmod +x /usr/bin/grid' <"$GRID"
  at "$name" tee /lib/systemd/system/grid-site.service <"$REPOSITORY/packaging/grid-site.service" >/dev/null
  # shellcheck disable=SC2016 # Markdown
  sed -n '/^   ```sh/,/^   ```$/ { /```/!p; }' "$MESH/README.md" | at "$name" sh -e
done
follow_readme
within 90 has_broker_load
seen "sites: borealis has the load of the broker on atlas"
