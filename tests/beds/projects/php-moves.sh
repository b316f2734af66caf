#!/usr/bin/env bash
# bed: examples/php is deployed, rotated, renamed and moved under a writer, and loses no acknowledged upload
# needs: root ip nsenter cgroup2 curl script bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/php.sh
. "$BEDS/support/php.sh"

# --- the writer

# Appends "NUMBER NAME" to $B/acknowledged for an upload, or "TIME DURATION" to $B/failed.
write_uploads() {
  local number=0 name started
  while [ ! -e "$B/stop" ]; do
    number=$((number + 1)) started=$SECONDS
    if name=$(visit / --data-binary "$number"$'\n' 2>>"$B/errors"); then
      echo "$number $name" >>"$B/acknowledged"
    else
      echo "$EPOCHREALTIME $((SECONDS - started))" >>"$B/failed"
    fi
    sleep 0.2
  done
}
has_more_uploads() { [ "$(wc -l <"$B/acknowledged")" -gt "$1" ]; }
await_uploads() { within 90 has_more_uploads $(($(wc -l <"$B/acknowledged") + 3)); }
# Reads every acknowledged upload back, which needs both its row and its file.
nothing_is_lost() {
  local urls
  await_uploads
  cp "$B/acknowledged" "$B/expected"
  mapfile -t urls < <(sed "s|.* |http://$(address box)/|" "$B/expected")
  visit / "${urls[@]}" | sed '$d' | diff - <(cut -d' ' -f1 "$B/expected") || fail "acknowledged uploads are lost"
}
nothing_failed() {
  [ -s "$B/failed" ] || return 0
  fail "requests failed at $(cut -d' ' -f1 "$B/failed" | xargs), last asked at ${asked-}: $(sort "$B/errors" | uniq -c)"
}
# Forgets the failures within the printed pause, which began at $asked.
excuse_pause() {
  local seconds
  seconds=$(sed -nE 's/.*the move paused .* for ([0-9.]+) s.*/\1/p' "$OUT")
  [ "$seconds" ] || fail "no pause was printed"
  seen "$(wc -l <"$B/failed") requests failed, and the pause took $seconds s"
  awk -v start="$asked" -v seconds="$seconds" '$1 < start || $1 > start + seconds' "$B/failed" >"$B/unexcused"
  mv "$B/unexcused" "$B/failed"
}

# Runs `grid move` at a terminal, and stops php-fpm on the machine when grid asks for that.
move_as_asked() { # EXIT MACHINE
  local code=0
  : >"$OUT"
  # shellcheck disable=SC2094 # the answer waits for the question
  {
    within 600 grep -q 'Is it stopped' "$OUT"
    echo "$EPOCHREALTIME" >"$B/asked"
    at "$2" systemctl stop php8.4-fpm >&2
    echo y
  } | TERM=dumb script -qefc "stty cols 500; '$GRID' --mesh '$MESH' move" /dev/null >"$OUT" || code=$?
  [ $code = "$1" ] || fail "grid move exited with $code, not $1"
  asked=$(cat "$B/asked")
}

# --- the history

machines box next
copy_example
printf '\n[nodes.next]\naddress = "%s"\nuser = "root"\nfirewall = true\n' "$(address next)" >>"$MESH/mesh.toml"
edit 's,^build = \[,&["sh"\, "-c"\, "pwd >>/var/tmp/builds"]\,,'
grid 0 push box
touch "$B/acknowledged" "$B/failed"
write_uploads &
writer=$!
await_uploads

sed -i s/Hello/Welcome/ "$MESH/site/public/index.php"
grid 0 push --behind
expect Welcome greeting
grid 0 rotate db/site
grid 0 push --behind
says "built site again, because config.php"
nothing_is_lost
nothing_failed
seen "a new version, and a rotation of the cached password"

edit 's/services\.site/services.shop/; s/^persist = /renamed_from = ["site"]\n&/'
at box rm /var/tmp/builds
move_as_asked 0 box
expect shop at box sed 's,.*/,,' /var/tmp/builds
nothing_is_lost
excuse_pause
nothing_failed
seen "a rename"

# The rollback returns nginx to the old copy, while php-fpm runs again.
edit 's/services\.shop/services.store/; s/\["site"\]/["site", "shop"]/; s,/site\.conf,/store.conf,'
edit 's/contains = "uploads" }/contains = "a typo" }\nlimits.check = "5s"/'
move_as_asked 4 box
at box systemctl is-active --quiet php8.4-fpm
! at box php -r 'exit(@file_get_contents("http://127.0.0.1:8080/") ? 0 : 1);' || fail "the old copy is served"
edit 's/a typo/uploads/; /^limits.check/d'
grid 0 push box
nothing_is_lost
: >"$B/failed"
seen "a rename with another configuration file, whose first version fails its check"

edit '/^\[services.store\]/,/^node/s/"box"/"next"/'
move_as_asked 0 box
nothing_is_lost
excuse_pause
nothing_failed
seen "a move to another machine"

grid 0 move db next
says "built store again, because config.php"
nothing_is_lost
# On a busy computer, the pause outlasts the minute for which a request is held.
expect "" awk "\$2 < 59" "$B/failed"
seen "a move of the database, whose address is cached too: the balancers held every request"

touch "$B/stop"
wait $writer
is_processed() { visit / | grep -qE ' ([0-9]+) of \1 uploads'; }
within 30 is_processed
at next systemctl start grid.php.store.report.service
at next journalctl --sync
grid 0 logs store --process report
matches "stored uploads: [1-9]"
grid 0 status --probe --exit-code
for name in box next; do expect "" at $name find /run/grid-balancer -name 'holding.*'; done
seen "the worker has processed all $(wc -l <"$B/acknowledged") uploads, and the job runs"
