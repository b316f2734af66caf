# shellcheck shell=sh disable=SC2154
# Runs an action on a database server. $engine is the kind's script, which `as` and `via` may wrap.
IFS= read -r password
# call ACTION COPY DATABASES [with-input]
call() { { printf '%s\n' ${password:+"$password"} "$1 $2 $3" && { [ -z "${4-}" ] || cat; }; } | sh -c "$engine"; }

# A server that loads in place has the replaced database as a dump here. Its first line is the description.
kept() { echo "$aside/${1%%,*}.sql"; }
keep() {
	file=$(kept "$1")
	make_aside && call create live "$1" && (umask 077 && { printf -- '-- ' && call describe live "$1" && call dump live "$1"; } >"$file.part") &&
		sync "$file.part" && mv "$file.part" "$file" && sync "$aside"
}
# The dump is deleted before any writer returns, so that it is never loaded over newer data.
put_back() {
	file=$(kept "$1")
	rm -f "$file.part"
	[ ! -f "$file" ] || { tail -c +4 "$file" | call load old "$1" with-input && rm "$file" && sync "$aside"; }
}

case $action in
load) { [ -z "$loads_in_place" ] || keep "$items" </dev/null; } && call load new "$items" with-input ;;
rehearse) call rehearse new "$items" with-input ;;
undo | finish)
	[ "$action" = finish ] || for item in $items; do put_back "$item" || exit; done
	call "$action" live "$items" || exit
	for item in $items; do
		file=$(kept "$item")
		if grep -q 'CREATE' "$file" 2>/dev/null; then note "the replaced copy of ${item%%,*} is kept in $file"; else rm -f "$file"; fi
	done
	rmdir "$aside" "${aside%/*}" 2>/dev/null
	load_accounts || echo unfinished
	;;
*) call "$action" "$copy" "$items" ;;
esac
