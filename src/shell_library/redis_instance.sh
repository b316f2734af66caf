# shellcheck shell=sh
# Finds the further server that grid has made from the package of Redis or Valkey.
#
# Needs: nothing
# Provides: instance_unit
# Prints the unit of the instance on port $1, if there is one.
instance_unit() {
	for flavor in redis valkey; do
		[ ! -f "/etc/$flavor/$flavor-grid-$1.conf" ] || { echo "$flavor-server@grid-$1" && return; }
	done
}
