# shellcheck shell=sh disable=SC2034,SC2154
# Builds `dependencies` in $GRID_DEPENDENCIES, as the service's user. Starts in the service's directory.

# uv would leave the read-only files without bytecode, and as hard links into its cache.
export UV_COMPILE_BYTECODE=1 UV_LINK_MODE=copy
copy_inputs() {
	for input; do
		mkdir -p "$(dirname "$GRID_DEPENDENCIES/$input")" || exit
		[ -e "$GRID_DEPENDENCIES/$input" ] || cp -RP "./$input" "$GRID_DEPENDENCIES/$input" || exit
	done
	cd "$GRID_DEPENDENCIES" || exit
	GRID_RELEASE=$PWD
}
seal() {
	[ -e "$1" ] || { echo "the commands did not create $1" && exit 1; }
	# A hard link into a tool's cache would change with that cache.
	[ -z "$(find "$1" -type f -links +1 | head -n 1)" ] ||
		{ cp -a "$1" .grid-copy && find "$1" -type d -exec chmod u+w {} + && rm -rf "$1" && mv .grid-copy "$1"; } || exit
	chmod -R a-w "$1"
}
