# Receives an archive into the staging directory, and completes it with files of the current release.
#
# A delta archive omits the files of the current release: they stay in a directory that their service keeps, or become
# hard links. A service with `build` gets copies. Above 200 files the links need `cp -l --parents`, and a machine
# without it receives all files. So does a machine whose current release is not the expected one, or is damaged.
#
# A patch lists ranges of the old file and of the bytes sent. The controller finds them by comparing content-defined
# chunks (FastCDC). The store keeps each large file's chunk list with the release, outside the manifest.
#
# Machines that receive the same public files at the same time share compressed frames. The controller keeps the latest
# 48 frames of 1 MiB, so a later wave compresses them again.
# In a release with more than 200 files, a service with more than 64 takes its paths from the plan. A probe lists every
# path in its request.
# A compressed archive of up to 256 KiB follows the script without waiting for `want`.

transfer="" corrupt_stream="the archive is truncated or corrupt"
# The loader (script.rs) has selected the decompressor. Only with one can an archive arrive before it is requested.
codec=${grid_codec-}
early_archive=${codec:+$request_early}

# Prints the packets of a compressed archive (protocol/encoder.rs). With $1 "delta", it reads all of them even if the
# output is closed, so that they are not taken for the start of the next archive. Fails if the input ends before the
# last packet: a packet can end with a file, and then neither the decompressor nor tar notices.
read_packets() {
	local size word
	while IFS=" " read -r size word; do
		dd bs="$size" count=1 iflag=fullblock || [ "$1" = delta ] || return 0
		[ "$word" = more ] || return 0
	done
	return 1
}
# Unpacks the archive $1 from standard input, and prints any errors.
unpack() {
	local size
	if [ "$codec" ]; then
		{
			{ read_packets "$1" || say "$corrupt_stream" >&3; } | { "$codec" -dc || say "$corrupt_stream" >&3; } |
				tar -xpomf - -C "$root" 2>&1
		} 3>&1
	else
		read -r size && head -c "$size" | {
			tar -xpomf - -C "$root" 2>&1 || {
				[ "$1" = all ] || cat >/dev/null
				false
			}
		}
	fi
}
# Reads an archive that arrived early and is not needed, so that the controller's next input can be read.
discard_early_archive() {
	[ "$early_archive" ] || return 0
	say "want $early_archive"
	read_packets delta >/dev/null
	early_archive=""
}
# Unpacks the archive $1, "delta" or "all". Fails without a recorded failure if the full archive may still help.
receive_archive() {
	local unverified=""
	[ -z "$transfer" ] || error=$({ rm -rf "$staging" && mkdir -m 700 "$staging"; } 2>&1) || fail unpack - "$error" root-io || return
	transfer=$1
	announce unpack - 0
	[ "$early_archive" = "$1" ] || discard_early_archive
	early_archive=""
	say "want $1"
	error=$(unpack "$1") && ! has_line "$error" "$corrupt_stream" || {
		# If tar failed first, so did the decompressor.
		error=${error#"$corrupt_stream$nl"}
		# In a delta, a link target is missing, or the disk is full, which the full transfer then reports.
		[ "$1" = delta ] || fail unpack - "${error:-tar failed}" root-io
		return 1
	}
	#@ unpacked
	if [ "$1" = delta ]; then
		apply_patches || return 1
		[ "$applies_all" ] || unverified=$request_skipped
	fi
	load_batches "$staging" "$unverified" || {
		[ "$1" = delta ] || fail unpack - "failed to list the files of the release from its plan" root-io
		return 1
	}
	case $batches in *"${tab}link$tab"*) ;; *) return 0 ;; esac
	announce unpack - 60
	[ "$current" = - ] || (cd "$releases/$current" && each_batch link_batch) || [ "$1" = all ]
}
# Completes the files of which the delta has only the new parts (protocol/patch.rs). The results are verified later.
apply_patches() {
	local line path mode source
	for line in $request_patches; do
		IFS=$tab
		set -- $line
		IFS=$nl path=$1 mode=$2
		shift 2
		is_file "$releases/$current/$path" || return 1
		heartbeat unpack
		while [ $# != 0 ]; do
			source=$staging
			[ "$1" = sent ] || source=$releases/$current
			print_range "$source/$path" "$2" "$3" || return 1
			shift 3
		done >"$scratch/patched" && chmod "$mode" "$scratch/patched" && mv -fT "$scratch/patched" "$staging/$path" || return 1
	done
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
