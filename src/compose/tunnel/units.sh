# shellcheck shell=sh disable=SC2154
# The guard is loaded before the network starts, and after nftables.service flushes it. Stopping a unit leaves it in force.
units=/etc/systemd/system
unit=grid-tunnel@$mesh.service guard_unit=grid-tunnel-guard@$mesh.service
drop_in=$units/nftables.service.d/grid-tunnel-$mesh.conf

guard_text() {
	cat <<-END
		[Unit]
		Description=Block clear text between the machines of $mesh
		DefaultDependencies=no
		After=local-fs.target nftables.service
		Before=network-pre.target sysinit.target
		Wants=network-pre.target
		[Service]
		Type=oneshot
		RemainAfterExit=yes
		TimeoutStartSec=60
		ExecStart=/bin/sh $state/tunnel guard
		[Install]
		WantedBy=sysinit.target
	END
}
# Applications start after network-online.target, and stop before it.
unit_text() {
	cat <<-END
		[Unit]
		Description=Encrypt the traffic between the machines of $mesh
		After=network.target
		Before=network-online.target
		StartLimitIntervalSec=0
		[Service]
		ExecStart=/bin/sh $state/tunnel supervise
		ExecStartPost=-/bin/sh $state/tunnel await
		ExecStopPost=/bin/sh $state/tunnel down
		Restart=always
		RestartSec=2
		[Install]
		WantedBy=multi-user.target
	END
}
drop_in_text() {
	echo '[Service]'
	for event in StartPost Reload StopPost; do echo "Exec$event=-/bin/sh $state/tunnel guard"; done
}
has_units() {
	has_text "$units/$unit" "$(unit_text)" && has_text "$units/$guard_unit" "$(guard_text)" &&
		has_text "$drop_in" "$(drop_in_text)" && systemctl is-enabled --quiet "$unit" && systemctl is-enabled --quiet "$guard_unit"
}
install_units() {
	! has_units || return 0
	write_file "$units/$unit" "$(unit_text)"
	write_file "$units/$guard_unit" "$(guard_text)"
	write_file "$drop_in" "$(drop_in_text)"
	systemctl enable --quiet "$unit" "$guard_unit" && sync $units/sysinit.target.wants $units/multi-user.target.wants
}
remove_units() {
	systemctl disable --quiet --now "$unit" "$guard_unit" 2>/dev/null
	rm -f "$units/$unit" "$units/$guard_unit" "$drop_in"
	rmdir "${drop_in%/*}" 2>/dev/null
	systemctl daemon-reload
}
