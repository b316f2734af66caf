# Makes a RabbitMQ broker match the grant list on standard input (mode=load), or reports the differences
# without changing anything (mode=check). Needs a POSIX shell, sed, sort, tr, uniq, wc, base64 and `date +%s`.
# A generated prelude defines `mode`, `mark` (the ownership tag), `ctl` (runs rabbitmqctl) and `ctl_stdin`
# (runs a rabbitmqctl command that reads standard input). erl_call.sh follows it.
#
# - If the list ends with "#first-load", the script fails without a change if a tagged user is not as listed.
# - Users that left the list are deleted first, so that no other error can block a revocation. Only they lose
#   their connections.
# - The script then fails without another change if a listed user or vhost exists without the tag, or if a vhost
#   declared with `existing = true` is missing.
# - An existing vhost is never modified or deleted.
# - A second run writes nothing, and a run after a timeout completes the remaining work.
# - Password hashes appear in no argument and no output.
#
# Normally one evaluation does the work with internal functions of RabbitMQ (tested on 3.10 and 4.2).
# If a function is missing, or GRID_RABBITMQ=public is set, the script falls back to the public commands. The
# fallback starts one process per deleted user, and detects an invalid permission only during the import.
#
# Any edit to this file changes the release digest of every broker's machine.

# Compare and sort bytewise. `ctl` sets its own locale.
export LC_ALL=C
newline='
'
escape=$(printf '\033')
# Seconds during which retries may start. A single attempt that takes longer prints a warning, because the
# load may time out before rabbitmqctl returns.
retry_seconds=25
# Seconds between attempts.
pauses='1 2 3 4 5 5 5'
# Diagnostic lines printed so far.
logged=

# Prints $1. An external printf would expose the text in the process list.
emit() {
	cat <<EOF
$1
EOF
}

# Prints $1, cut to the first 6 and last 14 lines. The cause of an error is usually at the end.
shorten() {
	lines=$(emit "$1" | wc -l)
	if [ "$lines" -le 21 ]; then
		emit "$1"
		return
	fi
	emit "$1" | sed 6q
	echo "$((lines - 20)) lines omitted"
	emit "$1" | sed "1,$((lines - 14))d"
}

log_error() {
	shorten "$1" >&2
}

# Prints the lines of $1 to standard error, except those printed before.
log_once() {
	fresh=$(shorten "$1" | while IFS= read -r line; do
		case $newline$logged$newline in
		*"$newline$line$newline"*) ;;
		*) emit "$line" ;;
		esac
	done)
	[ -z "$fresh" ] || emit "$fresh" >&2
	logged=$logged$newline$fresh
}

# Prints rabbitmqctl's output without hashes (including the cookie's), escape sequences, generic advice and
# the CLI's own node name, which differs on every call.
log_ctl_output() {
	advice=''
	case $1 in
	*"${newline}DIAGNOSTICS$newline"*)
		advice='s/ Please see diagnostics.*//
			/^Most common reasons/,/^DIAGNOSTICS/d
			/^===*$/d
			/^attempted to contact:/d
			/suggestion: see the CLI/d
			/^Current node details:/d
			/^ \* node name:/d'
		;;
	esac
	log_once "$(emit "$1" | sed -e "s|$escape\\[[0-?]*[ -/]*[@-~]||g" -e '/[Cc]ookie hash/d' -e '/^[[:space:]]*$/d' \
		-e 's|[A-Za-z0-9+/]\{44,\}=*|[redacted]|g' -e "$advice")"
}

clock() {
	date +%s || echo 0
}

# Runs a command and warns if it is slow. Sets $answer and $status.
attempt() {
	(
		trap 'kill "$sleeper"; exit' TERM
		sleep "$retry_seconds" 3>&- &
		sleeper=$!
		wait "$sleeper"
		echo "rabbitmqctl has not answered for $retry_seconds s" >&3
	) 3>&2 2>/dev/null >/dev/null &
	watch=$!
	answer=$("$@" 2>&1)
	status=$?
	{
		kill "$watch"
		wait "$watch"
	} 2>/dev/null
}

# Retries a command while the broker is unreachable or starting. Sets $answer, $verdict and $status.
retry() {
	began=$(clock)
	for pause in $pauses ''; do
		attempt "$@"
		verdict=$(emit "$answer" | sed -n 's/^grid-verdict: //p')
		case $verdict:$status in
		starting:*) log_once 'the node is running, but the RabbitMQ application has not started' ;;
		:69) log_ctl_output "$answer" ;;
		*)
			[ "$status" -ne 0 ] || [ -z "$logged" ] || log_once 'the broker is now reachable'
			return
			;;
		esac
		if [ -z "$pause" ] || [ "$(($(clock) - began + pause))" -gt "$retry_seconds" ]; then
			return
		fi
		log_once 'retrying'
		sleep "$pause"
	done
}

# Reports the last attempt's failure and exits.
give_up() {
	case $verdict in
	starting) echo 'RabbitMQ did not start in time; nothing was changed' >&2 ;;
	*)
		log_ctl_output "$answer"
		echo "rabbitmqctl failed (exit $status); nothing was changed" >&2
		;;
	esac
	exit 1
}

# Reports the conflicts in $1 and exits. The last line tells grid that the closed accounts stay closed.
refuse() {
	log_error "$1"
	echo 'grid-failed: * no account was created or updated' >&2
	exit 1
}

# Prints $1, once the broker has been compared with the list. The last line spares a load its check, which
# would start another Erlang VM.
report_success() {
	emit "$1"
	[ "$mode" = check ] || echo grid-verified
}

# Generates the Erlang expression for `eval`, which prints messages and then a verdict.
expression() {
	cat <<EOF
Mode = $mode, IsFirst = $is_first_load, Mark = <<"$mark">>, Encoded = <<"$(emit "$list" | base64 | tr -d '\n')">>,
EOF
	cat <<'EOF'
Say = fun ({Format, Args}) -> io:format("grid-says: " ++ Format ++ "~n", Args) end,
Redacted = fun (Term) ->
    Text = io_lib:format("~0tP", [Term, 12]),
    re:replace(Text, "[A-Za-z0-9+/]{40,}=*", "[redacted]", [global, unicode, {return, binary}])
end,
Needed = [
    {rabbit, is_running, 0},
    {rabbit_json, decode, 1},
    {rabbit_json, encode, 1},
    {rabbit_definitions, import_raw, 1},
    {rabbit_definitions, list_users, 0},
    {rabbit_definitions, list_vhosts, 0},
    {rabbit_definitions, list_permissions, 0},
    {rabbit_auth_backend_internal, delete_user, 2},
    {rabbit_auth_backend_internal, clear_permissions, 3}
],
Lacking = [F || {M, F, A} <- Needed,
    code:ensure_loaded(M) =/= {module, M} orelse not erlang:function_exported(M, F, A)],
Shape = [
    {<<"users">>, [<<"name">>]},
    {<<"vhosts">>, [<<"name">>]},
    {<<"permissions">>, [<<"user">>, <<"vhost">>]}
],
Index = fun (Definitions) ->
    [maps:from_list([{[maps:get(K, Item) || K <- Keys], Item} || Item <- maps:get(Of, Definitions)])
        || {Of, Keys} <- Shape]
end,
Items = fun (Map) -> lists:sort(maps:to_list(Map)) end,
Tags = fun
    (#{<<"tags">> := Text}) when is_binary(Text) -> binary:split(Text, <<",">>, [global, trim_all]);
    (#{<<"tags">> := List}) -> List;
    (_) -> []
end,
Ours = fun (Item) ->
    lists:member(Mark, Tags(Item) ++ Tags(maps:get(<<"metadata">>, Item, #{})))
end,
Other = fun (Fields, Item, Held) ->
    lists:any(fun (F) -> maps:get(F, Item, none) =/= maps:get(F, Held, none) end, Fields)
end,
Plan = fun () ->
    [Users, Vhosts, Permissions] = Index(rabbit_json:decode(base64:decode(Encoded))),
    % A round trip through JSON gives both sides the same types.
    [HeldUsers, HeldVhosts, HeldPermissions] = Index(rabbit_json:decode(rabbit_json:encode(#{
        <<"users">> => rabbit_definitions:list_users(),
        <<"vhosts">> => rabbit_definitions:list_vhosts(),
        <<"permissions">> => rabbit_definitions:list_permissions()
    }))),
    Foreign = fun (Key, Held) -> maps:is_key(Key, Held) andalso not Ours(maps:get(Key, Held)) end,
    Verbs = [<<"configure">>, <<"write">>, <<"read">>],
    Refused =
        [{"user ~ts exists but is not tagged ~ts", [N, Mark]}
            || {[N] = K, _} <- Items(Users), Foreign(K, HeldUsers)] ++
        [{"vhost ~ts exists but is not tagged ~ts; set existing = true to use it unchanged", [N, Mark]}
            || {[N] = K, _} <- Items(Vhosts), Foreign(K, HeldVhosts)] ++
        [{"vhost ~ts is declared with existing = true but does not exist", [V]}
            || V <- lists:usort([V || [_, V] <- maps:keys(Permissions)]),
            not maps:is_key([V], Vhosts), not maps:is_key([V], HeldVhosts)] ++
        [{"the ~ts permission of ~ts on vhost ~ts is not a valid regular expression: ~ts", [F, U, V, Why]}
            || {[U, V], P} <- Items(Permissions), F <- Verbs,
            {error, {Why, _}} <- [re:compile(maps:get(F, P))]],
    Changes =
        [{user, W, {"user ~ts is missing", [N]}}
            || {[N] = K, W} <- Items(Users), not maps:is_key(K, HeldUsers)] ++
        [{user, W, {"user ~ts has a different password", [N]}}
            || {[N] = K, W} <- Items(Users), {ok, H} <- [maps:find(K, HeldUsers)],
            Other([<<"password_hash">>, <<"hashing_algorithm">>], W, H)] ++
        [{user, W, {"user ~ts has different tags", [N]}}
            || {[N] = K, W} <- Items(Users), {ok, H} <- [maps:find(K, HeldUsers)],
            lists:sort(Tags(W)) =/= lists:sort(Tags(H))] ++
        [{vhost, W, {"vhost ~ts is missing", [N]}}
            || {[N] = K, W} <- Items(Vhosts), not maps:is_key(K, HeldVhosts)] ++
        [{permission, W, {"user ~ts has no permissions on vhost ~ts", K}}
            || {K, W} <- Items(Permissions), not maps:is_key(K, HeldPermissions)] ++
        [{permission, W, {"user ~ts has different permissions on vhost ~ts", K}}
            || {K, W} <- Items(Permissions), {ok, H} <- [maps:find(K, HeldPermissions)],
            Other(Verbs, W, H)] ++
        [{gone, N, {"user ~ts is not in the grant list", [N]}}
            || {[N] = K, H} <- Items(HeldUsers), Ours(H), not maps:is_key(K, Users)] ++
        [{stale, K, {"user ~ts has permissions on vhost ~ts, which is not in the grant list", K}}
            || {[U, _] = K, _} <- Items(HeldPermissions),
            maps:is_key([U], Users), not maps:is_key(K, Permissions)],
    {Refused, Changes}
end,
Close = fun (Changes) ->
    [rabbit_auth_backend_internal:delete_user(U, <<"grid">>) || Mode =:= load, {gone, U, _} <- Changes]
end,
Load = fun (Changes) ->
    Close(Changes),
    Of = fun (Kind) -> lists:usort([W || {K, W, _} <- Changes, K =:= Kind]) end,
    Import = #{<<"users">> => Of(user), <<"vhosts">> => Of(vhost), <<"permissions">> => Of(permission)},
    case rabbit_definitions:import_raw(iolist_to_binary(rabbit_json:encode(Import))) of
        ok ->
            [rabbit_auth_backend_internal:clear_permissions(U, V, <<"grid">>) || [U, V] <- Of(stale)],
            case Plan() of
                {[], []} ->
                    Say({"users: ~b written, ~b deleted; vhosts: ~b created; permissions: ~b set, ~b cleared",
                        [length(Of(K)) || K <- [user, gone, vhost, permission, stale]]}),
                    done;
                {Refused, Left} ->
                    Say({"the broker still differs from the grant list after the import:", []}),
                    [Say(Line) || Line <- Refused ++ [L || {_, _, L} <- Left]],
                    failed
            end;
        Error ->
            Say({"the broker rejected the grant list: ~ts", [Redacted(Error)]}),
            failed
    end
end,
% A node keeps its data in a directory of its own name, so it starts empty after a change of the host name.
OtherNodes = fun () ->
    Own = try rabbit:data_dir() catch error:undef -> rabbit_mnesia:dir() end,
    Parent = filename:dirname(Own),
    Names = [filename:dirname(Store) || Store <- filelib:wildcard("*@*/msg_stores", Parent)],
    [filename:join(Parent, Name) || Name <- Names -- [filename:basename(Own)]]
end,
ReportIfEmpty = fun () ->
    #{<<"users">> := Listed} = rabbit_json:decode(base64:decode(Encoded)),
    Held = rabbit_json:decode(rabbit_json:encode(rabbit_definitions:list_users() ++ rabbit_definitions:list_vhosts())),
    Listed =:= [] orelse lists:any(Ours, Held) orelse begin
        io:format("grid-empty~n"),
        [io:format("grid-other-node: ~ts~n", [Directory]) || Directory <- OtherNodes()]
    end
end,
Others = fun () ->
    #{<<"users">> := Listed} = rabbit_json:decode(base64:decode(Encoded)),
    Held = rabbit_json:decode(rabbit_json:encode(rabbit_definitions:list_users())),
    Login = fun (User) -> {maps:get(<<"name">>, User), maps:get(<<"password_hash">>, User, none)} end,
    [Name || {Name, _} <- [Login(User) || User <- Held, Ours(User)] -- lists:map(Login, Listed)]
end,
Verdict = try
    case Lacking =:= [] andalso rabbit:is_running() andalso {running, [Name || IsFirst, Name <- Others()]} of
        false when Lacking =/= [] -> unsupported;
        false -> starting;
        {running, [_ | _] = Names} ->
            [Say({"~ts", [N]}) || N <- Names],
            claimed;
        {running, []} ->
            IsFirst andalso io:format("grid-unclaimed~n"),
            catch ReportIfEmpty(),
            case Plan() of
                {[], []} ->
                    Say({"the broker matches the grant list", []}),
                    done;
                {[_ | _] = Refused, Changes} ->
                    Close(Changes),
                    [Say(Line) || Line <- Refused],
                    refused;
                {[], Changes} when Mode =:= load -> Load(Changes);
                {[], Changes} ->
                    [Say(Line) || {_, _, Line} <- Changes],
                    differs
            end
    end
catch
    _:Reason ->
        Say({"evaluation failed on the broker: ~ts", [Redacted(Reason)]}),
        failed
end,
io:format("grid-verdict: ~ts~n", [Verdict]).
EOF
}

evaluate() {
	output=$({ expression | evaluate_directly; } 2>/dev/null)
	case $output in
	*"grid-verdict: "*) emit "$output" ;;
	*) expression | ctl_stdin eval ;;
	esac
}

# Reports a broker that has no user or vhost with the tag. $1 has the directories of other nodes. A check follows an
# earlier load, but a load may be the first.
report_empty() {
	[ "$mode" = check ] || [ "$1" ] || return 0
	echo "grid-note: warning: the broker is empty: it has none of this provider's users, vhosts or messages" >&2
	[ -z "$1" ] || emit "$1" | sed 3q | while IFS= read -r other; do
		echo "grid-note: warning: $other has the data of another node, as after a change of the host name;" \
			"to use it, make ${other##*@} resolve, set NODENAME=${other##*/} in rabbitmq-env.conf and restart" >&2
	done
}

# $1 has the tagged users that are not as listed.
refuse_other_store() {
	echo "this store has never loaded $mark, but its server has open accounts: $(emit "$1" | sed 10q | tr '\n' ' ')" >&2
	exit 1
}

list=$(cat) is_first_load=false
case $list in *"#first-load") list=$(emit "${list%"#first-load"}") is_first_load=true ;; esac

if [ "${GRID_RABBITMQ:-}" != public ]; then
	retry evaluate
	says=$(emit "$answer" | sed -n 's/^grid-says: //p')
	case $answer in
	*grid-empty"$newline"*) report_empty "$(emit "$answer" | sed -n 's/^grid-other-node: //p')" ;;
	esac
	case $answer in *grid-unclaimed"$newline"*) echo grid-unclaimed ;; esac
	case $verdict in
	claimed) refuse_other_store "$says" ;;
	done)
		report_success "$says"
		exit 0
		;;
	refused)
		refuse "$says"
		;;
	differs | failed)
		log_error "$says"
		exit 1
		;;
	unsupported) ;;
	*) give_up ;;
	esac
fi

# Fallback: public commands only. The JSON is parsed with sed, because jq may not be installed.

# Control characters, which valid names cannot contain, stand in for JSON braces and escapes and separate fields.
open=$(printf '\003')
close=$(printf '\004')
backslash=$(printf '\005')
quote=$(printf '\006')
sep=$(printf '\037')

# Generates sed commands that append the object's string member $1 to the output line.
field() {
	emit "G; s/\\n.*\"$1\":\"\\([^\"]*\\)\".*\$/$sep\\1/"
}

# Converts the definitions document on standard input to records, one per line:
#   user NAME HASH ALGORITHM "TAG","TAG"    vhost NAME "TAG"    permission USER VHOST CONFIGURE WRITE READ
flatten() {
	tr -d '\n\r' |
		sed -e "s/\\\\\\\\/$backslash/g" -e "s/\\\\\"/$quote/g" |
		# Every remaining quote delimits a string: odd lines are structure, even lines are strings.
		tr '"' '\n' |
		sed -e "s/{/$open/g; s/}/$close/g; s/[[:space:]]//g; n" |
		tr '\n' '"' |
		# Inline nested objects into their parent, then put each remaining object on its own line.
		sed -e ':again' -e "s/:$open\\([^$open$close]*\\)$close/:(\\1)/g" -e 't again' |
		tr "$open" '\n' |
		sed -n -e "/\"password_hash\":\"/ {
			h; s/.*/user/
			$(field name)
			$(field password_hash)
			$(field hashing_algorithm)
			G; s/\\n.*\"tags\":\\[\\([^]]*\\)\\].*\$/$sep\\1/
			p
		}" -e "/\"metadata\":(/ {
			h; s/.*/vhost/
			$(field name)
			G; s/\\n.*\"tags\":\\[\\([^]]*\\)\\].*\$/$sep\\1/
			p
		}" -e "/\"configure\":\"/ {
			h; s/.*/permission/
			$(field user)
			$(field vhost)
			$(field configure)
			$(field write)
			$(field read)
			p
		}"
}

# Prints the first $3 fields of the records of type $2 in $1. $4 selects tagged (yes) or untagged (no) records.
records() {
	marked="/\"$(emit "$mark" | sed 's/\./\\./g')\"/"
	case ${4:-} in
	yes) only="$marked!d" ;;
	no) only="$marked d" ;;
	*) only='' ;;
	esac
	fields="[^$sep]*"
	n=1
	while [ "$n" -lt "$3" ]; do
		fields="$fields${sep}[^$sep]*"
		n=$((n + 1))
	done
	emit "$1" | sed -n -e "/^$2$sep/!d" -e "$only" -e "s/^$2$sep\\($fields\\).*\$/\\1/p" | sort -u
}

# Set difference: the lines of $1 that are not in $2.
minus() {
	{
		emit "$1"
		emit "$2"
		emit "$2"
	} | sort | uniq -u | sed '/^$/d'
}

# Set intersection of the lines of $1 and $2.
common() {
	{
		emit "$1"
		emit "$2"
	} | sort | uniq -d | sed '/^$/d'
}

# Prints the (user, vhost) pairs of $1 whose user is in $2.
of_users() {
	emit "$1" | while IFS= read -r pair; do
		case $newline$2$newline in
		*"$newline${pair%%"$sep"*}$newline"*) emit "$pair" ;;
		esac
	done | sed '/^$/d'
}

count() {
	emit "$1" | sed '/^$/d' | wc -l | tr -d ' '
}

# Prints a message for each line of $1: "$2 NAME $3" for a name, "$2 USER $3 VHOST$4" for a pair.
describe() {
	emit "$1" | sed -e '/^$/d' -e "s|^\\([^$sep]*\\)$sep\\([^$sep]*\\).*\$|$2 \\1 $3 \\2${4:-}|" -e t \
		-e "s|.*|$2 & $3|" | tr "$backslash$quote" '\\"'
}

plan() {
	exported=$(ctl -q export_definitions - 2>/dev/null </dev/null) || {
		echo "rabbitmqctl export_definitions failed (exit $?)" >&2
		exit 1
	}
	held=$(emit "$exported" | flatten)
	users=$(records "$want" user 1)
	vhosts=$(records "$want" vhost 1)
	pairs=$(records "$want" permission 2)
	granted=$(emit "$pairs" | sed "s/^[^$sep]*$sep//" | sort -u)
	held_users=$(records "$held" user 1)
	held_vhosts=$(records "$held" vhost 1)
	held_pairs=$(records "$held" permission 2)
	refused=$(
		describe "$(common "$users" "$(records "$held" user 1 no)")" user "exists but is not tagged $mark"
		describe "$(common "$vhosts" "$(records "$held" vhost 1 no)")" vhost \
			"exists but is not tagged $mark; set existing = true to use it unchanged"
		describe "$(minus "$(minus "$granted" "$vhosts")" "$held_vhosts")" vhost \
			'is declared with existing = true but does not exist'
	)
	new_users=$(minus "$users" "$held_users")
	new_vhosts=$(minus "$vhosts" "$held_vhosts")
	new_pairs=$(minus "$pairs" "$held_pairs")
	written=$(minus "$(records "$want" user 4)" "$(records "$held" user 4)" | sed "s/$sep.*//")
	rekeyed=$(minus "$(records "$want" user 3)" "$(records "$held" user 3)" | sed "s/$sep.*//")
	set=$(minus "$(records "$want" permission 5)" "$(records "$held" permission 5)" |
		sed "s/^\\([^$sep]*${sep}[^$sep]*\\)$sep.*/\\1/")
	gone=$(minus "$(records "$held" user 1 yes)" "$users")
	stale=$(minus "$(of_users "$held_pairs" "$users")" "$pairs")
	changes=$(
		describe "$new_users" user 'is missing'
		describe "$(minus "$rekeyed" "$new_users")" user 'has a different password'
		describe "$(minus "$written" "$rekeyed")" user 'has different tags'
		describe "$new_vhosts" vhost 'is missing'
		describe "$new_pairs" user 'has no permissions on vhost'
		describe "$(minus "$set" "$new_pairs")" user 'has different permissions on vhost'
		describe "$gone" user 'is not in the grant list'
		describe "$stale" user 'has permissions on vhost' ', which is not in the grant list'
	)
}

# Prints the grant list with only the vhosts in $new_vhosts: importing an existing vhost would reset its
# description, tags and default queue type. The list has one object per line, and its names need no escapes.
without_existing_vhosts() {
	emit "$list" | sed '/^"vhosts":\[/,$d'
	echo '"vhosts":['
	emit "$list" |
		sed -n "s/^\\({\"name\":\"\\([^\"]*\\)\",\"metadata\":.*}\\)[],]*\$/\\2$sep\\1/p" |
		while IFS=$sep read -r name object; do
			case $newline$new_vhosts$newline in
			*"$newline$name$newline"*) emit "$object" ;;
			esac
		done |
		sed '$!s/$/,/'
	echo '],'
	emit "$list" | sed -n '/^"permissions":\[/,$p'
}

# Runs a rabbitmqctl command that modifies the broker, and exits on failure.
change() {
	answer=$(ctl -q "$@" 2>&1 </dev/null) || {
		status=$?
		log_ctl_output "$answer"
		echo "rabbitmqctl $1 failed (exit $status)" >&2
		exit 1
	}
}

retry ctl -q await_startup </dev/null
[ "$status" -eq 0 ] || give_up
want=$(emit "$list" | flatten)
plan
if "$is_first_load"; then
	others=$(minus "$(records "$held" user 2 yes)" "$(records "$want" user 2)" | sed "s/$sep.*//")
	[ -z "$others" ] || refuse_other_store "$others"
	echo grid-unclaimed
fi
[ -z "$users" ] || [ "$(records "$held" user 1 yes)$(records "$held" vhost 1 yes)" ] || report_empty ''
[ "$mode" = check ] || [ -z "$gone" ] || while IFS= read -r user; do
	change delete_user "$user"
done <<EOF
$gone
EOF
[ -z "$refused" ] || refuse "$refused"
if [ -z "$changes" ]; then
	report_success 'the broker matches the grant list'
	exit 0
fi
if [ "$mode" = check ]; then
	log_error "$changes"
	exit 1
fi
report="users: $(count "$written") written, $(count "$gone") deleted; vhosts: $(count "$new_vhosts") created;"
report="$report permissions: $(count "$set") set, $(count "$stale") cleared"
if [ -n "$written$new_vhosts$set" ]; then
	# RabbitMQ 4.0 needs the option of `ctl_stdin` even if this command is the only argument.
	answer=$(without_existing_vhosts | ctl import_definitions --file=decode 2>&1) || {
		status=$?
		log_ctl_output "$answer"
		echo "rabbitmqctl import_definitions failed (exit $status)" >&2
		exit 1
	}
fi
[ -z "$stale" ] || while IFS= read -r pair; do
	change clear_permissions "--vhost=$(emit "${pair#*"$sep"}" | tr "$backslash$quote" '\\"')" "${pair%%"$sep"*}"
done <<EOF
$stale
EOF
plan
if [ -n "$refused$changes" ]; then
	echo 'the broker still differs from the grant list after the import:' >&2
	log_error "$refused$newline$changes"
	exit 1
fi
report_success "$report"
