# shellcheck shell=bash disable=SC2154
# The peers' work on a consumer's machine. $unit is the text of consumer.service.
set -euo pipefail
new_units=()

test_login() { # URL
  case $1 in
  amqp*) amqp-publish --url "$1" --routing-key none --body test ;;
  *) psql -Xq "$1" --command '' ;;
  esac </dev/null
}
watch_consumers() { # NAME...
  sync -f /etc
  sleep 2
  for name; do
    state=$(systemctl show --property ActiveState,NRestarts "peer.$name")
    [[ $state = *ActiveState=active* && $state = *NRestarts=0* ]]
  done
}
install_consumer() { # NAME VARIABLE=URL
  test_login "${2#*=}"
  (umask 077 && echo "$2" >"/etc/peer.$1.new")
  mv "/etc/peer.$1.new" "/etc/peer.$1.env"
  [ ! -f "/etc/systemd/system/peer.$1.service" ] || return 0
  echo "$unit" >"/etc/systemd/system/peer.$1.service"
  new_units+=("peer.$1")
}
restart_consumers() { # NAME...
  [ ${#new_units[@]} = 0 ] || systemctl enable --quiet "${new_units[@]}"
  systemctl restart "${@/#/peer.}"
  watch_consumers "$@"
}
