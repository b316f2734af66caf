# Absolute paths that another mesh installs too. Its claims are the install lines of its current plan, except for the
# paths in its file "ceded", which a take-over has moved.

root_registry=${HOME:-/nonexistent}/.local/state/grid/roots has_claims="" claims=""

# Sets $claims to a line "ROOT INSTALL_LINE" for the roots of other stores: the neighbours, and those that registered.
read_claims() {
	local other line token="${request_token:-$held_token}" roots="" plan_services plan_installs plan_directories
	[ -z "$has_claims" ] || return 0
	has_claims=1
	[ ! -f "$root_registry" ] || roots=$(cat "$root_registry")
	list_directory /var/lib/grid
	roots=$roots$nl$entries
	list_directory "${root%/*}"
	for other in $roots $entries; do
		[ -O "$other/token" ] && [ -O "$other" ] && [ ! "$other" -ef "$root" ] || continue
		case $nl$claims in *"$nl$other$tab"*) continue ;; esac
		read_line "$other/token"
		[ "${first_line%%-*}" != "${token%%-*}" ] && read_plan "$other/current" || continue
		for line in $plan_installs; do claims=$claims$other$tab$line$nl; done
	done
}
has_ceded() { [ -f "$1/ceded" ] && has_line "$(cat "$1/ceded")" "$file_path"; }
# Sets $claimant and $claim to the root and the install line that claim $file_path. With $1, a ceded claim counts too.
find_claim() {
	local line
	read_claims
	installs_path "$claims" "$file_path" || return 1
	for line in $claims; do
		claimant=${line%%"$tab"*} claim=${line#*"$tab"}
		! installs_path "$claim" "$file_path" || { [ -z "${1-}" ] && has_ceded "$claimant"; } || return 0
	done
	return 1
}
# Whether the install lines $1 have $file_path with the mode, owner and content of $claim.
agrees_with_claim() {
	local entry="${claim%"$tab"*"$tab$file_path$tab"*}$tab" line
	for line in $1; do case $line in "$entry"*"$tab$file_path$tab"*) return 0 ;; esac done
	return 1
}
print_claimant() { say "the mesh $(head -c 200 "$claimant/current/manifest.json" | cut -d '"' -f 6) in $claimant"; }

check_claims() {
	local line
	for line in $new_installs; do
		parse_install "$line"
		find_claim && ! agrees_with_claim "$line" || continue
		if [ "$request_take_over" = 1 ]; then
			note "took over $file_path from $(print_claimant)"
		elif installs_path "$old_installs" "$file_path" && ! agrees_with_claim "$old_installs" && ! has_ceded "$root"; then
			note "$(print_claimant) also delivers $file_path, so each push replaces the other's file"
		else
			fail install "$file_service" "$file_path belongs to $(print_claimant); deliver another path, or move the claim with --take-over"
			return
		fi
	done
}
# Runs last, so that a rollback restores the other mesh's file. From now on, the original is the one that it saved.
settle_claims() {
	local line
	[ ! -f "$root/ceded" ] || rm -f "$root/ceded"
	[ "$new_installs" ] || return 0
	[ "${root%/*}" = /var/lib/grid ] || { [ -f "$root_registry" ] && has_line "$(cat "$root_registry")" "$root"; } ||
		{ mkdir -p "${root_registry%/*}" && say "$root" >>"$root_registry"; }
	for line in $new_installs; do
		parse_install "$line"
		find_claim || continue
		[ "$request_take_over" != 1 ] || agrees_with_claim "$line" || say "$file_path" >>"$claimant/ceded"
		! installs_path "$old_installs" "$file_path" || continue
		rm -f -- "$root/saved$file_path"
		back_up "$file_path" "$claimant/saved" || return 1
	done
}
# Leaves $file_path as the other mesh delivers it, instead of uninstalling it.
return_to_claimant() {
	local releases="$claimant" drifted_services="" install_drift permissions ceded
	if has_ceded "$claimant"; then
		ceded=$(cat "$claimant/ceded" && say "$file_path")
		say "$ceded" | select_lines -u >"$claimant/ceded"
	fi
	install_files current "$claim" "$claim$nl$old_installs"
}
