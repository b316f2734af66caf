# shellcheck shell=sh
# Takes jobs from Redis. A job that it has taken is lost unless it reaches /srv/done.
[ ! -e "/srv/gates/copy-$GRID_COPY" ] || { echo "copy $GRID_COPY cannot start"; exit 1; }
url=$(cat bindings/cache/uri) is_stopping=""
echo "$GRID_COPY $(cat version) $url" >"/run/copy.$$"
echo $$ >"state-$GRID_COPY"
# These stand for requests that arrive during a start.
[ ! -e /srv/gates/visitors ] || echo $$ | tee -a orders >media/photo
trap is_stopping=1 TERM
while [ -z "$is_stopping" ]; do
	job=$(redis-cli -e -u "$url" LPOP bed:shop:jobs 2>/dev/null) || job=""
	while sleep 0.3 && [ -e /srv/gates/busy ]; do :; done
	[ -z "$job" ] || echo "$job" >>/srv/done
done
