# shellcheck shell=bash disable=SC2154,SC2034
# Checks of `grid restore --beside`. Source two-servers.sh first.

# Runs a shell command as the operator would paste it.
paste_command() { # COMMAND
  GRID_MESH=$MESH PATH=$B/pasted:$PATH sh -c "cd '$B' && $1"
}
mkdir "$B/pasted"
ln -s "$GRID" "$B/pasted/grid"

# Sets $copy, and its commands $open and $drop.
restore_beside() { # ARCHIVE [OPTION...]
  grid 0 restore db "$1" --beside "${@:2}"
  copy=$(sed -n 's/^loaded \([^ ]*\) beside .*/\1/p' "$OUT")
  open=$(sed -n 's/^  open: //p' "$OUT") drop=$(sed -n 's/^  drop: //p' "$OUT")
  [[ $copy = *shop.copy-* ]] || fail "the copy is not named"
}
# Prints the last row of the answer, without psql's frame.
in_copy() { # SQL
  paste_command "$open" <<<"$([ "$KIND" = mysql ] || echo '\pset tuples_only')
    $1" | grep . | tail -n 1 | tr -d ' '
}
side_databases() { # MACHINE PATTERN
  if [ "$KIND" = postgresql ]; then
    admin "$1" "SELECT datname FROM pg_database WHERE datname ~ '[.]($2)-'"
  else
    admin "$1" "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME REGEXP '[.]($2)-'"
  fi
}
is_kept_from_copy() { # CONSUMER
  local entry="USE \`$copy\`" answer
  [ "$KIND" = mysql ] || entry="\\connect \"$copy\""
  ! answer=$(as "$1" "$entry" 2>&1) || fail "$1 entered $copy"
  [[ $answer = *denied* ]] || fail "$1 was not refused: $answer"
}
# Runs the manual's recipe for this kind of server. A restricted admin leaves out what needs a superuser.
copy_table_back() {
  local block=2 edit="s|^copy=.*|copy=$copy|; s|db/app|db/shop|"
  [ "$KIND" = postgresql ] || block=3
  [ -z "$SETTINGS" ] || edit="$edit; s/SET LOCAL [^;]*;//"
  paste_command "$(awk -v wanted=$block '/^### / { is_section = /beside/ } is_section && /^```/ { fences++; next }
    is_section && fences == wanted * 2 - 1' "$BEDS/../../docs/tasks/backups.md" | sed "$edit")" >"$OUT" 2>&1 ||
    fail "the recipe failed"
}
