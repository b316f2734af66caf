# shellcheck shell=sh disable=SC2154
# Prints the invalid settings for the receiver. "$@" is the connected client.
# The transaction leaves no setting behind in the session of a pooler.
print_settings() {
	printf '%s\n' 'BEGIN;' "$settings_sql" 'ROLLBACK;' |
		"$@" -XqtAw -d "${PGDATABASE:-postgres}" -v ON_ERROR_STOP=1 -v mode=settings
}
print_settings "$@" || { use_default_socket && print_settings "$@"; }
