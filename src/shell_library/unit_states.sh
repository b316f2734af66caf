# shellcheck shell=sh
# Reads the state of many units with one call of systemctl, which costs as much as ten other commands.
#
# Needs: nothing
# Provides: print_unit_states

# Prints "UNIT ACTIVE_STATE RESTARTS FILE_STATE JOB INVOCATION CPU_MILLISECONDS" for each of the units or patterns "$@".
# "-" stands for an empty value.
print_unit_states() {
	timeout 10 systemctl show --all --property Id,ActiveState,NRestarts,UnitFileState,Job,InvocationID,CPUUsageNSec \
		-- "$@" | awk -F = '
		function value(key) { return field[key] == "" ? "-" : field[key] }
		function end_unit() {
			if (field["Id"]) printf "%s %s %d %s %s %s %.0f\n", field["Id"], value("ActiveState"), field["NRestarts"],
				value("UnitFileState"), value("Job"), value("InvocationID"), field["CPUUsageNSec"] / 1e6
			split("", field)
		}
		NF { field[$1] = $2; next }
		{ end_unit() }
		END { end_unit() }'
}
