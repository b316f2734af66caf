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
