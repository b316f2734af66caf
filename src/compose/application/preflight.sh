# shellcheck shell=sh disable=SC2154
# Finds the problems with the key $key that would otherwise appear only after the old version has stopped.
[ -d /run/systemd/system ] || fail "\`$key\` needs systemd, which is not running on this machine"
require_root "install systemd units"

test_schedule() {
	output=$(systemd-analyze calendar -- "$2" 2>&1) || fail "$output" "invalid \`schedule\` of $1: see systemd.time(7)"
	case $output in *"Next elapse: never"*) echo "the \`schedule\` of $1 has no date in the future" ;; esac
}

# systemd only logs a directive that it cannot parse. $1 is the unit's name and $2 its text.
test_directives() {
	directory=$(mktemp -d) || exit
	printf '%s' "$2" >"$directory/$1"
	errors=$(systemd-analyze verify --man=no "$directory/$1" 2>&1 | sed -n "s|^$directory/[^ ]* ||p" |
		grep -i 'ignoring\|fail\|invalid\|not absolute' | grep -v TimeoutStopFailureMode)
	rm -r "$directory"
	[ -z "$errors" ] || fail "$errors" "invalid directive in \`systemd\` for $1"
}
