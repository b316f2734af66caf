# shellcheck shell=sh
# Stands in for socat on HAProxy's admin socket. Every backend has the healthy servers a, b and c, and none needs a drain.
read -r request
case $request in
"show servers state "*)
	backend=${request##* }
	echo "$backend" >>/run/backends
	echo 1
	for server in a b c; do echo "1 $backend 1 $server 127.0.0.1 2 0 1 1 0 0 0 0 4 0 0 0 - 8080"; done
	;;
"show stat "*)
	while read -r backend; do
		for server in a b c; do echo "$backend,$server,0,,0,,,,,,,,,,,,,UP,,,,,,,,,,,,,,,,,,,L4OK,0,0"; done
	done </run/backends
	;;
esac
