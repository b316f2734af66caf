# shellcheck shell=sh
# Classifies the fault that a check has found, for the receiver and the controller.
# protocol/verdict.rs has the keywords.
#
# Needs: PRELUDE
# Provides: classify, reject

# Precedes the line that describes the fault. Only the receiver sets $GRID_VERDICTS.
classify() { [ -z "${GRID_VERDICTS-}" ] || echo "grid-verdict: $1" >&2; }
reject() { # KEYWORDS MESSAGE
	classify "$1"
	fail "$2"
}
