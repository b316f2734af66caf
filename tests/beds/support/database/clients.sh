# shellcheck shell=bash
# Runs the client libraries. Source it after common.sh.

# Runs a client with nothing but the environment file of a consumer, by default the one of its name.
use() { # CLIENT [CONSUMER]
  # shellcheck disable=SC2153
  local programs=$BEDS/support/database/clients tools=$TOOLS/database-clients command
  # shellcheck disable=SC2016
  case $1 in
  psql) command=(sh -c 'exec "$0" -XqtAw "$DATABASE_URL" -c "SELECT 42"' "$SERVER/bin/psql") ;;
  node-* | ioredis | bullmq) command=(env NODE_PATH="$tools/node_modules" node --no-warnings "$programs/client.js" "$1") ;;
  activerecord | sidekiq) command=(ruby -W0 "$programs/$1.rb") ;;
  *) command=("$tools/bin/python" -W ignore "$programs/client.py" "$1") ;;
  esac
  # shellcheck disable=SC2016
  "${TRUSTING[@]}" sh -c 'set -a && . "$0" && exec timeout 90 "$@"' "$B/machines/borealis/current/services/${2:-$1}/${2:-$1}.env" "${command[@]}"
}
TRUSTING=(env -u SSL_CERT_FILE -u NODE_EXTRA_CA_CERTS)
