//! Keeps the users, homes and package records that a test creates away from the host.

use std::process::Command;

const MARK: &str = "GRID_TEST_HAS_OWN_USERS";

/// An overlay hides the mounts below it, so `/etc` gets copies of a container's, and `/home` is rebuilt from its entries.
const MOUNTS: &str = r#"mount -t tmpfs users "$0"
mkdir -m 755 "$0/etc" "$0/work" "$0/home"
for file in /etc/hosts /etc/resolv.conf; do [ ! -f $file ] || cp $file "$0/etc"; done
mount -t overlay -o "lowerdir=/etc,upperdir=$0/etc,workdir=$0/work" overlay /etc
for home in /home/*; do [ ! -d "$home" ] || { mkdir "$0$home"; mount --rbind "$home" "$0$home"; }; done
mount --rbind "$0/home" /home
mkdir -m 755 "$0/lib" "$0/lib-work"
mount -t overlay -o "lowerdir=/var/lib,upperdir=$0/lib,workdir=$0/lib-work" overlay /var/lib
rm -rf /var/lib/grid-packages
exec "$@""#;

/// Runs the rest of the test in a mount namespace with its own `/etc`, `/home` and `/var/lib`. Needs root.
///
/// A test needs this if it creates a login, pushes a service with `user`, or pretends to install a package.
macro_rules! own_users {
    () => {
        if !$crate::support::users::are_own() {
            return $crate::support::users::repeat_test_in_namespace();
        }
    };
}

pub fn are_own() -> bool {
    std::env::var_os(MARK).is_some()
}

pub fn repeat_test_in_namespace() {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("unshare")
        .args(["--mount", "sh", "-ec", MOUNTS])
        .arg(directory.path())
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", std::thread::current().name().unwrap()])
        .env(MARK, "1")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && text.contains(" 1 passed;"),
        "{text}"
    );
}
