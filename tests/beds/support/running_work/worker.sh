# shellcheck shell=sh
trap 'while [ -e /srv/gates/worker ]; do sleep 0.3; done; exit' TERM
sleep infinity &
wait
