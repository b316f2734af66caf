# shellcheck shell=sh disable=SC2086,SC2154
# Gives a project the compiler and git, if it needs them and packages.sh has installed npm without them.
# $npm_project names the service, unless it has commands whose needs are unknown. The script is in commands/SERVICE/.

# Sets $npm_tools to the packages, and fails if none is needed.
needs_npm_tools() {
	npm_tools="build-essential git"
	[ -f "$lean_npm_mark" ] || return 1
	[ -z "$npm_project" ] || [ "$(node -e "$tools_inspector" "${0%/*}/../../services/$npm_project" 2>/dev/null)" != none ]
}
# No line may start with a call of install_packages, where the receiver takes the declared part of `setup` to begin.
install_npm_with_tools() { install_packages "$@" && { ! needs_npm_tools || install_packages $npm_tools; }; }
# The tools serve only builds, so a test of health does not miss them.
require_npm_tools() { [ "${GRID_READ_ONLY-}" ] || ! needs_npm_tools || require_packages $npm_tools; }
