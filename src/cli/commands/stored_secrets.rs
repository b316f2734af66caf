//! `grid secret`: sets and lists the secrets that are declared with `stored`.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use zeroize::Zeroizing;

use super::change::commit;
use crate::cli::context::Context;
use crate::cli::duration::parse_wait;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::cli::view::Changed;
use crate::cli::view::secrets::{SecretState, SecretsView};
use crate::mesh::Mesh;
use crate::ops::secrets::{MAX_STORED_BYTES, is_stored, stored_value};
use crate::store::Change;
use crate::types::{Secret, SecretName, nearest};

const INPUT_TIMEOUT: Duration = Duration::from_secs(600);

/// Arguments of `grid secret`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid secret set mail-password   prompt for the value\n  \
        grid secret list                show which secrets have a value\n\n\
        Declare such a secret in `[secrets]`, as `NAME = { stored = true }`. Every recipient of the store can use it. \
        Each environment has its own value.")]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Store a secret's value, from standard input or a prompt
    #[command(after_help = "Examples:\n  \
        grid secret set mail-password       prompt for the value, without echo\n  \
        grid secret set tls-key < key.pem   read it from a file\n\n\
        The value is text of up to 64 KiB, and a byte order mark and one trailing newline are removed. It replaces \
        any earlier value, and the next push delivers it.")]
    Set {
        /// A secret that is declared with `stored = true`
        name: String,
        // Accepted only because clap's error would repeat the value.
        #[arg(hide = true)]
        value: Vec<String>,
        /// Wait up to TIME for a push to finish (10m if TIME is omitted)
        #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
        wait: Option<Duration>,
    },
    /// List the stored secrets, without their values
    #[command(after_help = "Example:\n  grid secret list")]
    List,
}

pub(super) fn run(context: &mut Context, arguments: Arguments) -> crate::cli::Result {
    match arguments.action {
        Action::Set { name, value, wait } if value.is_empty() && !name.contains('=') => {
            set(context, &name, wait.unwrap_or_default())
        }
        Action::Set { .. } => Err(CommandError::usage(
            "a secret's value cannot be an argument, because other users can see those",
        )
        .hint("give only the name, and enter the value at the prompt or on standard input")),
        Action::List => list(context),
    }
}

fn set(context: &mut Context, name: &str, wait: Duration) -> crate::cli::Result {
    let (folder, loaded) = context.declaration()?;
    let secret = declared(&loaded.mesh, name)?;
    // Read first, so that a prompt does not hold the lock.
    let value = read_value(context, &secret)?;
    let writing = context.writing_to(folder, loaded, "secret set", wait)?;
    let change = Change::StoredSecret(secret.clone(), value);
    let changed = Changed::SetSecret { secret };
    commit(context, writing, vec![change], vec![changed])
}

fn declared(mesh: &Mesh, name: &str) -> Result<SecretName, CommandError> {
    let mut names = mesh.secrets.keys();
    match names.find(|declared| declared.as_str() == name) {
        Some(secret) if is_stored(mesh, secret) => Ok(secret.clone()),
        Some(secret) => Err(CommandError::usage(format!(
            "secret {secret} is not declared with `stored`"
        ))
        .hint(format!(
            "to keep it in the store, declare it as `{secret} = {{ stored = true }}`"
        ))),
        None => {
            let hint = match nearest(name, mesh.secrets.keys().map(SecretName::as_str)) {
                Some(closest) => format!("did you mean {closest}?"),
                None => "declare it in `[secrets]`, as `NAME = { stored = true }`".to_owned(),
            };
            // The argument may be the value itself.
            Err(CommandError::usage("no secret of that name is declared").hint(hint))
        }
    }
}

fn read_value(context: &Context, secret: &SecretName) -> Result<Secret, CommandError> {
    let failed =
        |cause: String| CommandError::usage(format!("cannot set secret {secret}: {cause}"));
    let deadline = Instant::now() + INPUT_TIMEOUT;
    let value = if io::stdin().is_terminal() {
        let prompt = format!("Value of {secret}: ");
        let terminal = context.ui.terminal();
        let line = terminal.and_then(|terminal| terminal.prompt_for_one_line(&prompt, deadline));
        let line = line.ok_or_else(|| {
            failed("the prompt did not get one line of at most 1,024 bytes".to_owned())
                .hint(format!("run `grid secret set {secret} < FILE`"))
        })?;
        stored_value(line.expose().as_bytes())
    } else {
        let input = read_stdin(deadline)
            .map_err(|error| failed(format!("failed to read standard input: {error}")))?;
        stored_value(&input)
    };
    value.map_err(|error| failed(error.to_string()))
}

/// Reads to the end, or to one byte beyond the limit.
fn read_stdin(deadline: Instant) -> io::Result<Zeroizing<Vec<u8>>> {
    let stdin = io::stdin();
    let mut bytes = Zeroizing::new(vec![0_u8; MAX_STORED_BYTES + 1]);
    let mut length = 0;
    while let Some(rest) = bytes.get_mut(length..).filter(|rest| !rest.is_empty()) {
        let left = deadline.saturating_duration_since(Instant::now());
        let timeout = Timespec::try_from(left).unwrap_or_default();
        let read = match poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&timeout)) {
            Ok(0) => return Err(io::ErrorKind::TimedOut.into()),
            Ok(_) => rustix::io::read(&stdin, rest),
            Err(error) => Err(error),
        };
        match read {
            Ok(0) => break,
            Ok(count) => length += count,
            Err(Errno::INTR | Errno::AGAIN) => {}
            Err(error) => return Err(error.into()),
        }
    }
    bytes.truncate(length);
    Ok(bytes)
}

fn list(context: &mut Context) -> crate::cli::Result {
    let reading = context.reading()?;
    let view = SecretsView::new(&reading.loaded.mesh, &reading.state);
    if context.ui.json {
        context.ui.json(&view, false)?;
        return Ok(Exit::Done);
    }
    let Some(width) = view.secrets.keys().map(|name| name.as_str().len()).max() else {
        let line = Line::of("no secret is declared with `stored = true`");
        context.ui.chat(&line);
        return Ok(Exit::Done);
    };
    let line = |(name, state): (&SecretName, &SecretState)| {
        let state = match state {
            SecretState::Set => "set",
            SecretState::Unset => "not set",
            SecretState::Undeclared => "set, but not declared with `stored`",
        };
        Line::of(format!("{:width$}  {state}", name.as_str()))
    };
    let lines: Vec<Line> = view.secrets.iter().map(line).collect();
    context.ui.results(&lines)?;
    let mut secrets = view.secrets.iter();
    if let Some((name, _)) = secrets.find(|(_, state)| **state == SecretState::Unset) {
        context.ui.hint(&format!("run `grid secret set {name}`"));
    }
    Ok(Exit::Done)
}
