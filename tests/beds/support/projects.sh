# shellcheck shell=bash
# Takes the project in $MESH through `grid init`, a push, a deploy and a recovery. Only the ACME address is edited.
# Source it after acme.sh. The machines are `ca` and `box`, and the bed defines:
#
#   prepare_box     gives a new machine its stand-in for a registry
#   has_data        fails unless the site has the record, and $B/upload.txt as its file
#   $STYLESHEET     the source of a stylesheet, to which the page $PAGE links

DOMAIN=shop.example
site() { # PATH CURL_OPTION...
  curl --noproxy '*' -fsS --max-time 90 --cacert "$B/root.pem" --connect-to "::$(address box):" \
    --cookie "$B/cookies" --cookie-jar "$B/cookies" "${@:2}" "https://$DOMAIN${1#"https://$DOMAIN"}"
}
first_match() { site "$1" | grep -oP "$2" | sed -n 1p; } # PATH PATTERN
# Posts a form with the token from its page, as a browser does, and expects a redirect.
submit() { # PAGE ACTION TOKEN_NAME CURL_OPTION...
  local token
  token=$(first_match "$1" "name=\"$3\" value=\"\K[^\"]+")
  expect 302 site "$2" --header "Origin: https://$DOMAIN" --form-string "$3=$token" \
    --output "$OUT" --write-out '%{http_code}' "${@:4}"
}
has_styles() { # SELECTOR
  local link
  for link in $(site "$PAGE" | grep -oP 'href=.\K[\w/.-]+\.css'); do site "$link"; done >"$B/styles"
  grep -qF "$1" "$B/styles" || fail "the stylesheets of $PAGE lack $1"
}
has_no_debug_page() { # TEXT OF THE FRAMEWORK'S DEBUG PAGE
  expect 404 site /missing --no-fail --output "$OUT" --write-out '%{http_code}'
  silent "$1"
}
boot_box() {
  machines box
  trust_authority box
  point shop.example box
  prepare_box
}

initialise() {
  echo '.first { color: red }' >>"$STYLESHEET"
  openssl rand -hex 100000 >"$B/upload.txt"
  start_authority
  boot_box
  find "$MESH" -type f -exec sha256sum {} + >"$B/sums"
  grid 0 init "$MESH" --name shop --host "$(address box)" --domain shop.example
  sha256sum --quiet --check "$B/sums"
}
first_push() {
  sed -i "s|^web = { |&acme = \"$ACME\", |" "$MESH/mesh.toml"
  grid 0 push --all
}
deploy_and_recover() {
  deploy_again
  recover
}
# The machine has its own process IDs, so their difference counts its starts of processes and threads.
deploy_style() { # SELECTOR
  local first last wrap
  echo "$1 { color: blue }" >>"$STYLESHEET"
  first=$(at box sh -c 'echo $$')
  grid 0 push --behind
  last=$(at box sh -c 'echo $$') wrap=$(at box cat /proc/sys/kernel/pid_max)
  starts=$(((last - first - 1 + wrap) % wrap))
}
deploy_again() {
  has_styles .first
  has_data
  seen "one push gave a site with its styles and no debug page, which stored a record and an upload"

  deploy_style .second
  silent "set aside"
  has_styles .second
  has_data
  seen "both outlived a deploy, which started $starts processes and threads"

  # The host decides where the kernel writes a dump, so the bed leaves one itself.
  at box sh -c 'systemctl kill --signal SEGV "grid.shop.app.*.service" 2>/dev/null
    echo dump >/var/lib/grid/shop/current/services/app/core'
  deploy_style .hotfix
  has_styles .hotfix
  has_data
  seen "a crash and its dump did not hold back the next version"
}
recover() {
  grid 0 backup --all "$B/backups"
  bare down box
  unset 'MACHINES[-1]'
  rm -r "$MESH/.grid" "$HOME/.ssh/known_hosts"
  boot_box
  grid 0 restore --all "$B/backups" --yes
  has_styles .second
  has_data
  seen "both came back from a backup, after the loss of the machine and the store"
}
