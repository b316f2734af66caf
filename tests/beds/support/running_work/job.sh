# shellcheck shell=sh
echo "$REDIS_URL" >/srv/job-url
while [ -e /srv/gates/job ]; do sleep 0.5; done
redis-cli -u "$REDIS_URL" PING | grep -qx PONG
