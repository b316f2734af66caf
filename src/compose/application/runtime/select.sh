# shellcheck shell=sh disable=SC2034,SC2154
# Selects the interpreters of a service. Starts in the root, whose directory runtimes/ has:
#
#   INTERPRETER-RELEASE/          a complete download
#   INTERPRETER-system-VERSION/   links to the system's interpreter
#   pins/SERVICE.INTERPRETER-VERSION[+REVISION]
#                                 a link to the selected directory. It outlives that, so a rollback gets the same release
#
# python.sh and node.sh have the functions whose names start with $interpreter.
runtimes=${PWD%/}/runtimes
export LC_ALL=C

# provide INTERPRETER VERSION PIN. With $GRID_READ_ONLY, it only prints the interpreter, its release and its directory.
provide() {
	interpreter=$1 version=$2 pin=$runtimes/pins/$3
	selected=$(readlink "$pin")
	selected=${selected#../}
	if [ "${GRID_READ_ONLY-}" ]; then
		[ -d "$pin/bin" ] || fail "the runtime $interpreter $version is missing"
		fits "$runtimes/$selected/bin/$interpreter" || fail "the runtime $interpreter $version is unusable: $answer"
		echo "$interpreter $answer $selected"
	elif ! fits "$runtimes/$selected/bin/$interpreter"; then
		case $runtimes in *:*) fail "the root has a colon, so $runtimes cannot be on the path" ;; esac
		mkdir -p "$runtimes/pins" || exit
		case $selected in
		"" | *-system-*) select_system || select_installed || download_runtime ;;
		*) version=${selected#*-} && download_runtime ;;
		esac
		ln -sfn "../$selected" "$pin" || exit
		echo "using $interpreter $answer in $runtimes/$selected"
	fi
}

as_user() (
	[ -z "$user" ] || become "$@"
	exec "$@"
)
# Whether the service's user can run the program $1, and it has $version. Sets $answer to its release, or to the cause.
fits() {
	answer=$("${interpreter}_release" "$1" 2>&1) || return 1
	# The loader may warn first.
	answer=$(printf '%s\n' "$answer" | tail -n 1)
	case $answer. in "$version".*) return 0 ;; esac
	answer="$1 reports the version \"$answer\""
	return 1
}
# Prints the newest input line that starts with a release of $version. Further numbers break ties.
newest() {
	grep -E "^$(echo "$version" | sed 's/\./\\./g')(\.|$)" | sort -t . -k 1,1n -k 2,2n -k 3,3n -k 4,4n -k 5,5n | tail -n 1
}

select_system() {
	selected=$interpreter-system-$version
	"${interpreter}_link_system" && fits "$runtimes/$selected/bin/$interpreter"
}
link_program() { mkdir -p "$runtimes/$selected/bin" && ln -sfn "$1" "$runtimes/$selected/bin/$2" || exit; }
select_installed() {
	# A revision asks for the server's newest release.
	case ${pin##*/} in *+*) return 1 ;; esac
	selected=$interpreter-$(for path in "$runtimes/$interpreter"-[0-9]*; do echo "${path##*-}"; done | newest)
	fits "$runtimes/$selected/bin/$interpreter"
}
