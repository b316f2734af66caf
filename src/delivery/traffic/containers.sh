# shellcheck shell=sh disable=SC2154
# Precedes health.sh, and reports the data and the network of the containers of the services $with_image.
test_containers() { # ACTION
	output=$(timeout -k 5 "$container_seconds" sh -c "$container_script" grid "$1" \
		"${GRID_RELEASE%/current}" "$service" "$GRID_RELEASE" 2>&1 </dev/null)
	case $? in
	0) ;;
	124 | 137) echo "unhealthy $service reading the files of its containers timed out" ;;
	*) printf '%s\n' "$output" | sed -n "\$s/^/unhealthy $service /p" ;;
	esac
	printf '%s\n' "$output" | sed -n "s/^grid-note: /warning $service /p"
}
for service in $with_image; do
	test_containers check-net
	test_containers review
done
