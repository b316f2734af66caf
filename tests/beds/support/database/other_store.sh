# shellcheck shell=bash
# Checkouts without a common store, which declare one server. Each has a machine root of its own.

declare_checkout() { # CHECKOUT MESH_NAME DATABASE [PROVIDES]
  local option="database = \"$3\""
  [ "$KIND" != redis ] || option=""
  mkdir -p "$B/$1"
  [ -z "$MANAGED" ] || cp "$B/ca.pem" "$B/$1"
  cat >"$B/$1/mesh.toml" <<END
mesh.name = "$2"
nodes.box = { address = "$(address atlas)", port = $SSH_PORT, user = "root", root = "$B/roots/$1" }
secrets.admin.env = "ADMIN_PASSWORD"
services.db = { node = "box", provides = { ${4:-$(server_provides "$SERVER")}$SETTINGS$([ "$option" ] || echo ', shared = true') } }
[services.site]
node = "box"
consumes.db = { $option }
apply = ["cp", "-rT", "bindings/db", "$B/bound/$1"]
END
}
in_checkout() { MESH=$B/$1 grid "${@:2}"; } # CHECKOUT STATUS ARGUMENT...

# The wrapper kills the load script once the account exists, and fails the rollback.
kill_first_load() {
  local client
  client=$(echo "$SERVER"/bin/*)
  mkdir "$B/unwrapped"
  mv "$client" "$B/unwrapped/"
  install -m 666 /dev/null "$B/killed"
  cat >"$client" <<END
#!/bin/sh
[ ! -s $B/killed ] || exit
input=\$(cat)
if printf '%s\n' "\$input" | grep -q '^CREATE USER\|SETUSER twin.site\|gexec'; then
  printf '%s\n' "\$input" | $B/unwrapped/${client##*/} "\$@" >/dev/null
  echo 1 >$B/killed && kill -KILL \$PPID \$\$
fi
printf '%s\n' "\$input" | $B/unwrapped/${client##*/} "\$@"
END
  chmod 755 "$client"
  in_checkout production 4 push --all
  mv "$B"/unwrapped/* "$client"
}

other_store() {
  declare_checkout production twin twin
  declare_checkout clone twin twin
  kill_first_load
  in_checkout clone 4 push --all
  says "has open accounts: twin.site.1"
  in_checkout production 0 push --all
  put production row 1
  seen "a first push that was killed during its load went on"

  in_checkout clone 4 push --all
  says "this store has never loaded grid.twin.db, but its server has open accounts: twin.site.1"
  says "--take-over"
  returns 1 get production row
  declare_checkout clone trial trial
  in_checkout clone 0 push --all
  put clone row 2
  returns 1 get production row
  seen "a clone without the store changed no account, and worked under another mesh name"

  if [ "$KIND$MANAGED" = postgresql ]; then same_store_elsewhere; fi
  rm -r "$B/production/.grid" "$B/roots/production"
  in_checkout production 4 push --all
  in_checkout production 0 push --all --take-over
  returns 1 get production row
  seen "after the loss of the store and its machine, --take-over replaced the account"

  for checkout in production clone; do
    sed -i '/^services\.db/,$d' "$B/$checkout/mesh.toml"
    in_checkout "$checkout" 0 push --all
  done
}

same_store_elsewhere() {
  local replica=$B/replica programs
  programs=$(dirname "$(readlink "$SERVER/bin/psql")")
  ln -s "$programs"/pg_{dump,restore} "$SERVER/bin/"
  in_checkout production 0 backup --all "$B/archives"
  rm -r "$B/roots/production"
  in_checkout production 0 push --all
  rm -r "$B/production/.grid" "$B/roots/production"
  in_checkout production 0 restore --all "$B/archives" --yes
  returns 1 get production row
  rm "$SERVER"/bin/pg_*

  install -d -o postgres "$replica" "$replica/bin"
  cp -P "$SERVER/bin/psql" "$replica/bin/"
  "${AS_POSTGRES[@]}" "$programs/pg_basebackup" -h "$SERVER" -p "$PORT" -D "$replica/data" -NR -c fast
  postgresql_start "$replica" $((PORT + 1))
  postgresql_admin "$replica" -c 'SELECT pg_promote()' >/dev/null
  declare_checkout production twin twin "$(server_provides "$replica")"
  in_checkout production 0 push --all
  returns $((PORT + 1)) entry production port
  returns 1 get production row
  declare_checkout production twin twin
  server_stop "$replica"
  seen "the same store loaded its server from a new machine, in a recovery, and on a promoted replica"
}
