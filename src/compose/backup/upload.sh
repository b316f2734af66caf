# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Encrypts a stream, and uploads it in parts. The object appears only with the last request.
#
# A key that can write can also overwrite an object whose name it knows. So the name ends in a random part, which
# reaches curl on its standard input, and is neither logged nor kept.

# S3 takes 10,000 parts, and some servers require all but the last to have one size.
part_mebibytes=10 max_parts=10000
retries=5 request_seconds=900

print_element() { sed -n "s,.*<$1>\([^<]*\)<.*,\1,p" "$2" | head -n 1; }
print_response_header() { sed -n "s/\r//; s/^$1: *//Ip" "$2"; }
# Sends the query $2 to $object with the further options, and writes the answer to the file $1.
# A completion can fail after its status line.
request() {
	answer=$1 query=$2
	shift 2
	status=$(printf 'url = "%s?%s"\n' "$object" "$query" | curl --disable --config "$own/key" --config - \
		--silent --show-error --globoff --aws-sigv4 "aws:amz:$region:s3" \
		--header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --header 'Content-Type: application/octet-stream' \
		--connect-timeout 20 --max-time "$request_seconds" --retry "$retries" --retry-all-errors \
		--output "$answer" --dump-header "$answer.headers" --write-out '%{http_code}' "$@" 2>"$answer.errors") ||
		fail "failed to reach the bucket: $(tail -n 1 "$answer.errors")"
	case $status in 2??) grep -qs '<Error>' "$answer" || return 0 ;; esac
	fail "the bucket answered with status $status $(print_element Code "$answer"): $(print_element Message "$answer")"
}
# A server names the region of a bucket even to a stranger.
find_region() {
	curl --disable --silent --globoff --head --max-time 20 --output "$work/region" \
		"${endpoint:-https://s3.amazonaws.com}/${directory%%/*}"
	region=$(print_response_header x-amz-bucket-region "$work/region" | tr -cd 'A-Za-z0-9_-')
} 2>/dev/null

start_upload() {
	[ "$region" ] || find_region
	region=${region:-us-east-1}
	name=$(date -u -d "@$began" +%Y-%m-%dT%H%M%SZ)-$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n').age
	object=${endpoint:-https://s3.$region.amazonaws.com}/$directory/$service/$node/$name
	# Debian 12's curl signs a parameter correctly only with its equals sign, and in sorted order.
	request "$work/start" uploads= --data ''
	upload=uploadId=$(print_element UploadId "$work/start" | sed 's,+,%2B,g; s,/,%2F,g; s,=,%3D,g')
}
upload_part() {
	[ "$2" -le $max_parts ] || fail "an archive in a bucket can have at most $((max_parts * part_mebibytes / 1024)) GiB"
	request "$1.answer" "partNumber=$2&$upload" --upload-file "$1"
	tag=$(print_response_header etag "$1.answer.headers")
	say "$2 <Part><PartNumber>$2</PartNumber><ETag>$tag</ETag></Part>" >>"$work/parts"
}
complete_upload() {
	printf '<CompleteMultipartUpload>%s</CompleteMultipartUpload>' \
		"$(sort -n "$work/parts" | cut -d' ' -f2-)" >"$work/completion" || exit
	request "$work/end" "$upload" --data-binary "@$work/completion"
}
abort_upload() (retries=0 request_seconds=5 && request "$work/abort" "$upload" --request DELETE) 2>/dev/null

# Uploads the output of function $1 as an object of $service, if the test $2 passes afterwards.
# A pipeline hides the status of its first commands, so each records its success.
upload_output() (
	start_upload
	trap abort_upload EXIT
	trap 'exit 143' HUP INT TERM
	{ "$1" && true >"$work/written"; } | { age -R "$own/recipients" && true >"$work/encrypted"; } |
		in_parts $part_mebibytes upload_part 2 || exit
	[ -f "$work/written" ] && [ -f "$work/encrypted" ] && "$2" && complete_upload || exit
	trap - EXIT
)
