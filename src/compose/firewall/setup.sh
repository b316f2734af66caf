# shellcheck shell=sh
# Installs the firewall's programs. Their packages neither enable nor start nftables.service.
PATH=$PATH:/usr/sbin:/sbin
require_root "close ports with \`firewall\`"
[ -d /run/systemd/system ] || fail "\`firewall\` needs systemd to restore its rules after a reboot"
set --
installed nft || set -- nftables
if ! installed ss || ! installed ip; then
	if installed dnf; then set -- "$@" iproute; else set -- "$@" iproute2; fi
fi
[ $# = 0 ] || install_packages "$@"
nft list tables >/dev/null || fail "nftables does not work on this machine"
