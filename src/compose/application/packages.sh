# shellcheck shell=sh disable=SC2086
# Installs the missing packages among the arguments. An upgrade could restart a server, so the others are left alone.
install_packages() {
	for manager in apt-get dnf apk ""; do installed "$manager" && break; done
	[ "$manager" ] || fail "\`packages\` needs apt-get, dnf or apk, and this machine has none of them"
	missing=""
	for package; do has_package "$package" || missing="$missing $package"; done
	[ "$missing" ] || return 0
	require_root "install$missing"
	echo "installing$missing"
	case $manager in
	apt-get) apt_install $missing ;;
	dnf) dnf install --assumeyes --quiet $missing ;;
	apk) apk add --update-cache --wait 600 $missing ;;
	esac || fail "failed to install$missing"
}
has_package() {
	case $manager in
	apt-get) dpkg-query --show --showformat "\${db:Status-Status}\n" "$1" | grep -qx installed ;;
	dnf) rpm --query --whatprovides "$1" ;;
	apk) apk info --installed "$1" ;;
	esac >/dev/null 2>&1
}
apt_install() (
	export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1 LC_ALL=C
	# apt does not wait for the lock on its lists. After another error, such as one dead mirror, they may still suffice.
	waiting=""
	until output=$(apt-get -qq update 2>&1); do
		case $output in *"Could not get lock"*) ;; *) printf '%s\n' "$output" && break ;; esac
		[ "$waiting" ] || echo "waiting for the lock on apt's package lists"
		waiting=1
		sleep 2
	done
	# Without Pattern-Only, an unknown name is tried as a regular expression. The step's timeout bounds the wait.
	apt-get install -qq --no-upgrade --no-remove -o APT::Cmd::Pattern-Only=true -o DPkg::Lock::Timeout=-1 -o Dpkg::Use-Pty=0 \
		-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
)
