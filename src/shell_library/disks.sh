# shellcheck shell=sh
# The file systems on which grid, and the packages and engines that it runs, write beside a release.
#
# Needs: nothing
# Provides: print_other_disks

# Prints a directory for each such file system, except that of the directory $1.
print_other_disks() {
	stat -L -c "%d %n" "$1" /etc /usr /usr/local /var /var/lib /var/lib/containers /var/lib/docker /var/lib/containerd 2>/dev/null | {
		IFS=" " read -r devices _
		while IFS=" " read -r device path; do
			case " $devices " in *" $device "*) continue ;; esac
			[ ! -w "$path" ] || { devices="$devices $device" && echo "$path"; }
		done
	}
}
