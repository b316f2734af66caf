# shellcheck shell=sh disable=SC2016
# Prints "failed HOST PORT CAUSE" for each connection that this machine cannot open: HOST PORT [HOST PORT...]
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
	error=$(connect "$1" "$2" 2>&1) || case $?:$error in
	*"Connection refused"*) echo "failed $1 $2 refused" ;;
	*"not known"* | *"name resolution"* | *"No address associated"* | *"bad address"*) echo "failed $1 $2 unresolved" ;;
	124:* | 143:*) echo "failed $1 $2 timed out" ;;
	*) echo "failed $1 $2 ${error##*: }" ;;
	esac
	shift 2
done
echo end
