# shellcheck shell=sh
# Fails if systemd would refuse to load the unit named $1, with the text $2. The messages about other units do not
# count, since those may not be installed yet.
test_settings() {
	directory=$(mktemp -d) || exit
	printf '%s' "$2" >"$directory/$1"
	output=$(systemd-analyze verify --man=no "$directory/$1" 2>&1)
	rm -r "$directory"
	case $output in *"Unit $1 has a bad unit file setting"*) ;; *) return 0 ;; esac
	fail "$(printf '%s\n' "$output" | grep -F "$1:")" "invalid directive in \`systemd\` for $1"
}
