//! The receiving script, under three shells, over the courier `local`.

mod commands;
mod data;
mod directories;
mod exhaustion;
mod failures;
mod groups;
mod installing;
mod permissions;
mod providers;
mod pruning;
mod repair;
mod sending;
mod starting;
mod steps;
mod trees;
mod unsaved_files;

use crate::support::requirements::tool_program;

/// An assignment for each field of a request, so that shellcheck reports any other variable that is never set.
fn request_assignments() -> String {
    include_str!("../../../src/delivery/protocol/request.rs")
        .split('(')
        .filter_map(|rest| rest.trim_start().strip_prefix('"')?.split_once("\","))
        .filter(|(name, _)| name.chars().all(|c| c.is_ascii_lowercase() || c == '_'))
        .map(|(name, _)| format!("request_{name}=$1\n"))
        .collect()
}

/// The lint has checked the style and the data flow of each file. Only the whole script shows its variables.
#[test]
fn the_scripts_are_clean_under_shellcheck() {
    let shellcheck = tool_program("shellcheck");
    require!(&shellcheck);
    let directory = tempfile::tempdir().unwrap();
    let receiver = directory.path().join("receiver.sh");
    // The fields come last, because the receiver's directive applies to the whole file only at its start.
    let source = crate::support::delivery::receiver_source() + &request_assignments();
    std::fs::write(&receiver, source + "echo \"$never_set\"\n").unwrap();
    let output = std::process::Command::new(shellcheck)
        .args(["--shell=sh", "--extended-analysis=false", "--format=gcc"])
        .arg(receiver)
        .output()
        .unwrap();
    let findings = String::from_utf8_lossy(&output.stdout);
    assert!(
        findings.lines().count() == 1 && findings.contains("never_set"),
        "{findings}"
    );
}
