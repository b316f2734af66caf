# A provider whose accounts are lines of a file: MARK USER SHA256-OF-THE-PASSWORD.
#
#   sh accounts.sh load  <LIST    adds, updates and revokes accounts to match the grant list
#   sh accounts.sh check <LIST    exits 0 only if the file matches the grant list; changes nothing
#
# The grant list starts with the line "# MARK". Accounts with another mark have another owner and are kept.
set -eu
machine=$(cd -P "$GRID_RELEASE/../../../../.." && pwd)
file=$machine/accounts
[ -e "$file" ] || : >"$file"
read -r hash mark rest
if [ "$hash" != "#" ] || [ -z "$mark" ] || [ -n "$rest" ]; then
	echo "the list does not begin with its mark"
	exit 1
fi
new=$(awk NF | sort -u)

# The lines that carry the mark, or with -v those that do not.
ours() { awk -v mark="$mark" -v other="${1:-}" '($1 == mark) == (other == "")' "$file"; }

case $1 in
load)
	next=$(mktemp "$file.XXXXXX")
	{
		ours -v
		[ -z "$new" ] || printf "%s\n" "$new"
	} >"$next"
	mv "$next" "$file" # atomic, so readers never see a partial file
	echo "$(ours | wc -l) accounts admitted"
	;;
check)
	if [ "$(ours | sort)" != "$new" ]; then
		echo "the file does not admit exactly the list"
		exit 1
	fi
	;;
*)
	echo "usage: accounts.sh load|check <LIST"
	exit 2
	;;
esac
