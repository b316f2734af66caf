# Reads the machine's state, and completes or rolls back an interrupted send.

# Sets $held_token and $current. $invalid_current describes a "current" that grid did not make.
read_state() {
	held_token=- current=- current_target="" invalid_current=""
	[ ! -f "$root/token" ] || read -r held_token <"$root/token"
	if [ -L "$root/current" ]; then
		# The link usually points to the expected release, which can be checked without a process. A resend does not
		# rewrite the link, so it must read the real target.
		if [ "$request_base" != "$request_digest" ] && [ "$root/current" -ef "$releases/$request_base" ]; then
			current_target=releases/$request_base
		else
			current_target=$(readlink "$root/current")
		fi
		current=${current_target#releases/}
		case $current in *[!0-9a-f]* | "") invalid_current="$root/current points to $current, which is not a release" current=- ;; esac
		[ -d "$releases/$current" ] && ! [ -f "$releases/$current/.pruned" ] || current=-
	elif [ -e "$root/current" ]; then
		invalid_current="$root/current is not a symbolic link"
	fi
}
require_valid_state() {
	read_state
	[ -z "$invalid_current" ] || die switch - "$invalid_current" bad-current
}

recover() {
	recovering=1
	confirm_stops
	[ ! -d "$root/overlap" ] || overlaps=1
	if [ -f "$root/undo" ]; then
		resume_rollback
	elif [ "$current" = - ]; then
		:
	elif [ -f "$releases/$current/.applied" ] || [ -f "$releases/$current/.broken" ]; then
		resume_clean_up
	else
		resume_activation
	fi
	end_overlaps
	accept_remaining_output
	# The send that follows may recreate one of these releases.
	empty_trash
	clear_failure
	recovering="" applies_all="" load_attempts="" apply_attempts="" loaded_providers="" drifted_services="" removed_services="" kept_lists=""
	new=- old=- swaps="" bridged_services=""
}
# Selects the current release as $new, and the one that it replaced as $old.
select_current_and_previous() {
	read_line "$releases/$current/.previous"
	[ "$first_line" ] && [ -d "$releases/$first_line" ] && [ ! -f "$releases/$first_line/.pruned" ] || first_line=-
	select_old "$first_line" && [ -f "$releases/$old/.applied" ] || applies_all=1
	select_new "$current"
}
# The send was interrupted just before its switch, or after its last step.
resume_clean_up() {
	read_swaps "$current"
	complete_swaps
	end_swaps
	read_line "$releases/$current/.previous"
	[ -f "$releases/$current/.applied" ] && [ -f "$releases/${first_line:--}/.applied" ] && [ "$first_line" != "$current" ] || return 0
	! select_current_and_previous || clean_up
}
resume_activation() {
	local path svc relative
	say settling
	note "resuming an interrupted send"
	read_swaps "$current"
	for path in $swaps; do
		split_path "$path"
		case $relative in grants.*) ;; *) drifted_services="$drifted_services $svc" ;; esac
	done
	if { select_current_and_previous || fail verify - "its release is damaged"; } && activate; then
		clean_up
	else
		note "the interrupted send failed: $failure_step $failure_service $failure_text"
		load_attempts="*" apply_attempts="*"
		roll_back || give_up_rollback
	fi
	append_log "$new" settled
}
resume_rollback() {
	say settling
	note "resuming an interrupted rollback"
	{
		IFS=" " read -r new old
		IFS=" " read -r failure_step failure_service failure_text
		read -r loaded_providers
		read -r load_attempts
		read -r apply_attempts
	} <"$root/undo"
	# Up to 9ff5d30 only the first list was marked as unknown.
	case $load_attempts in "*"*) load_attempts="*" apply_attempts="*" ;; esac
	select_new "$new"
	select_old "$old"
	read_swaps "$new"
	roll_back || give_up_rollback
	append_log "$new" "rolled back again"
}
# A new release must be able to replace one that stays damaged, so $old is marked broken. While files of the failed
# version remain, so does "undo".
give_up_rollback() {
	if [ -z "$files_restored" ]; then
		failure_text="the rollback of an earlier send is incomplete: $failure_text"
		report_failure
		finish uncertain
	fi
	note "the rollback failed again: $failure_step $failure_service $failure_text"
	mark_down
	mark_broken
	finish_rollback
}
