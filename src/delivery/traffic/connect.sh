# shellcheck shell=sh disable=SC2016
# Prints the ports that a packet filter keeps this machine from, and sends no data: HOST PORT [HOST PORT...]
# A refusal comes from a port without a listener, so it has passed grid's firewall.
export LC_ALL=C
if command -v bash >/dev/null; then
	connect() { timeout 5 bash -c ': <>"/dev/tcp/$0/$1"' "$@"; }
elif command -v nc >/dev/null; then
	connect() { timeout 5 nc -vz "$@" </dev/null; }
else
	echo "the connection test needs bash or nc" >&2
	exit 1
fi
while [ $# -ge 2 ]; do
	error=$(connect "$1" "$2" 2>&1) || case $error in *"Connection refused"*) ;; *) echo "blocked $2" ;; esac
	shift 2
done
echo end
