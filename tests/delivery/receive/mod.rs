//! The receiving script, under three shells, over the courier `local`.

mod commands;
mod data;
mod directories;
mod exhaustion;
mod failures;
mod installing;
mod permissions;
mod providers;
mod pruning;
mod repair;
mod sending;
mod starting;
mod steps;
mod trees;

use std::path::Path;

#[test]
fn the_scripts_are_clean_under_shellcheck() {
    require!("shellcheck");
    let directory = tempfile::tempdir().unwrap();
    let receiver = directory.path().join("receiver.sh");
    std::fs::write(&receiver, crate::support::delivery::receiver_source()).unwrap();
    let sshd = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/beds/support/sshd.sh");
    for path in [receiver, sshd] {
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
