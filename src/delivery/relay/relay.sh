# shellcheck shell=sh
# Relays the controller's TCP connections through this machine: SECONDS LANE...
# A lane is the name of a group, which may be empty, and a file descriptor from 4 to 8. It serves one request at a time,
# and a connection lasts SECONDS at most.
#
# Every line starts with its lane. A request is "connect HOST PORT", then "data FORMAT" for printf, then "close";
# or "authorities [PATH]". The answer is "data BASE64" for each chunk, then "end" with the diagnostics.
export LC_ALL=C
seconds=$1
shift
installed base64 || fail "the machine lacks base64"

# Either way, the diagnostics have "connected" if the connection was opened.
# A `cat` that splices a socket into a pipe, as that of uutils does, locks the pipe while it waits.
if installed bash; then
	connect() {
		# shellcheck disable=SC2016 # bash expands these
		timeout "$seconds" bash --norc -c 'exec 3<>"/dev/tcp/$0/$1" || exit
			echo connected >&2
			{ dd bs=16384 >&3; [ ! /proc/$$/fd/3 -ef /proc/self/fd/3 ] || kill -ALRM $$; } <&0 >/dev/null 2>&1 &
			exec dd bs=16384 <&3 2>/dev/null' "$@"
	}
elif installed nc; then
	connect() {
		timeout "$seconds" nc -w 5 "$@" || case $? in 124 | 143) ;; *) return 1 ;; esac
		echo connected >&2
	}
else
	fail "the machine has neither bash nor nc"
fi

# printf is built in, so no password becomes the argument of a process.
decode() {
	trap '' PIPE
	# shellcheck disable=SC2059 # octal escapes
	while read -r word format && [ "$word" = data ]; do printf "$format" 2>/dev/null; done
}
# A line under 4 KiB is written at once, so the lanes do not mix.
encode() {
	while chunk=$(dd bs=2400 count=1 2>/dev/null | base64) && [ "$chunk" ]; do
		# shellcheck disable=SC2086 # joins the lines
		echo "$lane" data $chunk
	done
}
answer() {
	diagnostics=$({ { "$@"; echo "exit $?" >&2; } | encode >&3; } 2>&1)
	# shellcheck disable=SC2086 # joins the lines
	echo "$lane" end $diagnostics
}
print_authorities() {
	[ "$1" ] || set -- /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem \
		/etc/ssl/cert.pem
	for file; do [ ! -f "$file" ] || break; done
	[ -f "$file" ] && sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p' "$file"
}

serve() {
	lane=$1 endpoint=""
	while read -r request argument; do
		case $request in
		connect)
			[ "$argument" = "$endpoint" ] || address=$(print_working_address "${argument% *}" "${argument#* }")
			endpoint=$argument
			decode | answer connect "$address" "${argument#* }"
			;;
		authorities) answer print_authorities "$argument" ;;
		esac
	done
}
# Connects each lane's descriptor to a server of its own, and then passes the requests on.
# A shell has only ten descriptors, so number 9 leads to the next group.
# shellcheck disable=SC2030 # each group has its own subshell
dispatch() {
	case ${1-} in
	"") while read -r lane line; do forward; done ;;
	"$group"?) eval "shift; dispatch \"\$@\" ${1#"$group"}>&1" | serve "$1" >&3 ;;
	*) dispatch 9>&1 | { group=${1%?} && dispatch "$@"; } ;;
	esac
}
# shellcheck disable=SC2031
forward() {
	case $lane in
	"$group"?) printf '%s\n' "$line" >&"${lane#"$group"}" ;;
	*) printf '%s %s\n' "$lane" "$line" >&9 ;;
	esac
}
group=""
set -f
dispatch "$@" 3>&1
