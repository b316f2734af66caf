# shellcheck shell=sh
trap 'while [ -e /srv/gates/worker ]; do sleep 0.3; done; exit' TERM
cat /proc/sys/kernel/random/uuid >state.json
sleep infinity &
wait
