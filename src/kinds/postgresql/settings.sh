# shellcheck shell=sh disable=SC2154
# Prints the invalid settings for the receiver. "$@" is the connected client.
print_settings() {
	printf '%s\n' "$settings_sql" | "$@" -XqtAw -d "${PGDATABASE:-postgres}" -v ON_ERROR_STOP=1 -v mode=settings
}
print_settings "$@" || { use_default_socket && print_settings "$@"; }
