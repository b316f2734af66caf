//! Starts a script on a machine: a short command runs `sh`, and the script follows on standard input.
//!
//! The command is one line that Bourne shells, csh and fish all read alike, and is far below dropbear's limit of 9,000
//! bytes.

use std::io;
use std::sync::OnceLock;

use super::compression::{Codec, Compressor};
use crate::mesh::Become;
use crate::shell_library;
use crate::types::shell::ShellScript;

/// The longest command, in bytes, quoting included: libssh2 sends it in one packet.
pub(super) const MAX_COMMAND_BYTES: usize = 30_000;

/// The line with which [`LOADER`] requests the script. By then the login's start-up files have finished printing.
pub(super) const READY: &str = "grid-ready";

/// The start of the line, before [`READY`], that names the machine's decompressor.
pub(super) const READS: &str = "grid-reads ";

/// Reads a length, optionally a decompressor, and a script of that length, and runs the script. `head` may read ahead,
/// so nothing follows a plain script until it asks. Compression needs a `dd` that reads an exact number of bytes. With
/// `dd` as the fallback, the script can report a missing `head`. A resumed session has `$grid_reads` already.
pub(super) const LOADER: &str = concat!(
    r#"echo; command -v "$grid_reads" >/dev/null || { grid_reads=; "#,
    "dd iflag=fullblock count=0 </dev/null 2>/dev/null && for n in zstd gzip; do ",
    "$n -c </dev/null >/dev/null 2>&1 && grid_reads=$n && break; done; }; ",
    r#"[ -z "$grid_reads" ] || echo grid-reads $grid_reads; "#,
    r#"echo grid-ready; read -r n grid_codec && eval "$(if [ "$grid_codec" ]; then "#,
    r#"dd bs="$n" count=1 iflag=fullblock 2>/dev/null | "$grid_codec" -dc; "#,
    r#"else head -c "$n" || dd bs=1 count="$n"; fi)""#,
);

/// The files of the receiver. Only the last one runs anything but assignments, and only queries use the two before it.
const RECEIVER: &[&str] = &[
    include_str!("receive/prelude.sh"),
    shell_library::BASICS,
    shell_library::BOOT_PORTS,
    shell_library::CACHES,
    shell_library::COMMAND_FILES,
    shell_library::DISKS,
    shell_library::ENTER,
    shell_library::LOCK_HOLDER,
    shell_library::PORTS,
    shell_library::SERVICE_DIRECTORY,
    shell_library::SQLITE,
    shell_library::STOPS,
    shell_library::SYSTEM,
    shell_library::UNIT_FILES,
    shell_library::UNIT_STATES,
    shell_library::UNSAVED_FILES,
    shell_library::VOLUME_RECORD,
    shell_library::WRITTEN_FILES,
    shell_library::ADVICE,
    include_str!("receive/messages.sh"),
    include_str!("receive/disk.sh"),
    include_str!("receive/lock.sh"),
    include_str!("receive/commands.sh"),
    include_str!("receive/plan.sh"),
    include_str!("receive/batches.sh"),
    include_str!("receive/verify.sh"),
    include_str!("receive/large_files.sh"),
    include_str!("receive/take_back.sh"),
    include_str!("receive/transfer.sh"),
    include_str!("receive/safe_paths.sh"),
    include_str!("receive/directories.sh"),
    include_str!("receive/private_directories.sh"),
    include_str!("receive/swap.sh"),
    include_str!("receive/persist.sh"),
    include_str!("receive/initial_files.sh"),
    include_str!("receive/written_files.sh"),
    include_str!("receive/set_aside.sh"),
    include_str!("receive/containers.sh"),
    include_str!("receive/live_data.sh"),
    include_str!("receive/unsaved_files.sh"),
    include_str!("receive/carry.sh"),
    include_str!("receive/prune.sh"),
    include_str!("receive/permissions.sh"),
    include_str!("receive/install.sh"),
    include_str!("receive/entries.sh"),
    include_str!("receive/claims.sh"),
    include_str!("receive/secrets.sh"),
    include_str!("receive/services.sh"),
    include_str!("receive/partial_load.sh"),
    include_str!("receive/first_loads.sh"),
    include_str!("receive/overlap.sh"),
    include_str!("receive/holds.sh"),
    include_str!("receive/processes.sh"),
    include_str!("receive/scale.sh"),
    include_str!("receive/crashes.sh"),
    include_str!("receive/jobs.sh"),
    include_str!("receive/watches.sh"),
    include_str!("receive/retries.sh"),
    include_str!("receive/groups.sh"),
    include_str!("receive/runtime.sh"),
    include_str!("receive/build.sh"),
    include_str!("receive/system.sh"),
    include_str!("receive/web_servers.sh"),
    include_str!("receive/units.sh"),
    include_str!("receive/migrations.sh"),
    include_str!("receive/home_pages.sh"),
    include_str!("receive/settings.sh"),
    include_str!("receive/listeners.sh"),
    include_str!("receive/prepare.sh"),
    include_str!("receive/activate.sh"),
    include_str!("receive/standby.sh"),
    include_str!("receive/early_build.sh"),
    include_str!("receive/rollback.sh"),
    include_str!("receive/recover.sh"),
    include_str!("receive/repair.sh"),
    include_str!("receive/query.sh"),
    include_str!("receive/inspect.sh"),
    include_str!("receive/main.sh"),
];

/// The start of a script that ends with `await_next_script`.
pub(super) fn resumable_script() -> ShellScript {
    let mut script = ShellScript::default();
    script
        .set("loader", LOADER)
        .include(include_str!("resume.sh"));
    script
}

/// The receiver, without comments and indentation. It makes up most of a small send, which needs no query.
fn receive_script(is_send: bool) -> &'static str {
    static STRIPPED: [OnceLock<String>; 2] = [OnceLock::new(), OnceLock::new()];
    let [for_send, whole] = &STRIPPED;
    let strip = |files: String| resumable_script().include(&files).finish();
    match RECEIVER {
        [shared @ .., _query, _inspect, main] if is_send => {
            for_send.get_or_init(|| strip(shared.concat() + main))
        }
        _ => whole.get_or_init(|| strip(RECEIVER.concat())),
    }
}

/// The braces make a truncated script a syntax error, so that no part of it runs.
pub(super) fn framed(script: &str) -> String {
    let group = format!("{{\n{script}\n}}");
    format!("{}\n{group}", group.len())
}

/// The loader's input for the receiver, preceded by the assignments `request`.
pub(super) fn framed_receiver(
    request: &str,
    is_send: bool,
    codec: Option<Codec>,
) -> io::Result<Vec<u8>> {
    static ZSTD: [OnceLock<Vec<u8>>; 2] = [OnceLock::new(), OnceLock::new()];
    static GZIP: [OnceLock<Vec<u8>>; 2] = [OnceLock::new(), OnceLock::new()];
    let Some(codec) = codec else {
        return Ok(framed(&[request, receive_script(is_send)].concat()).into_bytes());
    };
    let (mut compressor, mut frames) = (Compressor::new(codec)?, Vec::new());
    compressor.compress(format!("{{\n{request}").as_bytes(), &mut frames)?;
    let [for_send, whole] = match codec {
        Codec::Zstd => &ZSTD,
        Codec::Gzip => &GZIP,
    };
    let cached = if is_send { for_send } else { whole };
    let mut receiver = cached.get().cloned().unwrap_or_default();
    if receiver.is_empty() {
        compressor.favour_size();
        compressor.compress(
            format!("{}\n}}", receive_script(is_send)).as_bytes(),
            &mut receiver,
        )?;
        cached.get_or_init(|| receiver.clone());
    }
    let line = format!("{} {}\n", frames.len() + receiver.len(), codec.program());
    Ok([line.into_bytes(), frames, receiver].concat())
}

/// The command that starts a remote script.
#[derive(Debug, Clone)]
pub(super) struct Launch {
    pub become_root: Option<Become>,
    /// The script's arguments. They appear in the machine's process list, so they must not be secret.
    pub arguments: Vec<String>,
}

impl Launch {
    /// The argument vector that runs the script with `shell`.
    pub(super) fn words(&self, shell: &[String]) -> Vec<String> {
        let sudo: &[&str] = match self.become_root {
            Some(Become::Sudo) => &["sudo", "-n"],
            None => &[],
        };
        sudo.iter()
            .map(|&word| word.to_owned())
            .chain(shell.iter().cloned())
            .chain(["-c".to_owned(), LOADER.to_owned(), "grid".to_owned()])
            .chain(self.arguments.iter().cloned())
            .collect()
    }

    /// One line for a login shell.
    pub(super) fn line(&self) -> String {
        let words: Vec<String> = self
            .words(&["sh".to_owned()])
            .iter()
            .map(|word| quote(word))
            .collect();
        words.join(" ")
    }
}

/// Quotes a word for any login shell. Inside single quotes csh still expands `!`, and fish still reads `\` as an
/// escape.
pub(super) fn quote(word: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'/' | b'.' | b',');
    if !word.is_empty() && word.bytes().all(plain) {
        word.to_owned()
    } else {
        let mut quoted = String::from("'");
        for c in word.chars() {
            match c {
                '\'' | '\\' | '!' => quoted.extend(['\'', '\\', c, '\'']),
                _ => quoted.push(c),
            }
        }
        quoted + "'"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_is_one_short_line() {
        let launch = Launch {
            become_root: Some(Become::Sudo),
            arguments: Vec::new(),
        };
        let line = launch.line();
        assert!(line.len() < 500 && !line.contains('\n'), "{line}");
    }

    #[test]
    fn no_part_of_a_truncated_script_runs() {
        use std::io::Write as _;
        use std::process::{Command, Stdio};

        let input = framed("echo one\necho two");
        for length in 0..=input.len() {
            let mut child = Command::new("sh")
                .args(["-c", LOADER])
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
            child
                .stdin
                .take()
                .unwrap()
                .write_all(&input.as_bytes()[..length])
                .unwrap();
            let printed = child.wait_with_output().unwrap().stdout;
            let ran = if length == input.len() {
                "one\ntwo\n"
            } else {
                ""
            };
            assert!(printed.ends_with(format!("\n{READY}\n{ran}").as_bytes()));
        }
    }

    #[test]
    fn the_script_has_no_trace_of_test_hooks() {
        assert!(!receive_script(false).contains("#@"));
        assert!(!receive_script(false).contains("GRID_TEST"));
        assert!(RECEIVER.concat().contains("#@ switched"));
    }

    #[test]
    fn words_are_quoted_for_a_login_shell() {
        assert_eq!(quote("/var/lib/grid/prod"), "/var/lib/grid/prod");
        assert_eq!(quote(""), "''");
        assert_eq!(quote("it's $HOME"), r"'it'\''s $HOME'");
    }
}
