# shellcheck shell=sh disable=SC2154
# Ends the sessions that a killed migration has left. The server notices a lost client only after its statement.

on_clock() { sql "SELECT CONCAT('clock ', FLOOR(UNIX_TIMESTAMP(NOW(3)) * 1000))"; }

# Ends the sessions of $account whose client has gone, and names those without a known socket whose statement began
# after the millisecond $number. Inside a routine a session shows its definer, which may be an earlier generation.
on_end_sessions() {
	# A proxy needs a moment to pass the client's end on.
	server_port=$(sql "DO SLEEP(1); SELECT @@port") || return
	read_client_ports "$server_port"
	of_account="information_schema.PROCESSLIST WHERE LOCATE('${account%.*}.', USER) = 1"
	port_column="CAST(SUBSTRING_INDEX(HOST, ':', -1) AS UNSIGNED)"
	lost=$(sql "SELECT ID FROM $of_account AND LOCATE(':', HOST) AND $port_column IN ($lost_ports)") || return
	ids=0
	for id in $lost; do ids=$ids,$id && echo "session $id"; done
	end_sessions "ID IN ($ids)" || return
	sql "SELECT CONCAT('unknown ', ID) FROM $of_account AND COMMAND <> 'Sleep'
AND NOT (LOCATE(':', HOST) AND $port_column IN ($live_ports))
AND TIME BETWEEN 1 AND UNIX_TIMESTAMP() - $number / 1000 + 1 ORDER BY TIME DESC" && echo end
}
