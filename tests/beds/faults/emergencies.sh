#!/usr/bin/env bash
# bed: an operator restarts, rotates and rolls back from a clone without built files, and CI neither fails nor undoes it
# needs: root sshd git postgresql
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"

export GRID_STORE=$B/store GIT_CONFIG_GLOBAL=$B/gitconfig
unset CI GITHUB_REF_NAME GITHUB_HEAD_REF CI_COMMIT_BRANCH
printf '[user]\nname = bed\nemail = bed@example.org\n[protocol "file"]\nallow = always\n' >"$GIT_CONFIG_GLOBAL"
in_clone() { MESH=$B/$1 "${@:2}"; }
git_in() { git -C "$B/$1" "${@:2}" >"$OUT" 2>&1 || fail "git ${*:2} failed"; }
commit() { git_in "$1" add . && git_in "$1" commit --allow-empty --message change; }
build() { mkdir -p "$B/$1/dist" && cp "$B/$1/shop/code" "$B/$1/dist/bundle"; }
# CI works in the first repository.
deploy() { # EXIT VERSION
  echo "$2" >"$MESH/shop/code"
  commit mesh && build mesh && grid "$1" push --all
}
deployed() { cat "$B/machines/borealis/current/services/$1"; }
versions() { echo "$(deployed shop/dist/bundle) $(deployed blog/code)"; }
starts() { wc -l <"$B/starts"; }

start
mkdir -p "$MESH"/{shop,blog/static} "$B/theme"
echo blog1 >"$MESH/blog/code"
echo logo >"$MESH/blog/static/logo"
echo style >"$B/theme/style"
printf 'dist/\n.DS_Store\n' >"$MESH/.gitignore"
{
  mesh_head
  nodes
  cat <<EOF
[secrets]
payment = { stored = true }
mail = { env = "MAIL_KEY" }
[services.db]
node = "atlas"
provides = { $(server_provides "$SERVER") }
[services.shop]
node = "borealis"
consumes = ["db"]
files = [{ path = "dist", source = "dist/" }]
env.PAYMENT = "{{ secrets.payment }}"
apply = ["sh", "-c", "cp -rT bindings/db $B/bound/shop && echo >>$B/starts"]
[services.blog]
node = "borealis"
files = [{ path = ".", source = "blog/" }]
env.MAIL = "{{ secrets.mail }}"
apply = ["true"]
EOF
} >"$MESH/mesh.toml"
git_in theme init --initial-branch main && commit theme
git_in mesh init --initial-branch main
git_in mesh submodule add "$B/theme" blog/theme
"$GRID" --mesh "$MESH" secret set payment <<<payment-key >"$OUT" 2>&1 || fail "secret set failed"
MAIL_KEY=mail-key deploy 0 shop1
MAIL_KEY=mail-key deploy 0 shop2
put shop first 1

git_in . clone --no-local mesh laptop
git_in laptop switch --create experiment
echo unfinished >"$B/laptop/blog/code"
commit laptop
echo '# a comment' >>"$B/laptop/mesh.toml"
in_clone laptop grid 0 restart shop
expect 3 starts
in_clone laptop grid 0 restart blog
expect "shop2 blog1" versions
seen "restarted without the build, the submodule or an exported secret"

leaked=$(entry shop uri)
in_clone laptop grid 0 rotate db/shop --cut --yes
in_clone laptop follow_advice 0 "push --keep-versions"
refused "$LOGIN_FAILED" connect shop "$leaked" 'SELECT 1'
returns 1 get shop first
expect "shop2 blog1" versions
seen "the advised push closed a leaked password, and delivered no code"

in_clone laptop grid 0 rollback shop
says "left behind this checkout: borealis"
expect "shop1 blog1" versions
deployed shop/shop.env | grep -q payment-key || fail "the rollback lacks the stored secret"
export MAIL_KEY=mail-key
grid 0 push --all
expect "shop1 blog1" versions
deploy 4 shop3
says "grid rollback shop --end"
expect "shop1 blog1" versions
in_clone laptop grid 0 rollback shop --end
grid 0 push --behind
expect "shop3 blog1" versions
seen "CI kept the rollback, and then delivered the fix"

git_in . clone --no-local --recurse-submodules mesh partial
build partial
in_clone partial grid 0 plan
git_in partial sparse-checkout set --no-cone '/*' '!/blog/static'
build partial
in_clone partial grid 4 push --all
says "sparse-checkout disable"
git_in partial sparse-checkout disable
git_in partial submodule deinit --force blog/theme
touch "$B/partial/blog/theme/.DS_Store"
echo shop4 >"$B/partial/dist/bundle"
in_clone partial grid 4 push --all
says "git submodule update"
expect "shop4 blog1" versions
expect logo deployed blog/static/logo
expect style deployed blog/theme/style
seen "incomplete checkouts deleted nothing, and delivered the other service"

git_in mesh switch --create hotfix
deploy 0 hotfix
git_in mesh switch main
commit mesh && commit mesh
git_in . clone --no-local --depth 1 --recurse-submodules mesh shallow
build shallow
in_clone shallow grid 7 push --all
says "fetch-depth: 0"
expect "hotfix blog1" versions
seen "a shallow clone did not undo a hotfix"
