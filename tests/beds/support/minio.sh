# shellcheck shell=bash
# A MinIO server with an empty bucket named `grid`, in $B/minio. Source it after bed.sh.

export AWS_ACCESS_KEY_ID=grid-test AWS_SECRET_ACCESS_KEY=grid-test-secret AWS_REGION=us-east-1
unset AWS_SESSION_TOKEN AWS_ENDPOINT_URL_S3
MINIO_HOST=127.0.0.1 MINIO_PORT=$((PORT_BASE + 1))
MINIO_PROXY_PORT=$((PORT_BASE + 2))

s3() { # PATH CURL_OPTION...
  curl -fs -m 60 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$MINIO_HOST:$MINIO_PORT/${1//@/%40}" "${@:2}"
}

# MinIO's client, which knows the server as `bed`. It needs conda:minio-client.
mc() {
  MC_HOST_bed=http://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@$MINIO_HOST:$MINIO_PORT \
    "$TOOLS/minio-client/bin/mc" --quiet --config-dir "$B/mc" "$@" >/dev/null
}

# During a graceful shutdown, MinIO would still write to the directory that the bed deletes.
minio_close() { [ -z "${minio_pid:-}" ] || kill -KILL "$minio_pid"; }

# Starts MinIO, and points grid at it.
minio_start_directly() {
  MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY \
    MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CALLHOME_ENABLE=off \
    "$TOOLS/minio/bin/minio" server --quiet --address "$MINIO_HOST:$MINIO_PORT" --certs-dir "$B/certs" "$B/minio" >"$B/minio.log" 2>&1 &
  minio_pid=$!
  disown
  export AWS_ENDPOINT_URL=http://$MINIO_HOST:$MINIO_PORT
  within 90 s3 grid -X PUT
}

# Starts MinIO behind s3_proxy.py, which logs to $B/requests, and points grid at the proxy.
minio_start() { # PROXY_OPTION...
  minio_start_directly
  python3 "$BEDS/support/s3_proxy.py" "$MINIO_PROXY_PORT" "$MINIO_PORT" "$@" >>"$B/requests" 2>"$B/proxy.log" &
  export AWS_ENDPOINT_URL=http://127.0.0.1:$MINIO_PROXY_PORT
  within 30 curl -fs --noproxy '*' "$AWS_ENDPOINT_URL/minio/health/live"
}
