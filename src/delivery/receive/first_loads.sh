# Keeps a store from replacing the accounts of another one, on a server that no fence protects.
#
# While the file setup/.NAME.first-load exists, the provider's list ends with the line "#first-load". The load then
# fails before any change if an open account has its mark, and not the listed password. Otherwise it prints
# "grid-unclaimed". The file also tells a later run that resumes the send, and keeps a rollback from closing accounts.

is_first_load() { [ -f "$root/setup/.$svc.first-load" ]; }
end_first_load() { ! is_first_load || rm -f "$root/setup/.$svc.first-load"; }
mark_first_load() {
	[ -z "$request_early_build" ] || return 0
	if has "$request_first_loads" "$svc"; then
		make_private "$root/setup" && true >"$root/setup/.$svc.first-load"
	else
		end_first_load
	fi 2>&6 || read_error || write_failed "the record of a first load"
}
# Sets $load_input to the file that the load of $list reads.
select_load_input() {
	load_input=$list
	is_first_load || return 0
	load_input=$scratch/first-list
	{ cat "$list" && say "#first-load"; } >"$load_input" || fail load "$svc" "failed to write $load_input" root-io
}
