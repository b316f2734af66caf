# shellcheck shell=sh disable=SC2016,SC2154
# The check of `web.pages`, at $port of this machine.
exchange() {
	timeout 10 bash --norc -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" && cat >&3 && sed -n "$2" <&3' connect "$port" "$only_head"
}
check_pages() { # UNITS PATH...
	logging_units=$1
	shift
	for page; do
		visit_page "$page" && continue
		for unit in $logging_units; do show_journal "$unit"; done
		reject unready "$problem"
	done
}
