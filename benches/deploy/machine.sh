#!/usr/bin/env bash
# The peers' work on a machine: prepare RELEASE [SECONDS], or activate RELEASE PORT
set -euo pipefail
cd "$2"
root=${2%/releases/*}
if [ "$1" = prepare ]; then
  venv=/srv/venvs/$(sha256sum <requirements.txt | cut -c-16)
  [ -e "$venv/.done" ] || { python3 -m venv "$venv" && "$venv/bin/pip" install -qr requirements.txt && touch "$venv/.done"; }
  ln -sfn "$venv" venv
  venv/bin/python manage.py collectstatic --noinput --verbosity 0
  [ -z "${3:-}" ] || sleep "$3"
  [ ! -d "$root/current/static" ] || cp -aln "$root/current/static" .
  sync -f .
  exit
fi
ln -sfn "$2" "$root/next" && mv -T "$root/next" "$root/current"
systemctl restart "${root##*/}"
sleep 2
systemctl is-active --quiet "${root##*/}"
exec 3<>"/dev/tcp/127.0.0.1/$3"
printf 'GET / HTTP/1.0\r\n\r\n' >&3
head -n 1 <&3 | grep -q ' 200 '
