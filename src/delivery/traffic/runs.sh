# shellcheck shell=sh
# Prints "run UNIT ID AGE" for each scheduled run of the mesh $1. AGE is "old" if it began before the last switch.
if [ -d /run/systemd/system ]; then
	switched=$(stat -c %Y "$GRID_RELEASE") || exit
	units=$(systemctl list-units --plain --full --no-legend --state activating,deactivating "grid.$1.*.service") || exit
	property() { TZ=UTC systemctl show --value --property "$1" "$unit"; }
	for unit in $(echo "$units" | cut -d' ' -f1); do
		[ "$(property Restart)" = no ] || [ "$(property Type)" = oneshot ] || continue
		age=old
		if began=$(date -d "$(property InactiveExitTimestamp)" +%s) && [ "$began" -gt "$switched" ]; then age=new; fi
		echo "run $unit $(property InvocationID) $age"
	done
fi
echo end
