# shellcheck shell=sh
# Writes files atomically and durably.
#
# Needs: PRELUDE
# Provides: has_text, write_file
has_text() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
write_file() {
	has_text "$1" "$2" && return
	{ mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"; } ||
		fail "failed to write $1"
}
