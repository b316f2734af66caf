# shellcheck shell=bash
# Runs the commands of the README in $MESH, from that directory. Source it after bed.sh.

follow_readme() { # [LINES]: an address of sed, which selects among the commands
  local commands arguments
  # shellcheck disable=SC2016 # Markdown
  commands=$(sed -n 's/ *#.*//; /^```sh/,/^```$/ s/^grid //p' "$MESH/README.md" | sed -n "${1-}p")
  [ "$commands" ] || fail "$MESH/README.md has no command ${1-}"
  while read -ra arguments; do
    env -C "$MESH" "$GRID" "${arguments[@]}" >"$OUT" 2>&1 </dev/null || fail "grid ${arguments[*]} exited with $?"
  done <<<"$commands"
}
