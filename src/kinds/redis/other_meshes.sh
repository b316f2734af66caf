# Two meshes on one server can take each other's jobs, and neither can back it up. $shared is the operator's consent.
if [ "$rows" ] && [ -z "$shared" ]; then
	read_users "$@"
	other=$(printf '%s\n' "$users" | awk -v own="(~${mark%.*}." '
		match($0, /\(~grid\.[^ ]* [^(]*$/) && index(substr($0, RSTART), own) != 1 {
			$0 = substr($0, RSTART + 2); print $1; exit
		}')
	case $other:$users in
	:*) ;;
	*"(~$mark "*) note "shares its server with $other" ;;
	*)
		remedy="give \`provides\` another \`port\`, on which \`packages\` starts a server of its own"
		remedy="$remedy, or add \`shared = true\`"
		add_failures "* the server on port $port has the accounts of $other, so none was added: $remedy"
		finish
		;;
	esac
fi

