# Finds the servers that listened to the network before this mesh came. They may have clients that grid does not know.
#
# $request_default_ports has a line for each port:
#
#   PORT           a listener keeps the port open
#   PORT:SERVICE   a listener stops the delivery of that service
#   PORT:          an earlier release has closed the port, so only a listener that was noted then counts

# An address is in hexadecimal, with the bytes of each word reversed.
listens_to_network() {
	cat /proc/net/tcp /proc/net/tcp6 2>/dev/null |
		grep -E "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$1") [0-9A-F:]+ 0A " |
		grep -Evq '^ *[0-9]+: (......7F|0+FFFF0000......7F|0+1000000):'
}
# Sets $file_lines to the lines of the files $@ that exist.
read_files() {
	local path line
	file_lines=""
	for path; do
		[ -f "$path" ] || continue
		while read -r line; do file_lines=$file_lines$line$nl; done <"$path"
	done
}
# Precedes every `setup`. A port stays noted as free, because a retry finds the server that an earlier send installed.
note_listeners() {
	local record="$root/setup/.listeners" entry port earlier notes="" file_lines
	[ -z "$request_early_build" ] && { [ "$request_default_ports" ] || [ -f "$record" ]; } || return 0
	read_files "$record"
	earlier=$file_lines
	list_directory /etc/grid-firewall
	for entry in $entries; do case $entry in *.rules) set -- "$@" "$entry" ;; esac done
	read_files "$@"
	for entry in $request_default_ports; do
		port=${entry%%:*}
		if has_line "$earlier" "free $port"; then
			notes="${notes}free $port$nl"
		elif has_line "$file_lines" "close $port"; then
			continue
		elif [ "$entry" = "$port:" ] && ! has_line "$earlier" "found $port"; then
			continue
		elif ! listens_to_network "$port"; then
			notes="${notes}free $port$nl"
		elif [ "${entry%:}" = "$port" ]; then
			notes="${notes}found $port$nl"
			report "listener $port"
		else
			fail setup "${entry#*:}" "port $port was open before this mesh came, so its server may have other clients" \
				earlier-listener || return
		fi
	done
	[ "${notes%"$nl"}" = "${earlier%"$nl"}" ] ||
		{ make_private "$root/setup" && write_durably "$record" "${notes%"$nl"}"; } 2>&6 || read_error ||
		write_failed "the record of listeners"
}
