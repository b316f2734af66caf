# shellcheck shell=sh disable=SC2154,SC2034
# The start of a data script. "$@" is the connected client. The kind defines a function on_ACTION for each action.
# It may add batch_ACTION, which handles all databases at once.
#
# Input: the action, "live", "old" or "new" for the copy that it reads, and the databases as DATABASE,STEM,ROLE,ACCOUNT.
read -r action copy databases

note() { printf 'grid-note: %s\n' "$1" >&2; }
# Reports that a dump is known not to restore whole or exactly.
problem() { printf 'grid-problem: %s\n' "$1" >&2; }
quote() {
	for word; do
		case $word in *\'*) word=$(printf %s "$word" | sed "s/'/'\\\\''/g") ;; esac
		printf "'%s' " "$word"
	done
}
# Prints the client's command with another program: the pairs CLIENT=PROGRAM in $1 are tried on each word.
sibling() {
	pairs=$1 found=
	shift
	for argument; do
		for pair in $pairs; do
			[ "${argument##*/}" != "${pair%=*}" ] || argument=${argument%"${pair%=*}"}${pair#*=} found=1
		done
		quote "$argument"
	done
	[ "$found" ] || fail "\`client\` does not name the program ${pair%=*}, so ${pair#*=} cannot be run in its place"
}
each_database() {
	for entry in $databases; do
		IFS=, read -r db stem writer account <<-END
			$entry
		END
		"$1" || exit
	done
}
run_action() {
	if command -v "batch_$action" >/dev/null; then "batch_$action" || exit; else each_database "on_$action"; fi
}
client=$(quote "$@")
