# shellcheck shell=sh
# Prints "failed HOST PORT CAUSE" for each connection that this machine cannot open: HOST PORT [HOST PORT...]
export LC_ALL=C
installed bash || installed nc || fail "the connection test needs bash or nc"
while [ $# -ge 2 ]; do
	error=$(try_connection 5 "$(print_working_address "$1" "$2")" "$2" 2>&1) || case $?:$error in
	*"Connection refused"*) echo "failed $1 $2 refused" ;;
	*"not known"* | *"name resolution"* | *"No address associated"* | *"bad address"*) echo "failed $1 $2 unresolved" ;;
	124:* | 143:*) echo "failed $1 $2 timed out" ;;
	*) echo "failed $1 $2 ${error##*: }" ;;
	esac
	shift 2
done
echo end
