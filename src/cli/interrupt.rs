//! Ctrl-C handling: the first signal stops a push gracefully, the second terminates the process.
//!
//! Signal handlers only set a flag or run the default action. Messages are printed on separate threads, so a blocked
//! terminal cannot prevent termination. Terminating loses nothing: store commits are on disk, and a machine with a
//! send in progress is already recorded as uncertain.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Time allowed for printing the final message.
const QUIT_MESSAGE_TIMEOUT: Duration = Duration::from_millis(500);

/// Handles SIGINT and SIGTERM for the rest of the process, and returns the flag that they set.
///
/// The first signal calls `on_interrupt`. The second calls `on_quit` with a timeout, then runs the signal's default
/// action. A third terminates immediately. While `is_asking`, no work is in progress, so the first signal acts as the
/// second. Signals ignored at startup (`nohup`, a shell's `&`) stay ignored.
pub(super) fn install(
    is_asking: Arc<AtomicBool>,
    on_interrupt: impl FnOnce() + Send + 'static,
    on_quit: impl FnOnce() + Send + 'static,
) -> io::Result<Arc<AtomicBool>> {
    let flag = Arc::new(AtomicBool::new(false));
    let quitting = Arc::new(AtomicBool::new(false));
    let ignored = if cfg!(target_os = "linux") {
        ignored(&std::fs::read_to_string("/proc/self/status").unwrap_or_default())
    } else {
        0
    };
    let handled: Vec<i32> = [SIGINT, SIGTERM]
        .into_iter()
        .filter(|signal| ignored & mask(*signal) == 0)
        .collect();
    for signal in &handled {
        signal_hook::flag::register_conditional_default(*signal, Arc::clone(&quitting))?;
        signal_hook::flag::register(*signal, Arc::clone(&flag))?;
    }
    let mut signals = Signals::new(handled)?;
    thread::Builder::new().spawn(move || {
        let mut incoming = signals.forever();
        let mut last = incoming.next();
        if last.is_some() && !is_asking.load(Ordering::SeqCst) {
            run_with_timeout(on_interrupt, Duration::ZERO);
            last = incoming.next();
        }
        if let Some(signal) = last {
            quitting.store(true, Ordering::SeqCst);
            run_with_timeout(on_quit, QUIT_MESSAGE_TIMEOUT);
            // Does not return for these signals.
            let _ = signal_hook::low_level::emulate_default_handler(signal);
        }
    })?;
    Ok(flag)
}

/// Runs `action` on a new thread and waits up to `timeout` for it.
fn run_with_timeout(action: impl FnOnce() + Send + 'static, timeout: Duration) {
    let (sender, receiver) = mpsc::channel();
    let thread = thread::Builder::new().spawn(move || {
        action();
        // The receiver is dropped on timeout.
        let _ = sender.send(());
    });
    if thread.is_ok() {
        let _ = receiver.recv_timeout(timeout);
    }
}

fn mask(signal: i32) -> u64 {
    1 << signal.saturating_sub(1).clamp(0, 63)
}

/// Parses the mask of ignored signals from `/proc/self/status`; zero if missing.
fn ignored(status: &str) -> u64 {
    status
        .lines()
        .find_map(|line| line.strip_prefix("SigIgn:"))
        .and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_signals_are_parsed() {
        let status = "Name:\tgrid\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000000002\n";
        assert_eq!(ignored(status) & mask(SIGINT), 2);
        assert_eq!(ignored(status) & mask(SIGTERM), 0);
        assert_eq!(ignored(""), 0);
    }
}
