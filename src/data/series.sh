# shellcheck shell=sh disable=SC2154
# Runs the function `act` once, and follows its output with a trailer: $boundary, the end of its messages, its exit
# code on a line of its own, and $boundary again.
run_next() {
	{ trailer=$({ (act) 2>&1 >&3 3>&-; printf '\n%d' $?; } | tail -c 16384); } 3>&1
	printf '%s%s%s' "$boundary" "$trailer" "$boundary"
}
