# shellcheck shell=sh disable=SC2154
# Evaluates an expression on the packaged broker with erl_call. That takes a few milliseconds, while rabbitmqctl needs
# half a second to start its Erlang VM. $is_ctl_declared is empty for the default rabbitmqctl.

# Whether rabbitmqctl would talk to the node rabbit@HOST.
uses_default_node() {
	[ -z "$is_ctl_declared${NODENAME+1}${RABBITMQ_NODENAME+1}${RABBITMQ_CONF_ENV_FILE+1}" ] || return
	case $(command -v rabbitmqctl) in /usr/sbin/rabbitmqctl | /sbin/rabbitmqctl) ;; *) return 1 ;; esac
	! grep -Eqs '^[^#]*(NODENAME|EPMD|(^|[[:space:];])(\.|source)[[:space:]])' /etc/rabbitmq/rabbitmq-env.conf
}

# The cookie is read from $HOME. A node never forgets a client's name, so there is a limited number of those.
call_node() {
	set -- erl_call -sname "$node" -h "grid$(($$ % 1000))" "$@"
	[ "$(id -u)" != 0 ] || set -- setpriv --reuid rabbitmq --regid rabbitmq --clear-groups "$@"
	HOME=/var/lib/rabbitmq "$@"
}

# Evaluates standard input, and prints its output. After any failure, rabbitmqctl can explain the cause.
# An evaluation may take long, so only a first call has a timeout.
evaluate_directly() (
	uses_default_node && read -r node </proc/sys/kernel/hostname || exit
	node=rabbit@${node%%.*}
	case $(call_node -timeout 2 -a 'erlang node' </dev/null) in "$node" | "'$node'") ;; *) exit 1 ;; esac
	call_node -e -fetch_stdout -no_result_term
)
