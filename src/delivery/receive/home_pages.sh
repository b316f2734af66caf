# Fails a send whose new version breaks a home page that worked. The controller names the services, and supplies the
# script (compose/web/home_page.sh).

# run_home_page_script ACTION FUNCTION, where FUNCTION is run_script or retry_script.
run_home_page_script() {
	local GRID_ACTION="$1" GRID_SERVICE="$svc" GRID_PATHS="$scratch/home-page.$svc"
	export GRID_ACTION GRID_SERVICE GRID_PATHS
	"$2" "$scratch/home-page" "$svc_check_timeout" /
}
# Precedes the migrations, which may break the running version too.
note_working_pages() {
	has "$request_home_pages" "$svc" && ! is_paused && ! is_listed shut-out "$new/$svc" || return 0
	say "$request_home_page_script" >"$scratch/home-page" || write_failed "the test of a home page" || return
	announce verify - "$svc_check_timeout"
	run_home_page_script before run_script || :
}
# Follows the restart of all services, since a page may need the new version of another.
test_home_page() {
	[ -z "$recovering" ] && [ -s "$scratch/home-page.$svc" ] || return 0
	announce check "$svc" "$svc_check_timeout"
	# After a timeout, no request has had status 500.
	run_home_page_script after retry_script || [ "$run_code" = timeout ] ||
		fail check "$svc" "the home page worked before this version, and still fails after $svc_check_timeout s" home-page
}
