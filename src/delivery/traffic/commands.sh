# shellcheck shell=sh
# Runs `disable` or `enable` on a balancer: ACTION PROXY SERVICE NODE ADDRESS COMMAND
#
# The mark limits `enable` to the machines that grid took out.
marks=${GRID_RELEASE%/current}/drained/commands/$3
[ "$1" = disable ] || [ -f "$marks/$4" ] || exit 0
mkdir -p "$marks" && true >"$marks/$4" && sync "$marks/$4" "$marks" || exit
export GRID_RELEASE="$GRID_RELEASE/services/$2" GRID_NODE="$4" GRID_ADDRESS="$5"
cd "$GRID_RELEASE" || exit
# A process that the command leaves must not hold the session's output.
sh -c "exec $6" >"$marks/.$4.log" 2>&1
status=$?
cat "$marks/.$4.log" && rm "$marks/.$4.log"
[ $status = 0 ] || fail "\`$1\` exited with $status"
[ "$1" = disable ] || rm -f "$marks/$4"
