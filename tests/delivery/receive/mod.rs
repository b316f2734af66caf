//! The receiving script, under three shells, over the courier `local`.

mod commands;
mod failures;
mod installing;
mod permissions;
mod providers;
mod pruning;
mod repair;
mod sending;
mod starting;
mod trees;

use std::path::Path;

#[test]
fn the_scripts_are_clean_under_shellcheck() {
    require!("shellcheck");
    for script in ["src/delivery/receive.sh", "tests/beds/sshd.sh"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(script);
        match std::process::Command::new("shellcheck")
            .args(["--shell=sh", "--severity=style"])
            .arg(path)
            .output()
        {
            Ok(output) => assert!(
                output.status.success(),
                "{}",
                String::from_utf8_lossy(&output.stdout)
            ),
            Err(error) => assert!(std::env::var_os("CI").is_none(), "{error}"),
        }
    }
}
