# shellcheck shell=bash
# Deploys the guide's project with Node, Express and node-postgres. Only the ACME address is edited.

# shellcheck source=tests/beds/support/guide/pages.sh
. "$BEDS/support/guide/pages.sh"

export BM_DIR=$TOOLS/bare-projects
write_project
(cd "$MESH" && npm install --silent --no-audit && rm -r node_modules)
declare_project
sed -i "s|email =|acme = \"$ACME\", &|" "$MESH/mesh.toml"

# A cache with every package stands in for the registry.
tar -cC "$HOME" --mode a+rwX .npm/_cacache | at box tar -xC /srv
at box chmod 777 /srv/.npm
printf 'offline=true\ncache=/srv/.npm\n' | at box tee /etc/npmrc >/dev/null

transcript 0 getting-started 2
expect "0 products" visit box shop.example
seen "the first deploy of the guide and of the README is that of a real Node project"
