#!/bin/sh
# Loads or checks the grant list on standard input, whose lines are "USER PASSWORD PREFIX".
set -eu
umask 077
work=$(mktemp -d /etc/mosquitto/grid.XXXXXX)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >list
while read -r user _ prefix; do printf 'user %s\ntopic readwrite %s/#\n' "$user" "$prefix"; done <list >grid.acl
# An account appears twice while its prefix changes.
awk '!seen[$1]++ { print $1 ":" $2 }' list >grid.passwords

case $1 in
load)
  [ ! -s grid.passwords ] || mosquitto_passwd -U grid.passwords
  chown mosquitto: grid.passwords grid.acl
  mv grid.passwords grid.acl ..
  kill -HUP "$(cat /run/mosquitto/mosquitto.pid)"
  ;;
check)
  cmp grid.acl ../grid.acl
  [ "$(cut -d: -f1 grid.passwords)" = "$(cut -d: -f1 ../grid.passwords)" ] || { echo "the users differ" && exit 1; }
  # The broker does not report a failed reload, so log in. The option file keeps the password out of the arguments.
  while read -r user password prefix; do
    printf -- '-u %s\n-P %s\n' "$user" "$password" >mosquitto_sub
    XDG_CONFIG_HOME=$work mosquitto_sub -h 127.0.0.1 -p 1883 -t "$prefix/#" -E -W 5 >/dev/null
  done <list
  ;;
esac
