# Receives an archive into the staging directory, and completes it with files of the current release.

transfer=""

# Unpacks the archive $1, "delta" or "all". Fails without a recorded failure if the full archive may still help.
receive_archive() {
	local size="$request_full_size"
	[ "$1" = all ] || size=$request_delta_size
	[ -z "$transfer" ] || error=$({ rm -rf "$staging" && mkdir -m 700 "$staging"; } 2>&1) || fail unpack - "$error" root-io || return
	transfer=$1
	announce unpack - 0
	say "want $1"
	error=$(head -c "$size" | {
		tar -xpomf - -C "$root" 2>&1 || {
			# Drain the rest, so that it is not read as the start of the next archive.
			[ "$1" = all ] || cat >/dev/null
			false
		}
	}) || {
		# In a delta, a link target is missing, or the disk is full, which the full transfer then reports.
		[ "$1" = delta ] || fail unpack - "${error:-tar failed}" root-io
		return 1
	}
	#@ unpacked
	case $request_batches in *"${tab}link$tab"*) ;; *) return 0 ;; esac
	announce unpack - 60
	[ "$current" = - ] || (cd "$releases/$current" && each_batch link_batch) || [ "$1" = all ]
}
# Sets $batch_source to the origin of the batch's files in this transfer.
select_batch_source() {
	batch_source=$batch_in_full
	[ "$transfer" = all ] || batch_source=$batch_in_delta
}
link_batch() {
	local path
	select_batch_source
	[ "$batch_source" = link ] || return 0
	cp -lP --parents -- "$@" "$staging" && return
	# Only the machine has these files, so a cp without --parents cannot be the end.
	[ "$transfer" = all ] || return 1
	for path; do mkdir -p "$staging/${path%/*}" && ln "$path" "$staging/$path" || :; done
}

# Sets the owners of the received files. A reused file is never changed, since a user may have substituted it.
set_owners() {
	error=$(cd "$staging" && each_batch own_batch 2>&1) || fail verify - "failed to change the owner to $error" chown
}
own_batch() {
	local output
	select_batch_source
	[ "$batch_owner" != - ] && [ "$batch_source" = send ] || return 0
	if has "$kept_services" "$batch_service"; then cd "$staging/swap" || return; else cd "$staging" || return; fi
	output=$(chown -h -- "$batch_owner" "$@" 2>&1) || { say "$batch_owner: $output" && return 1; }
	# chown clears the setuid and setgid bits.
	[ $((0x$batch_mode & 07000)) = 0 ] || chmod "$(printf %o $((0x$batch_mode & 07777)))" "$@"
}
