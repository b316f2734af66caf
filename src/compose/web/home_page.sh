# shellcheck shell=sh disable=SC2034,SC2154
# Before a new version, lists those of $paths that work in the file $GRID_PATHS. After it, fails if one has status 500.
# Any other status passes, since 503 may be the application's own maintenance.
if [ "$GRID_ACTION" = before ]; then
	port=$former_port
	for path in $paths; do
		if visit_page "$path" && [ "$status" -lt 400 ]; then echo "$path"; fi
	done >"$GRID_PATHS"
else
	while read -r path; do
		status=""
		visit_page "$path" || [ "$status" != 500 ] || fail "$problem"
	done <"$GRID_PATHS"
fi
