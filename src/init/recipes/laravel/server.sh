#!/bin/bash
# Runs php-fpm and nginx, and exits if either does. Each instance has a /tmp of its own. You may edit this file.
set -u
fpm_configuration=$1 nginx_configuration=$2
# With the real path, an instance keeps the files of its version during a deploy.
cd -P . || exit
# For php-fpm, a relative path would start at public/.
export VIEW_COMPILED_PATH=$PWD/bootstrap/cache/views

# SIGQUIT lets both finish their requests.
# shellcheck disable=SC2329 # the trap calls it
stop() {
	trap '' TERM INT
	for process in ${nginx-} ${fpm-}; do
		kill -QUIT "$process" 2>/dev/null
		wait "$process" 2>/dev/null
	done
}
trap stop EXIT
trap 'exit 0' TERM INT

version=$(php -r 'echo PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;') || exit
"/usr/sbin/php-fpm$version" --nodaemonize --force-stderr --fpm-config "$PWD/$fpm_configuration" &
fpm=$!
until [ -S /tmp/php-fpm.sock ]; do
	kill -0 "$fpm" 2>/dev/null || exit 1
	sleep 0.05
done

sed "s/@PORT@/${PORT:?}/" "$nginx_configuration" >/tmp/nginx.conf || exit
/usr/sbin/nginx -e stderr -p "$PWD" -c /tmp/nginx.conf &
nginx=$!

while kill -0 "$fpm" && kill -0 "$nginx"; do wait -n; done 2>/dev/null
echo "php-fpm or nginx has exited" >&2
exit 1
