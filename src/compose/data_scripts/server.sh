# shellcheck shell=sh disable=SC2015,SC2154
# Runs an action on a database server. $engine is the kind's script, which `as` and `via` may wrap.
#
# An engine keeps the replaced copy on its server. If a forced MySQL restore has no room there, the copy is a dump on
# this machine, as in earlier releases. An undo loads that dump before any writer returns, and never afterwards.
# No table is dropped before its dump is whole, exact and on disk.
IFS= read -r password
# call ACTION COPY DATABASES [with-input]
call() {
	{
		printf '%s\n' ${password:+"$password"} "$1 $2 $3" ${description:+"$description"} && { [ -z "${4-}" ] || cat; }
	} | sh -c "$engine"
}

# The engine may lack root's rights, so it only names the locales. Later calls repeat the line that this reads.
description=""
provide_locales() {
	[ "$installs_locales" ] || return 0
	read -r description
	missing=$(call locales new "$items") || return
	[ -z "$missing" ] || printf '%s\n' "$missing" | install_locales
}

kept() { echo "$aside/${1%%,*}.sql"; }
# The first line of the dump is the description.
keep() (
	file=$(kept "$1")
	make_aside && umask 077 || exit
	messages=$({ printf -- '-- ' && call describe live "$1" && call dump live "$1"; } 2>&1 >"$file.part") ||
		fail "$messages"
	defects=$(printf '%s\n' "$messages" | sed -n 's/^grid-problem: //p')
	[ -z "$defects" ] || fail "$defects"
	sync "$file.part" && mv "$file.part" "$file" && sync "$aside"
)
is_short_of_room() { [ "$(call room live "$1")" = short ]; }
make_room() {
	is_short_of_room "$1" || return 0
	if ! cause=$(keep "$1" 2>&1); then
		rm -f "$(kept "$1")" "$(kept "$1").part"
		cause=$(printf %s "$cause" | tail -n 3 | tr '\n' ' ')
		fail "there is no room for a second copy of ${1%%,*}, and its tables cannot be saved in $aside: $cause" \
			"free some space, or drop the tables that you can do without"
	fi
	call discard live "$1"
}
put_back() {
	file=$(kept "$1")
	rm -f "$file.part"
	[ -f "$file" ] || return 0
	outcome=$(tail -c +4 "$file" | call load old "$1" with-input) || {
		note "warning: the old tables of ${1%%,*} exist only in $file, which the next push loads"
		return 1
	}
	if [ "$outcome" = incomplete ]; then
		mv "$file" "$file.undone" && note "the definitions of those objects are in $file.undone"
	else
		rm "$file"
	fi && sync "$aside"
}
report_kept() {
	file=$(kept "$1")
	if grep -q 'CREATE' "$file" 2>/dev/null; then
		note "the replaced copy of ${1%%,*} is kept in $file"
	else
		rm -f "$file"
	fi
}
list_kept() {
	for file in "$root/set-aside/$service"/*/"${1%%,*}.sql"; do
		[ ! -f "$file" ] || printf 'replaced %d %s\n' "$(wc -c <"$file")" "$file"
	done
}

# The backup job stands back until the databases are whole again. A full disk must not stop a restore.
transfer=$root/.transfer.$service
case $action in
load)
	if [ "$loads_in_place" ] && [ "$is_forced" ]; then make_room "$items" </dev/null || exit; fi
	provide_locales && call load new "$items" with-input
	;;
preflight | beside) provide_locales && call "$action" new "$items" with-input ;;
rehearse) call rehearse new "$items" with-input ;;
shut)
	touch "$transfer" 2>/dev/null
	# The engine tests the result.
	[ -z "$shuts_by_list" ] || run_step load "$commands/empty"
	call shut "$copy" "$items"
	;;
replaced)
	for item in $items; do list_kept "$item"; done
	call replaced live "$items"
	;;
undo | finish)
	[ "$action" = finish ] || for item in $items; do put_back "$item" || exit; done
	call "$action" live "$items" && rm -f "$transfer" || exit
	for item in $items; do report_kept "$item"; done
	rmdir "$aside" "${aside%/*}" 2>/dev/null
	[ "$copy" = old ] || load_accounts || echo unfinished
	;;
retire) rm -f "$transfer" && call retire "$copy" "$items" ;;
*) call "$action" "$copy" "$items" ;;
esac
