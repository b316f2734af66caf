# shellcheck shell=sh disable=SC2034,SC2154
# The table is loaded before the network starts, after nftables.service flushes it, and when a pg_hba.conf changes.
units=/etc/systemd/system
drop_in=$units/nftables.service.d/grid-firewall.conf

service_text() {
	cat <<-END
		[Unit]
		Description=Close the ports that grid has opened
		DefaultDependencies=no
		After=local-fs.target nftables.service
		Before=network-pre.target sysinit.target
		Wants=network-pre.target
		StartLimitIntervalSec=0
		[Service]
		Type=oneshot
		TimeoutStartSec=60
		ExecStart=/bin/sh $state/loader
		[Install]
		WantedBy=sysinit.target
	END
}
drop_in_text() {
	echo '[Service]'
	for event in StartPost Reload StopPost; do echo "Exec$event=-/bin/sh $state/loader"; done
}
# With its default dependencies, the unit would start both after sysinit.target and before its service.
path_text() {
	cat <<-END
		[Unit]
		Description=Admit the consumers of every mesh
		DefaultDependencies=no
		After=local-fs.target
		[Path]
		PathChanged=$state/loader
		$(all_rules | select_lines hba | sed 's/^[0-9]* /PathChanged=/')
		[Install]
		WantedBy=paths.target
	END
}
