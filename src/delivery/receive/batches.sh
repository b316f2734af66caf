# The files of the requested release, in the batches that protocol/layout.rs describes.

# $skipped has the unchanged services whose directories are not verified.
batches=$request_batches skipped=""

# Calls function $1 with the paths of each batch, after setting the batch_* fields.
each_batch() {
	local batch_action="$1" batch
	for batch in $batches; do
		IFS=$tab
		set -- $batch
		IFS=$nl batch_mode=$1 batch_owner=$2 batch_service=$3 batch_in_delta=$4 batch_in_full=$5
		shift 5
		"$batch_action" "$@" || return 1
	done
}
# Prints $3 bytes of file $1, from offset $2. An older dd lacks these flags.
print_range() {
	dd if="$1" bs=65536 skip="$2" count="$3" iflag=skip_bytes,count_bytes || tail -c "+$(($2 + 1))" "$1" | head -c "$3"
}
# Prints the batches of the indexed service $2, with the paths from plan $1.
print_indexed_batches() {
	{ print_range "$1" "$3" "$4" && printf %s "$request_unindexed" "$request_unindexed"; } | select_lines -u | cut -f5 |
		tr "\n" "\t" >"$scratch/paths"
	[ "$(sha256sum <"$scratch/paths")" = "$5  -" ] || return 1
	shift 5
	while [ $# != 0 ]; do
		printf "\n%s\t%s\t%s\t%s\t%s\t" "$2" "$3" "$4" "$5" "$6" && dd bs="$1" count=1 || return 1
		shift 6
	done <"$scratch/paths"
}
# Completes $batches from the plan in directory $1, except for the services $2. Fails if the plan is damaged.
load_batches() {
	local plan="$1/plan" line more
	batches=$request_batches skipped=${2-}
	for line in $request_indexed; do
		IFS=$tab
		set -- $line
		IFS=$nl
		! has "$skipped" "$1" || continue
		is_file "$plan" && more=$(print_indexed_batches "$plan" "$@") || return 1
		batches=$batches$more
	done
}
# Makes later verifications of the new release include $svc.
stop_skipping() { ! has "$skipped" "$svc" || load_batches "$releases/$new"; }
# Whether the machine still has the directory of $svc, if its files are not verified.
has_skipped_directory() { ! has "$skipped" "$svc" || has "$kept_services" "$svc"; }
