# Runs the command of `grid exec`. exec.rs sets $mark, $limit, $root and $service, and ends the script with a call to run.
#
# shellcheck shell=sh disable=SC2154
PATH=${PATH:-/usr/bin:/bin}:/usr/local/bin:/usr/local/sbin:/usr/sbin:/sbin
export PATH
refuse() {
	printf '%s refused %s\n' "$mark" "$1"
	exit 0
}
printf '\n%s begin\n' "$mark"
variables=""
GRID_RELEASE=$root/current
if [ "$service" ]; then
	GRID_RELEASE=$root/current/services/$service
	[ -d "$GRID_RELEASE" ] || refuse "$service is not deployed: $GRID_RELEASE was not found"
	cd "$GRID_RELEASE" || refuse "cannot enter $GRID_RELEASE"
	if [ -d bindings ]; then
		export SERVICE_BINDING_ROOT="$GRID_RELEASE/bindings"
		if [ -f "$service.env" ]; then
			# The service's user may own this file, and must not be able to run commands as the login through it.
			variables=$(cat "$service.env") || refuse "cannot read $GRID_RELEASE/$service.env"
			sum=$(printf '%s\n' "$variables" | sha256sum)
			grep -qxF "${sum%% *}  ./services/$service/$service.env" "$root/current/sums" ||
				refuse "$GRID_RELEASE/$service.env was modified after it was sent"
		fi
	fi
fi
export GRID_RELEASE
run() {
	set -- timeout -k 5 "$limit" "$@"
	(
		set -a
		eval "$variables"
		exec "$@"
	) </dev/null 2>&1 &
	command=$!
	# Standard input ends when the controller disconnects.
	exec 3<&0
	{ read -r _ || kill "$command"; } <&3 >/dev/null 2>&1 &
	watcher=$!
	wait "$command"
	code=$?
	kill "$watcher"
	printf '%s end %d\n' "$mark" "$code"
}
