# shellcheck shell=sh
# The start of most scripts, which `ShellScript::with_prelude` adds.
#
# Needs: nothing
# Provides: fail, installed, require_root
fail() {
	printf '%s\n' "$@" >&2
	exit 1
}
installed() { command -v "$1" >/dev/null; }
require_root() { [ "$(id -u)" = 0 ] || fail "only root can $1: set \`become = \"sudo\"\` for this machine"; }
