# Reads plans; protocol/plan.rs has the format. A send moves from release $old to release $new, and "-" is no release.

new=- new_directories="" new_services="" new_installs="" old=- old_services="" old_installs="" svc=-

# Sets $plan_services, $plan_directories and $plan_installs to those lines of the plan in directory $1. Fails if the plan is damaged.
read_plan() {
	local text="" line count=0
	plan_services="" plan_installs="" plan_directories=""
	[ -f "$1/plan" ] || return 1
	# "read" is faster than a process only for short input. grep, which is optional, leaves out the lines of files.
	{
		while [ $count -lt 50 ] && IFS= read -r line; do text=$text$line$nl count=$((count + 1)); done
		[ $count -lt 50 ] || text=$text$(LC_ALL=C grep -av ^F || cat)
	} <"$1/plan"
	case $text in "plan 1$nl"*) ;; *) return 1 ;; esac
	for line in $text; do
		case $line in
		"S$tab"*) plan_services=$plan_services$line$nl ;;
		"D$tab"*) plan_directories=$plan_directories$line$nl ;;
		"I$tab"*) plan_installs=$plan_installs$line$nl ;;
		esac
	done
}
# Both fail if the plan is damaged. $2 is the directory of a release that is not in place yet.
select_new() {
	new=$1 new_services="" new_installs=""
	read_plan "${2:-$releases/$1}" && new_services=$plan_services new_installs=$plan_installs new_directories=$plan_directories
}
select_old() {
	old=$1 old_services="" old_installs=""
	read_plan "$releases/$1" && old_services=$plan_services old_installs=$plan_installs
}
# Sets $reversed to the list $1 in reverse order.
reverse() {
	local line
	reversed=""
	for line in $1; do reversed=$line$nl$reversed; done
}

# Makes the service of line $1 the subject of all functions that mention $svc.
parse_service() {
	local IFS="$tab"
	set -- $1
	svc=$2 svc_steps=$3 svc_list=$4 svc_load_digest=$5 svc_apply_digest=$6 svc_check_digest=$7
	svc_test_timeout=$8 svc_load_timeout=$9 svc_apply_timeout=${10} svc_check_timeout=${11} svc_remove_timeout=${12}
}
has_service() { case $nl$1 in *"${nl}S$tab$2$tab"*) ;; *) return 1 ;; esac }
# Parses service $2 of the service lines $1.
select_service() {
	local line
	for line in $1; do case $line in "S$tab$2$tab"*) parse_service "$line" && return ;; esac done
	return 1
}
# Whether $svc has the step with letter $1.
has_step() { case $svc_steps in *"$1"*) ;; *) return 1 ;; esac }
# Parses the service line $1, and sets $changes to the steps whose inputs differ from the service lines $2: "load",
# "apply" and "check". A service that $2 lacks also has "new".
compare_service() {
	local name="${1#S"$tab"}" load apply check
	if select_service "$2" "${name%%"$tab"*}"; then
		load=$svc_load_digest apply=$svc_apply_digest check=$svc_check_digest changes=""
		parse_service "$1"
		[ "$load" = "$svc_load_digest" ] || changes="load"
		[ "$apply" = "$svc_apply_digest" ] || changes="$changes apply"
		[ "$check" = "$svc_check_digest" ] || changes="$changes check"
	else
		parse_service "$1"
		changes="new load apply check"
	fi
}
# Whether the metadata file .$1 of the new release lists the word $2.
is_listed() {
	read_line "$releases/$new/.$1"
	has "$first_line" "$2"
}
