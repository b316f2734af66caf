# shellcheck shell=sh disable=SC2154,SC2034
# Reads the admin password into $password and the rows of the grant list into $rows.
# The caller sets mode, mark, admin, host, port, tls and ca. "$@" is the declared client, if any.
set -u

fail() {
	printf '%s\n' "$@" >&2
	exit 1
}

# Sets $program to the first of the arguments that is installed.
find_client() {
	for name; do program=$(command -v "$name") && return; done
	fail "$1 was not found in PATH; install it, or set \`client\` in \`provides\`"
}

# Sets $ca_file to the declared CA certificates, or else to those of the system.
find_ca() {
	if [ "$ca" ]; then
		ca_file=$(mktemp) || exit
		trap 'rm -f "$ca_file"' EXIT
		trap 'exit 143' HUP INT TERM
		printf '%s\n' "$ca" >"$ca_file" || exit
		return
	fi
	for ca_file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
		[ ! -r "$ca_file" ] || return 0
	done
	fail "no system CA certificates were found; set \`ca\` in \`provides\`"
}

password=
[ -z "$admin" ] || IFS= read -r password
# Missing or truncated input must not count as a shorter list, which would close accounts.
read -r header
[ "$header" = "$mark" ] || fail "the grant list is missing from standard input, which \`via\` must forward"
rows=$(awk '$0 == "end" { complete = 1; next } { print } END { exit !complete }') ||
	fail "failed to read the grant list to its end"

# A load continues after an error that concerns only some accounts, and reports these errors last.
# Each line is "USER MESSAGE". The user is "*" for every account, or "-" for none.
failures=
add_failures() { failures="$failures$1
"; }

note() { printf 'grid-note: %s\n' "$1"; }

# Prints the text after the word $1 in the lines of $2 that start with it.
tagged() { printf '%s\n' "$2" | awk -v tag="$1" '$1 == tag { print substr($0, length(tag) + 2) }'; }

# Takes the lines of $1 that start with "note" or "failed".
collect() {
	case $1 in *note*) tagged note "$1" | while IFS= read -r line; do note "$line"; done ;; esac
	case $1 in *failed*) add_failures "$(tagged failed "$1")" ;; esac
}

# Exits. Only the last 20 lines of output are certain to be delivered.
finish() {
	printf '%s' "$failures" | awk '
		NF && !seen[$1 ~ /^[*-]$/ ? $0 : $1]++ && ++count <= 15 { print "grid-failed: " $0 }
		END {
			if (count > 15) print "grid-failed: * " count - 15 " more accounts failed"
			exit count > 0
		}'
	exit
}
