# shellcheck shell=bash
# Runs the commands of the guide's pages, and compares their transcripts with grid's output.
# GRID_UPDATE=1 rewrites the stale ones.

GUIDE=$REPOSITORY/docs/guide

block() { # PAGE INFO_STRING
  awk -v RS='```' -v start="^$2\n" 'sub(start, "") { printf "%s", $0; exit }' "$GUIDE/$1.md"
}
transcript() { # EXIT PAGE NUMBER: runs the command at that prompt of the page
  env -C "$MESH" python3 -B "$BEDS/support/guide/transcript.py" "$GRID" "$1" "$GUIDE/$2.md" "$3" "$(address box)"
}
visit() { # MACHINE URL CURL_OPTION...
  curl --noproxy '*' -fsS --max-time 90 --cacert "$B/root.pem" --connect-to "::$(address "$1"):" "${@:3}" "https://$2"
}
write_project() {
  block getting-started 'json file=package.json' >"$MESH/package.json"
  block getting-started 'js file=server.js' >"$MESH/server.js"
}
# Boots the machines, and runs `grid init`.
declare_project() {
  machines ca box
  start_authority
  trust_authority box
  point shop.example box
  transcript 0 getting-started 1
}
