# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Restores a path that lies inside the persistent directory $parent, as after `persist` was widened.
#
# Only that path is replaced. Its entry leads into the parent, or the parent leads to its entry. A missing parent is
# created only by the switch, since it would make an empty machine pass for the live copy.

parent_record() { printf %s "$incoming/%parents/$entry"; }
parent_entry() { printf %s "$parent" | sed 's,%,%25,g; s,/,%2F,g'; }
locate_parent() {
	local path="$parent" entry
	entry=$(parent_entry) && locate
}
leads_to_entry() {
	local target
	target=$(readlink -f "$1") && [ "$target" = "$(readlink -f "$data/$entry")" ]
}
# Makes the relative path $2 below directory $1 a place that can be replaced.
create_place() (
	enter "$1" "$2" create || fail "cannot restore $path: $parent has a file or link in the way"
	[ "$kind" = file ] || exists "./$name" || { mkdir "./$name" && chown -h "$(stat -c %u:%g .)" "./$name"; }
)

# Runs before the load, so that the new copy goes to the parent's volume.
link_entry_into_parent() {
	[ "${parent-}" ] || return 0
	local real inner="${path#"$parent"/}"
	mkdir -p "$incoming/%parents" && printf %s "$parent" >"$(parent_record)" || return
	locate_parent && ! leads_to_entry "$real/$inner" || return 0
	create_place "$real" "$inner" && set_aside "$data" "$entry" || return
	[ ! "$real" -ef "$data/$(parent_entry)" ] || ln -sT -- "$(parent_entry)/$inner" "$data/$entry"
}

# Runs after the switch has put the new copy at the entry.
link_parent_to_entry() {
	local parent real inner
	[ -f "$(parent_record)" ] || return 0
	parent=$(cat "$(parent_record)") && inner=${path#"$parent"/} || return
	locate_parent || { real=$data/$(parent_entry) && mkdir "$real" && give_to_owner "$real"; } || return
	! leads_to_entry "$real/$inner" || return 0
	set_aside "$real" "$inner" && (enter "$real" "$inner" create && ln -sT "$data/$entry" "./$name")
}
