# shellcheck shell=sh
# Runs `disable` or `enable` on a balancer: ACTION PROXY SERVICE NODE ADDRESS COMMAND
#
# The mark limits `enable` to the machines that grid took out.
marks=${GRID_RELEASE%/current}/drained/commands/$3
[ "$1" = disable ] || [ -f "$marks/$4" ] || exit 0
mkdir -p "$marks" && true >"$marks/$4" || exit
export GRID_RELEASE="$GRID_RELEASE/services/$2" GRID_NODE="$4" GRID_ADDRESS="$5"
cd "$GRID_RELEASE" || exit
sh -c "exec $6" || {
	echo "\`$1\` exited with $?"
	exit 1
}
[ "$1" = disable ] || rm -f "$marks/$4"
