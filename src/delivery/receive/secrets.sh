# Secrets outside the files that deliver them.

# Copies the secrets in the selected directory to $scratch/secrets, one on each line. Sets $secret_files to their files.
collect_secrets() {
	local line
	secret_files=""
	for line in $request_secrets; do
		IFS=$tab
		set -- $line
		IFS=$nl
		[ "$1" = "$svc" ] && is_file "$directory/$4" || continue
		secret_files=$secret_files./$4$nl
		print_range "$directory/$4" "$2" "$3" && echo
	done >"$scratch/secrets"
}
# A rotation does not build again, so a copy would stay. grep is optional.
report_copied_secrets() {
	local path
	[ "$secret_files" ] && grep . "$scratch/secrets" >"$scratch/patterns" || return 0
	announce verify - 300
	for path in $(cd "$directory" && LC_ALL=C timeout 280 grep -rlF -f "$scratch/patterns" . | head -n 100); do
		has_line "$secret_files" "$path" || note "the build of $svc copied a secret into ${path#./}, where no rotation replaces it"
	done
}

# Another store may have generated a secret that only these files have.
keep_foreign_secrets() {
	local line path svc relative
	[ "$request_foreign" ] && [ -f "$releases/$old/sums" ] || return 0
	for line in $(cat "$releases/$old/sums" "$releases/$new/sums" "$releases/$new/sums" | select_lines -u); do
		heartbeat verify
		path=${line#*  ./} && svc=${path#*/} && relative=${svc#*/} svc=${svc%%/*}
		case $path in commands/* | "services/$svc/bindings/"* | "services/$svc/grants."*) continue ;; esac
		has "$request_foreign" "$svc" && is_file "$releases/$old/$path" || continue
		case $(stat -c %A "$releases/$old/$path") in *r??) continue ;; esac
		open_set_aside "$relative" && link_out "$releases/$old/${path%"/$relative"}" "$relative" "$aside/$relative" || return 1
		[ ! -f "$aside/$relative" ] || announce_set_aside "$relative" ", because this store cannot reproduce its secrets"
	done
}
