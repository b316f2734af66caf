# shellcheck shell=sh disable=SC2086
# Installs the missing packages among the arguments. An upgrade could restart a server, so the others are left alone.
#
# Needs: PRELUDE, package_records.sh
# Provides: install_packages; has_package, once $manager is set; $lean_npm_mark
install_packages() {
	for manager in apt-get dnf apk ""; do installed "$manager" && break; done
	[ "$manager" ] || fail "\`packages\` needs apt-get, dnf or apk, and this machine has none of them"
	[ "$manager" != apt-get ] || { repair_unsynced_packages; resume_dpkg; settle_installations; }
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
	apt-get)
		dpkg-query --show --showformat "\${db:Status-Status}\n" "$1" | grep -qx installed ||
			is_provided "$1" || is_substituted "$1"
		;;
	dnf) rpm --query --whatprovides "$1" ;;
	apk) apk info --installed "$1" ;;
	esac >/dev/null 2>&1
}
# Whether $1 is a virtual package, which an installed one provides.
is_provided() {
	dpkg-query --show --showformat "\${db:Status-Status},\${Provides}\n" | sed -n 's/ ([^)]*)//g; s/^installed,//p' | tr -s ', ' '\n' |
		grep -qxF "$1" && ! apt-cache show "$1" | grep -q '^Package:'
}
# Whether an installed package stands in for $1, as NodeSource's nodejs does for npm.
is_substituted() {
	dpkg-query --show --showformat "\${db:Status-Status};Provides: \${Provides};Conflicts: \${Conflicts};\n" |
		sed -n 's/^installed;//p' | tr ';' '\n' | print_substituted | grep -qxF "$1"
}
# Prints the names that a package among the input's records both provides and conflicts with. A conflict with certain
# versions does not count, since the real package can still be installed.
print_substituted() {
	awk '
		/^Provides:/ { gsub(/\([^)]*\)|,/, " "); provides = $0 " " }
		/^Conflicts:/ { count = split(substr($0, 12), conflicts, /, */) }
		/^$/ {
			for (; count > 0; count--) if (index(provides, " " conflicts[count] " ")) print conflicts[count]
			provides = ""
		}'
}
never_ask() { export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1 LC_ALL=C; }
# apt refuses to run after dpkg was killed. Any other failure, such as a held lock, is left to apt.
resume_dpkg() (
	[ "$(id -u)" = 0 ] && [ "$(ls -A /var/lib/dpkg/updates)" ] || exit 0
	never_ask
	echo "resuming an interrupted run of dpkg"
	dpkg --force-confdef --force-confold --configure -a
)
apt_install() (
	never_ask
	# After an error, such as one dead mirror, the lists may still suffice.
	retry_while_locked "package lists" apt-get -qq update || printf '%s\n' "$output"
	# Packages that were unpacked without their dependencies block every other installation. apt fetches those
	# dependencies only if no package is named.
	[ -z "$(dpkg --audit)" ] || download_and_install --fix-broken
	# A package that another of them stands in for cannot be installed beside that one.
	substituted=$(apt-cache show --no-all-versions -o APT::Cmd::Pattern-Only=true "$@" 2>/dev/null | print_substituted)
	first="" rest=""
	for package; do printf '%s\n' "$substituted" | grep -qxF "$package" || first="$first $package"; done
	record_installation $first || exit
	trap settle_installations EXIT
	install_with_lean_npm $first || exit
	for package; do has_package "$package" || rest="$rest $package"; done
	[ -z "$rest" ] || install_with_lean_npm $rest
)
# Debian's npm recommends 190 MB, from a compiler to a graphics stack. Where this file exists, compose/application/npm
# adds what a project needs of that.
lean_npm_mark=/var/lib/grid-packages/.lean-npm
install_with_lean_npm() {
	case " $* " in *" npm "*) ;; *) download_and_install "$@"; return ;; esac
	lean="" others=""
	for package; do case $package in nodejs | npm) lean="$lean $package" ;; *) others="$others $package" ;; esac done
	[ -z "$others" ] || download_and_install $others || return
	true >$lean_npm_mark && sync $lean_npm_mark && download_and_install --no-install-recommends $lean && return
	# Another source may yet bring npm, with all that it needs.
	dpkg-query --show npm >/dev/null 2>&1 || rm -f $lean_npm_mark
	return 1
}
# apt waits only for the locks of dpkg, not for those on its lists and downloads. Sets $output.
retry_while_locked() { # SUBJECT COMMAND...
	lock_subject=$1 waiting=""
	shift
	until output=$("$@" 2>&1); do
		case $output in *"Could not get lock"*) ;; *) return 1 ;; esac
		[ "$waiting" ] || echo "waiting for the lock on apt's $lock_subject"
		waiting=1
		sleep 2
	done
}
# The installation repeats and reports a download that has failed for another reason.
download_and_install() {
	retry_while_locked packages run_apt_install --download-only -o DPkg::Lock::Timeout=0 "$@" || :
	run_apt_install "$@"
}
run_apt_install() {
	# Without Pattern-Only, an unknown name is tried as a regular expression. The step's timeout bounds the wait.
	apt-get install -qq --no-upgrade --no-remove -o APT::Cmd::Pattern-Only=true -o DPkg::Lock::Timeout=-1 -o Dpkg::Use-Pty=0 \
		-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}
