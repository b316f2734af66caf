# shellcheck shell=bash
# Checks that the PostgreSQL backup beds share. Source two-servers.sh first.

back_up() { # EXIT [OPTION...]
  rm -f "$B/db.age"
  grid "$1" backup db "$B/db.age" "${@:2}"
}
restore() { grid "$1" restore db "$B/db.age" --yes "${@:2}"; }
has_no_leftovers() { # MACHINE
  expect '' admin "$1" "SELECT datname FROM pg_database WHERE datname ~ '[.](new|try)-'
    UNION ALL SELECT rolname FROM pg_roles WHERE rolname ~ '[.]own-'"
}
# Replaces the database with an empty one that has other options.
recreate() { # MACHINE OPTIONS
  admin "$1" "DROP DATABASE shop; CREATE DATABASE shop OWNER \"grid.bed.db.shop.write\" TEMPLATE template0 $2"
}
# Declares the environment staging, whose server is on MACHINE.
declare_staging() { # MACHINE
  local name
  mkdir -p "$MESH/env"
  {
    printf '[mesh]\nname = "staging"\n[nodes]\n'
    for name in db1 db2 web; do
      echo "$name = { address = \"$(address $name)\", root = \"$B/machines/staging-$name\" }"
    done
    printf '[services]\ndb.node = "%s"\nshop.consumes = { db = { database = "staging_shop" } }\n' "$1"
    echo 'reports.consumes = { db = { database = "staging_shop", access = "read" } }'
  } >"$MESH/env/staging.toml"
}
