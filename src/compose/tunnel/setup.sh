# shellcheck shell=sh
# Installs the tunnel's programs, and wireguard-go if the kernel has no WireGuard.
PATH=$PATH:/usr/sbin:/sbin
require_root "set up the tunnel of \`encrypt\`"
# Debian's wireguard-tools may recommend a kernel image.
APT_CONFIG=$(mktemp) || exit
export APT_CONFIG
trap 'rm -f "$APT_CONFIG"' EXIT
echo 'APT::Install-Recommends "false";' >"$APT_CONFIG"
set --
installed wg || set -- wireguard-tools
installed nft || set -- "$@" nftables
if ! installed ip; then
	if installed dnf; then set -- "$@" iproute; else set -- "$@" iproute2; fi
fi
[ $# = 0 ] || install_packages "$@"
# Creating an interface loads the module.
! ip link add dev grid-wg-test type wireguard 2>/dev/null || ip link delete dev grid-wg-test
[ -d /sys/module/wireguard ] || installed wireguard-go || install_packages wireguard-go
