# shellcheck shell=sh
# Ends the file `route` of a route with paths or wildcards, which the script of 0.1.6 or earlier would drop. Such a
# script reads every route from its directory $1 before it writes a configuration, but may have installed itself first.
# The route's own mesh runs one only to undo or remove an earlier release, and then takes the balancer back.
if [ "${name_of_route+set}" ] && [ "${name_of_route%%.*}" != "${mesh:?}" ] &&
	! command -v print_path_rules >/dev/null; then
	if cmp -s "$0" "${base:?}/balancer"; then
		cp "$1/balancer" "$base/balancer.new" && sync "$base/balancer.new" && mv "$base/balancer.new" "$base/balancer"
	fi
	fail "the mesh $mesh has paths or wildcards on this balancer, which this version of grid would break; upgrade grid"
fi
