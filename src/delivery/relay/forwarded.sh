# shellcheck shell=sh
# Tells whether a connection that the SSH server opens is as good as this shell's. A forced command or a PAM module may
# have put the shell in another network namespace, and a gateway may have started it on another machine.
shares_network_with_server() {
	process=$$
	while [ "$process" -gt 1 ] && read -r stat <"/proc/$process/stat"; do
		case $stat in
		*" (sshd) "* | *" (sshd-session) "*)
			# Unlike ns/net, this file of the namespace is readable for any user.
			# shellcheck disable=SC3013
			[ "/proc/$process/net/dev" -ef /proc/self/net/dev ]
			return
			;;
		esac
		stat=${stat##*) ? }
		process=${stat%% *}
	done
	return 1
}
# Behind a gateway that runs `ssh`, the shell descends from a second server, whose key the controller has not seen.
has_host_key() {
	for file in /etc/ssh/*.pub; do
		read -r _ key _ <"$file" && [ "$key" = "${host_key-}" ] && return
	done
	return 1
}
if { shares_network_with_server && has_host_key; } 2>/dev/null; then
	echo grid-network same
else
	echo grid-network other
fi
