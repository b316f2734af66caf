# shellcheck shell=sh disable=SC2034,SC2154
# Precedes the kind's connect.sh in a session, and makes it log in as $account wherever that can use TCP.
[ "$password" ] || fail "the password is missing from standard input, which \`via\` must forward"
if [ "$account" ] && [ "$admin" ]; then
	admin=$account
elif [ "$account" ] && [ $# = 0 ]; then
	case $kind in
	# The socket admits only the system's users, and a certificate does not name the loopback address.
	postgresql) admin=$account tls="" ;;
	mysql) [ -z "$tls" ] || admin=$account host=$public_host ;;
	redis) admin=$account ;;
	esac
fi
