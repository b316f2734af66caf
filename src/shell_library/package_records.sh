# shellcheck shell=sh disable=SC2015,SC2034,SC2046,SC2086
# dpkg syncs its own files, but not those that packages' scripts write. So each installation has a record until it is
# synced, and a record from an earlier boot means that those files may be empty.
#
# A record is named BOOT.PID. Its lines have the requested packages, the new ones, and the directories that had data.
#
# Needs: packages.sh
# Provides: print_boot, record_installation, settle_installations, print_unsynced_records, repair_unsynced_packages
package_records=/var/lib/grid-packages

print_boot() { cat /proc/sys/kernel/random/boot_id; }
# Prints the directories for data that have a file which passes the tests "$@" of find.
print_data_directories() {
	for data_directory in /var/lib/* /var/www; do
		case ${data_directory##*/} in apt | dpkg | ucf | systemd | pam | misc | grid*) continue ;; esac
		[ -z "$(find "$data_directory/" -type f -size +0 "$@" -print -quit 2>/dev/null)" ] || echo "$data_directory"
	done
}
record_installation() {
	package_record=$package_records/$(print_boot).$$
	new_packages=$(run_apt_install --simulate "$@" 2>/dev/null | awk '$1 == "Inst" && $3 ~ /^\(/ { print $2 }' | xargs)
	mkdir -p $package_records && printf '%s\n' "$*" "$new_packages" "$(print_data_directories | xargs)" >$package_records/.$$ &&
		sync $package_records/.$$ && mv $package_records/.$$ $package_record && sync $package_records /var/lib
}
# Ends the records of this boot, unless another process is still installing.
settle_installations() {
	for package_record in "$package_records/$(print_boot)".*; do
		[ -w "$package_record" ] && { [ ${package_record##*.} = $$ ] || [ ! -d /proc/${package_record##*.} ]; } || continue
		sync -f /etc /usr /var /var/lib && rm $package_record && sync $package_records || fail "failed to sync the installed packages"
	done
}
print_unsynced_records() {
	for package_record in "$package_records"/*; do
		[ ! -f "$package_record" ] || [ "${package_record%.*}" = "$package_records/$(print_boot)" ] || echo "$package_record"
	done
}

# Prints the latest time at which the installation with the record $1 may have written.
print_end_of_installation() {
	booted=$(TZ=UTC systemctl show --value --property UserspaceTimestamp 2>/dev/null)
	date -d "${booted:-@$(sed -n 's/^btime //p' /proc/stat)}" +%s | awk -v limit=$(($(stat -c %Y "$1") + 1800)) '
		{ print "@" ($1 < limit ? $1 : limit) }'
}
# Prints those of the directories "$@" that the packages' $scripts or files name, and that a purge may therefore delete.
select_own_directories() {
	for data_directory; do
		case $scripts in *"$data_directory"*) echo "$data_directory" ;; esac
	done | sort -u
}
refuse_repair() { # RECORD REASON
	fail "the machine went down before these packages were on disk, so their files may be empty:" \
		"$(echo $doubtful | fold -sw 400)" \
		"to install them again, save their data, and run \`apt-get purge \$(sed -n 2p $1)\`; if they work, run \`rm $1\`" \
		"the installation of $requested was not repaired, because $2"
}
# Only a purge makes the scripts write their files again. Files in /etc from any other time are restored.
purge_doubtful() { # RECORD
	ended=$(print_end_of_installation "$1")
	scripts=$(for package in $doubtful; do dpkg-query --control-show $package postrm; dpkg-query --listfiles $package; done 2>/dev/null)
	endangered=$(select_own_directories $earlier_data $(print_data_directories -newerct "$ended") | xargs)
	[ -z "$endangered" ] || refuse_repair "$1" "a purge could delete the data in $endangered"
	dpkg --simulate --purge --force-remove-reinstreq $doubtful >/dev/null 2>&1 || refuse_repair "$1" "other packages need them"
	echo "grid-note: installing $requested again, because the machine went down before their files were on disk"
	[ -f "$kept_settings" ] || (umask 077 && find /etc ! -type d \( ! -newercc "$1" -o -newerct "$ended" \) -print0 |
		tar -cPf "$kept_settings.new" --null -T - && sync "$kept_settings.new" && mv "$kept_settings.new" "$kept_settings") || exit
	dpkg --purge --force-remove-reinstreq $doubtful || refuse_repair "$1" "dpkg failed to purge them"
	# With empty settings, a script may not find the initial data that it wrote, which would block the new installation.
	for data_directory in $(select_own_directories $(print_data_directories)); do
		leftovers=/var/backups/grid-${1##*/}/${data_directory##*/}
		(umask 077 && mkdir -p "$leftovers") &&
			find "$data_directory/" -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "$leftovers" {} + || exit
		echo "grid-note: moved their initial files from $data_directory to $leftovers"
	done
}
repair_installation() ( # RECORD
	never_ask
	kept_settings=$package_records/.${1##*/}.tar
	{ read -r requested && read -r new_packages && read -r earlier_data; } <"$1"
	doubtful=$(dpkg-query --show --showformat "\${db:Status-Status} \${binary:Package}\n" ${new_packages:-none} 2>/dev/null |
		awk '$1 != "not-installed" { print $2 }')
	[ -z "$doubtful" ] || purge_doubtful "$1"
	[ ! -f "$kept_settings" ] || tar -xPf "$kept_settings" --skip-old-files || exit
	sync -f /etc /var/lib && rm -f "$1" "$kept_settings" || exit
	[ -z "$doubtful" ] || { manager=apt-get && resume_dpkg; apt_install $requested; }
)
repair_unsynced_packages() {
	for unsynced_record in $(print_unsynced_records); do
		[ ! -w "$unsynced_record" ] || repair_installation "$unsynced_record" || exit
	done
}
