# shellcheck shell=sh disable=SC3043
# The file systems on which grid, and the packages and engines that it runs, write beside a release.
#
# Needs: nothing
# Provides: find_other_disks

# Sets $other_disks to a directory for each such file system, except that of the directory $1.
find_other_disks() {
	local line device path devices="" IFS="
"
	other_disks=""
	for line in $(stat -L -c "%d %n" "$1" /etc /usr /usr/local /var /var/lib /var/lib/containers /var/lib/docker /var/lib/containerd 2>/dev/null); do
		device=${line%% *} path=${line#* }
		[ "$devices" ] || devices=$device
		case " $devices " in *" $device "*) continue ;; esac
		[ ! -w "$path" ] || devices="$devices $device" other_disks=$other_disks$path$IFS
	done
}
