# shellcheck shell=bash
# Isolated database servers on 127.0.0.1. Needs root and tests/tools.sh. KIND is postgresql, redis or mysql.
#
#   select_server NAME              sets $KIND, and puts a conda-forge build first in PATH
#   KIND_start DIRECTORY PORT [ARGUMENT...]    starts a server, keeping any data; it logs to DIRECTORY/log
#   server_provides DIRECTORY       prints the keys of its `provides` table
#   server_stop DIRECTORY           stops it; bed.sh also stops servers that are directly in $B
#   KIND_admin DIRECTORY ARGUMENT...           runs the client as the superuser

select_server() {
  case $1 in
  postgresql*) KIND=postgresql ;;
  redis | valkey*) KIND=redis ;;
  mariadb | mysql*) KIND=mysql ;;
  esac
  export KIND
  case $1 in *-[0-9]*) SERVER_BIN=$TOOLS/$1/bin PATH=$TOOLS/$1/bin:$PATH ;; esac
}

server_launch() { # DIRECTORY COMMAND...
  "${@:2}" >>"$1/log" 2>&1 </dev/null &
  echo $! >"$1.pid"
}

server_await() { # DIRECTORY COMMAND...
  local deadline=$((SECONDS + 90))
  until "${@:2}" >/dev/null 2>&1; do
    if [ "$SECONDS" -gt "$deadline" ] || ! kill -0 "$(cat "$1.pid")"; then
      tail "$1/log" >&2
      return 1
    fi
    sleep 0.1
  done
}

server_stop() {
  local pid signal=TERM deadline=$((SECONDS + 60))
  pid=$(cat "$1.pid")
  # On SIGTERM, PostgreSQL waits for its clients.
  [ ! -e "$1/data/PG_VERSION" ] || signal=INT
  kill -"$signal" "$pid"
  while [ -e "/proc/$pid/exe" ]; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.05
  done
  rm "$1.pid"
}

# `via` only points the default client at this server.
server_describe() { # DIRECTORY KIND PORT VARIABLE=VALUE
  echo "$3" >"$1/port"
  printf 'kind = "%s", host = "127.0.0.1", port = %s, via = ["env", "PATH=%s/bin:/usr/bin:/bin"%s]' \
    "$2" "$3" "$1" "${4:+, \"$4\"}" >"$1/provides"
}
server_provides() { cat "$1/provides"; }

AS_POSTGRES=(setpriv --reuid postgres --regid postgres --init-groups env -C /)
postgresql_start() {
  local debian=(/usr/lib/postgresql/*/bin)
  local bin=${SERVER_BIN:-${debian[-1]}}
  if [ ! -d "$1/data" ]; then
    install -d -o postgres "$1" "$1/bin"
    ln -s "$bin/psql" "$1/bin/"
    "${AS_POSTGRES[@]}" "$bin/initdb" -D "$1/data" -N --no-locale -E UTF8 --auth-host=scram-sha-256 --auth-local=peer >"$1/log"
  fi
  server_describe "$1" postgresql "$2" "PGHOST=$1"
  server_launch "$1" "${AS_POSTGRES[@]}" "$bin/postgres" -D "$1/data" -k "$1" -h 127.0.0.1 -p "$2" "${@:3}"
  server_await "$1" postgresql_admin "$1" -c 'SELECT 1'
}
postgresql_admin() { "${AS_POSTGRES[@]}" "$1/bin/psql" -XqtA -v ON_ERROR_STOP=1 -h "$1" -p "$(cat "$1/port")" "${@:2}"; }

redis_start() {
  mkdir -p "$1/bin"
  ln -sf "$(command -v redis-cli)" "$1/bin/"
  touch "$1/redis.conf"
  server_describe "$1" redis "$2"
  server_launch "$1" redis-server "$1/redis.conf" --dir "$1" --bind 127.0.0.1 --port "$2" --unixsocket "$1/socket" "${@:3}"
  server_await "$1" redis_admin "$1" PING
}
redis_admin() { redis-cli -e -s "$1/socket" "${@:2}"; }

mysql_start() {
  local options=(--no-defaults --user=root --datadir="$1/data" --tmpdir="$1")
  if [ ! -d "$1/data" ]; then
    mkdir -p "$1/bin"
    # The system's option files would select the system's socket.
    printf '#!/bin/sh\ncase $* in --no-defaults*) shift ;; esac\nexec %s --no-defaults --socket=%s/socket "$@"\n' \
      "$(command -v mysql)" "$1" >"$1/bin/mariadb"
    chmod +x "$1/bin/mariadb"
    if [ "${SERVER_BIN:-}" ]; then
      mysqld "${options[@]}" --initialize-insecure
    else
      mariadb-install-db "${options[@]}" --skip-test-db
    fi >"$1/log" 2>&1
  fi
  server_describe "$1" mysql "$2"
  server_launch "$1" mysqld "${options[@]}" --socket="$1/socket" --bind-address=127.0.0.1 --port="$2" --loose-mysqlx=0 \
    --log-bin-trust-function-creators "${@:3}"
  server_await "$1" mysql_admin "$1" -e 'SELECT 1'
}
mysql_admin() { "$1/bin/mariadb" -uroot -NB "${@:2}"; }
