#!/usr/bin/env bash
# The shell peer of benches/accounts.py: script.sh KIND ADDRESS GENERATION CONSUMER@HOST...
# It opens all accounts in one call, updates all machines at once, and then closes the previous generation in one call.
set -euo pipefail
kind=$1 address=$2 generation=$3 previous=$(($3 - 1)) here=$(dirname "$0")
shift 3
names=("${@%@*}")
declare -A passwords hosts

sql() { ssh postgresql 'cd / && runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1' >/dev/null; }
postgresql_variable() { echo "DATABASE_URL=postgresql://$1_$generation:${passwords[$1]}@$address/$1"; }
postgresql_open() {
  for name in "${names[@]}"; do
    # A permanent role owns the tables, so that they outlive a rotation.
    [ "$previous" != 0 ] || echo "CREATE ROLE $name; CREATE DATABASE $name OWNER $name; REVOKE ALL ON DATABASE $name FROM PUBLIC;"
    echo "CREATE ROLE ${name}_$generation LOGIN PASSWORD '${passwords[$name]}' IN ROLE $name;"
    echo "ALTER ROLE ${name}_$generation SET role = '$name';"
  done | sql
}
postgresql_close() {
  for user in "${names[@]/%/_$previous}"; do
    echo "ALTER ROLE $user NOLOGIN; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '$user'; DROP ROLE $user;"
  done | sql
}

rabbitmq_variable() { echo "AMQP_URL=amqp://$1_$generation:${passwords[$1]}@$address/$1"; }
# RabbitMQ 4.0 reads the definitions from standard input only if an argument contains "decode".
rabbitmq_open() {
  local users="" vhosts="" permissions=""
  for name in "${names[@]}"; do
    [ "$previous" != 0 ] || vhosts+=",{\"name\":\"$name\"}"
    users+=",{\"name\":\"${name}_$generation\",\"password\":\"${passwords[$name]}\",\"tags\":[]}"
    permissions+=",{\"user\":\"${name}_$generation\",\"vhost\":\"$name\",\"configure\":\".*\",\"write\":\".*\",\"read\":\".*\"}"
  done
  ssh rabbitmq rabbitmqctl import_definitions --file=decode <<<"{\"users\":[${users#,}],\"vhosts\":[${vhosts#,}],\"permissions\":[${permissions#,}]}"
}
# `delete_user` would start an Erlang VM for each user.
rabbitmq_close() {
  printf -v users ',<<"%s">>' "${names[@]/%/_$previous}"
  ssh rabbitmq rabbitmqctl eval <<<"[ok = rabbit_auth_backend_internal:delete_user(U, <<\"script\">>) || U <- [${users#,}]]."
}

update() { # HOST
  {
    cat "$here/consumer.sh"
    printf 'unit=%q\n' "$(<"$here/consumer.service")"
    for name in ${hosts[$1]}; do echo "install_consumer $name $("${kind}_variable" "$name")"; done
    echo "restart_consumers ${hosts[$1]}"
  } | ssh "$1" bash -s
}
on_all_hosts() { # FUNCTION
  local jobs=()
  for host in "${!hosts[@]}"; do
    "$1" "$host" &
    jobs+=($!)
  done
  for job in "${jobs[@]}"; do wait "$job"; done
}
log_in() { ssh -n "$1" true; }

for consumer; do
  printf -v "passwords[${consumer%@*}]" %08x "$SRANDOM" "$SRANDOM" "$SRANDOM" "$SRANDOM"
  hosts[${consumer#*@}]+=" ${consumer%@*}"
done
"${kind}_open" &
opening=$!
on_all_hosts log_in
wait "$opening"
on_all_hosts update
[ "$previous" = 0 ] || "${kind}_close"
