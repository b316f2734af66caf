# Records the files of a deployment, from which shell_library/written_files.sh tells those of the application.

# Records the files of the selected directory as deployed. Without room for the names, only the time is known.
record_files() {
	umask 077
	(print_listing /dev/null) >"$record.files" || rm -f "$record.files"
	umask 022
}
has_new_files() { ! is_untouched && case $nl$(print_listing /dev/null) in *"$nl+"*) ;; *) return 1 ;; esac }

# Like print_later_files, but a delivered file counts only if it differs from the sums file $2.
print_written() {
	local written delivered path
	written=$(print_later_files "$1")
	[ -f "$2" ] || { say "$written"; return; }
	delivered=$({ for path in $1; do say "services/$svc/${path#?}"; done | LC_ALL=C sort -u && cut -b69- "$2"; } |
		select_lines -d)
	# The checksums do not apply to the files that the build changed.
	# shellcheck disable=SC2013 # IFS is a newline
	[ ! -s "$record.rewritten" ] ||
		delivered=$(print_difference "$delivered" "$(for path in $(cat "$record.rewritten"); do say "services/$svc/$path"; done)")
	for path in $(print_modified "${directory%/services/*}" "$2" "$delivered"); do say "${path#services/"$svc"/}"; done
	[ -z "$written" ] || print_difference "$written" "$(for path in $delivered; do say "${path#services/"$svc"/}"; done)"
}

# --- the end of a deployment
# The files of a first `apply` belong to the deployment until requests can reach the service.

# Lines with the names of the services that have yet to reach that point, of those that start after it, and of those
# whose workers may.
deploying_services="" exposed_services="" exposed_held_services=""

begin_deployment() {
	has "$fresh_services" "$svc" && ! has_line "$exposed_services" "$svc" && locate_directory "$releases/$new" || return 0
	# The running version may have written through "current".
	! has_new_files || return 0
	deploying_services=$deploying_services$svc$nl
	! is_reached_at_start || expose_service
}
# Only a managed balancer keeps requests from the processes of `run`, and it learns of a new service later.
is_reached_at_start() {
	[ -f "$releases/$new/commands/$svc/stop" ] && ! has_line "$drained_services" "$svc" || return 1
	! has "$changes" new || ! has_balancers "$new"
}
expose_service() {
	exposed_services=$exposed_services$svc$nl
	end_deployment
}
expose_held_service() {
	has_line "$deploying_services" "$svc" || return 0
	exposed_held_services=$exposed_held_services$svc$nl
	end_deployment
}
# A temporary instance serves from the new directory before the commit.
expose_overlap() {
	mark_used
	has "$fresh_services" "$svc" || return 0
	deploying_services=$deploying_services$svc$nl
	expose_service
}
end_deployment() {
	local name others="" path uploads
	has_line "$deploying_services" "$svc" && locate_directory "$releases/$new" || return 0
	for name in $deploying_services; do [ "$name" = "$svc" ] || others=$others$name$nl; done
	deploying_services=$others
	uploads=$(is_untouched || for path in $(print_listing /dev/null); do
		case $path in +*) ! is_from_visitor "${path#+}" || say "=${path#+}" ;; esac
	done)
	true >"$record.time" && record_files && { [ -z "$uploads" ] || unrecord_files "$uploads"; } || :
}
# Takes the lines $1 out of the record. The directory must no longer pass for untouched.
unrecord_files() {
	local kept
	kept=$(print_difference "$(cat "$record.files")" "$1") && say "$kept" >"$record.files" && touch -c "$directory"
}
end_first_apply() {
	end_deployment
	! has_line "$exposed_services" "$svc" || ! locate_directory "$releases/$new" || true >"$record.started"
	! has_line "$exposed_held_services" "$svc" || ! locate_directory "$releases/$new" || say held >"$record.started"
}
# Whether the live version has its own copy of such output.
is_recreated() { is_from_start "$1" && is_file "$releases/$current/services/$svc/$1"; }
# Prints the files $1, except for those that were recreated with the same content.
print_without_recreated() {
	local path early side copies="" live="$releases/$current/services/$svc"
	[ "$1" ] || return 0
	early=$(for path in $1; do ! is_recreated "$path" || say "./$path"; done)
	if [ "$early" ] && ! is_live "$directory"; then
		copies=$(for side in "$directory" "$live"; do cd "$side" && in_chunks print_sums "$early"; done |
			select_lines -d | cut -b69-)
	fi
	print_difference "$1" "$copies"
}
