# shellcheck shell=sh
# Runs a script with its input or output compressed. The result is a success only if both sides of the pipe succeed.
direction=$1 codec=${2-} script=${3-}
run_script() { sh -c "$script" grid 3>&- 4>&-; }

# Descriptor 3 carries the exit code of the pipe's left side, and 4 is the real output.
exec 4>&1
case $direction in
detect)
	for codec in zstd gzip; do
		{ echo "$codec" | "$codec" -1 -c | "$codec" -dc; } 2>/dev/null
	done
	exit 0
	;;
output)
	code=$({ { run_script; echo $? >&3; } | "$codec" -1 -c >&4; } 3>&1) || fail "$codec failed to compress the dump"
	exit "${code:-1}"
	;;
input)
	code=$({ { "$codec" -dc; echo $? >&3; } | { run_script >&4 && cat >/dev/null; }; } 3>&1) || exit
	[ "$code" = 0 ] || fail "$codec failed to decompress the dump"
	;;
esac
