# shellcheck shell=sh
# An isolated RabbitMQ for a bed. Sourcing this file starts nothing. Root is not required.
#
#   rabbitmq_start DIR PORT   Starts a broker that keeps its state in DIR (absolute, without spaces) and listens on
#                             127.0.0.1: AMQP on PORT, and the next 19 ports are reserved. Returns once the broker
#                             is up, or fails after 180 s. Writes DIR/rabbitmqctl, which addresses only this broker.
#                             DIR/extra.conf, if present, is appended to rabbitmq.conf.
#   rabbitmq_stop DIR         Kills the broker and its port mapper.
#
# GRID_RABBITMQ_PREFIX   a conda prefix with rabbitmq-server; default: Debian's package
# GRID_RABBITMQ_NODE     the node name; default: bed-PORT@localhost. A host with a dot makes it a long name.
#
# The account guest/guest is an administrator, as in every new RabbitMQ.

rabbitmq_start() {
	mkdir -p "$1/mnesia" "$1/log" "$1/conf" "$1/home" || return 1
	# The wrappers that both packages put on PATH change the user or the home directory.
	_rabbitmq_path=/usr/lib/rabbitmq/bin
	[ -z "${GRID_RABBITMQ_PREFIX:-}" ] || _rabbitmq_path=$GRID_RABBITMQ_PREFIX/lib/rabbitmq/sbin:$GRID_RABBITMQ_PREFIX/bin
	_rabbitmq_node=${GRID_RABBITMQ_NODE:-bed-$2@localhost}
	# One scheduler and no busy waiting: beds run in parallel on few cores.
	_rabbitmq_vm='+S 1:1 +SDcpu 1:1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none'
	cat >"$1/env" <<EOF
export HOME=$1/home LANG=C.UTF-8 LC_ALL=C.UTF-8
export RABBITMQ_NODENAME=$_rabbitmq_node RABBITMQ_NODE_IP_ADDRESS=127.0.0.1
export RABBITMQ_NODE_PORT=$2 RABBITMQ_DIST_PORT=$(($2 + 1))
export ERL_EPMD_PORT=$(($2 + 2)) ERL_EPMD_ADDRESS=127.0.0.1
export RABBITMQ_CTL_DIST_PORT_MIN=$(($2 + 3)) RABBITMQ_CTL_DIST_PORT_MAX=$(($2 + 19))
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='$_rabbitmq_vm -kernel inet_dist_use_interface {127,0,0,1}'
export RABBITMQ_CTL_ERL_ARGS='$_rabbitmq_vm' RABBITMQ_SCHEDULER_BIND_TYPE=u
export RABBITMQ_MNESIA_BASE=$1/mnesia RABBITMQ_LOG_BASE=$1/log ERL_CRASH_DUMP_SECONDS=0
export RABBITMQ_CONFIG_FILE=$1/conf/rabbitmq RABBITMQ_ADVANCED_CONFIG_FILE=$1/conf/advanced.config
export RABBITMQ_CONF_ENV_FILE=$1/conf/rabbitmq-env.conf RABBITMQ_ENABLED_PLUGINS_FILE=$1/conf/enabled_plugins
export RABBITMQ_PID_FILE=$1/pid
export PATH='$_rabbitmq_path:$PATH'
EOF
	case $_rabbitmq_node in
	*@*.*) echo 'export RABBITMQ_USE_LONGNAME=true' >>"$1/env" ;;
	esac
	cat >"$1/conf/rabbitmq.conf" <<EOF
listeners.tcp.1 = 127.0.0.1:$2
disk_free_limit.absolute = 50MB
EOF
	[ ! -e "$1/extra.conf" ] || cat "$1/extra.conf" >>"$1/conf/rabbitmq.conf"
	cat >"$1/rabbitmqctl" <<EOF
#!/bin/sh
. '$1/env'
exec rabbitmqctl "\$@"
EOF
	chmod 755 "$1/rabbitmqctl"
	: >"$1/out"
	rm -f "$1/group"
	# The port mapper shares the broker's process group, so that one signal stops both.
	# shellcheck disable=SC2016 # expanded by the inner shell
	(setsid sh -c '. "$1/env"; echo $$ >"$1/group"; epmd & rabbitmq-server; echo "broker exited: $?"' sh "$1" \
		>>"$1/out" 2>&1 </dev/null &)
	_rabbitmq_tries=0
	until grep -q 'completed with [0-9]* plugins' "$1/out"; do
		_rabbitmq_tries=$((_rabbitmq_tries + 1))
		if [ "$_rabbitmq_tries" -ge 900 ] || grep -q 'broker exited: ' "$1/out"; then
			echo "the broker did not start:" >&2
			tail -n 20 "$1/out" >&2
			rabbitmq_stop "$1"
			return 1
		fi
		sleep 0.2
	done
}

rabbitmq_stop() {
	[ -s "$1/group" ] || return 0
	kill -s KILL -- "-$(cat "$1/group")" 2>/dev/null || :
	rm -f "$1/group"
	# Gives the kernel time to release the ports.
	sleep 0.2
}
