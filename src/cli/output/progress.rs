//! Progress bars for slow sends, shown only on a terminal.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::line::clean;
use super::phrases;
use crate::delivery::Progress;
use crate::types::NodeName;

const TEMPLATE: &str = "{spinner} {prefix}  {elapsed_precise}  {wide_msg}";
/// Sends that finish sooner get no bar.
const SHOW_AFTER: Duration = Duration::from_millis(250);
/// Interval for animating bars and checking for new ones.
const TICK: Duration = Duration::from_millis(100);

/// Before this, the rate of a transfer mostly reflects buffers.
const ESTIMATE_AFTER: Duration = Duration::from_secs(1);

type Machines = Mutex<BTreeMap<NodeName, ActiveSend>>;

/// One progress bar per send in progress.
#[derive(Debug, Default)]
pub(crate) struct Bars {
    machines: Arc<Machines>,
}

#[derive(Debug)]
struct ActiveSend {
    since: Instant,
    message: String,
    /// The start of the current transfer.
    sending_since: Option<Instant>,
    bar: Option<ProgressBar>,
}

impl Bars {
    /// Draws on `multi`, or nowhere if it is `None`.
    pub fn new(multi: Option<MultiProgress>) -> Self {
        let bars = Self::default();
        if let Some(multi) = multi {
            let machines = Arc::downgrade(&bars.machines);
            // Poll, so that a machine that reports no progress still gets a bar.
            std::thread::spawn(move || watch(&multi, &machines));
        }
        bars
    }

    pub fn begin(&mut self, node: &NodeName) {
        let active = ActiveSend {
            since: Instant::now(),
            message: "connecting".to_owned(),
            sending_since: None,
            bar: None,
        };
        lock(&self.machines).insert(node.clone(), active);
    }

    pub fn advance(&mut self, node: &NodeName, progress: &Progress) {
        if let Some(active) = lock(&self.machines).get_mut(node) {
            active.message = clean(&message(progress));
            if let Progress::Sent { bytes, of } = progress {
                let elapsed = active
                    .sending_since
                    .get_or_insert_with(Instant::now)
                    .elapsed();
                active.message.extend(estimate(*bytes, *of, elapsed));
            } else {
                active.sending_since = None;
            }
            if let Some(bar) = &active.bar {
                bar.set_message(active.message.clone());
            }
        }
    }

    pub fn end(&mut self, node: &NodeName) {
        let active = lock(&self.machines).remove(node);
        if let Some(bar) = active.and_then(|active| active.bar) {
            bar.finish_and_clear();
        }
    }
}

/// The progress display shared by all writers, or `None` while bars are hidden.
pub(crate) type SharedBars = Mutex<Option<MultiProgress>>;

/// Runs `action` with exclusive use of the terminal.
pub(crate) fn with_bars_suspended<T>(bars: &SharedBars, action: impl FnOnce() -> T) -> T {
    match &*lock(bars) {
        Some(bars) => bars.suspend(action),
        None => action(),
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn watch(multi: &MultiProgress, machines: &Weak<Machines>) {
    while let Some(machines) = machines.upgrade() {
        for (node, active) in lock(&machines).iter_mut() {
            if active.bar.is_some() || active.since.elapsed() < SHOW_AFTER {
                continue;
            }
            let bar = multi.add(ProgressBar::new_spinner().with_elapsed(active.since.elapsed()));
            if let Ok(style) = ProgressStyle::with_template(TEMPLATE) {
                bar.set_style(style);
            }
            bar.set_prefix(node.to_string());
            bar.set_message(active.message.clone());
            bar.enable_steady_tick(TICK);
            active.bar = Some(bar);
        }
        drop(machines);
        std::thread::sleep(TICK);
    }
}

/// The size, rate and remaining time of a long transfer, all before compression.
fn estimate(bytes: u64, of: u64, elapsed: Duration) -> Option<String> {
    let millis = u64::try_from(elapsed.as_millis()).ok()?;
    let rate = bytes.saturating_mul(1000).checked_div(millis)?;
    let left = match of.saturating_sub(bytes).checked_div(rate)? {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    };
    let [bytes, of, rate] = [bytes, of, rate].map(phrases::bytes);
    (elapsed >= ESTIMATE_AFTER).then(|| format!(": {bytes} of {of}, {rate}/s, {left} left"))
}

/// A short description of the current activity.
pub(crate) fn message(progress: &Progress) -> String {
    match progress {
        Progress::Retrying { attempt, why } => format!("{why}; attempt {attempt}"),
        Progress::Sent { bytes, of } => {
            let percent = bytes.saturating_mul(100).checked_div(*of).unwrap_or(100);
            format!("sending, {percent} %")
        }
        Progress::Step {
            step,
            service: Some(service),
        } => format!("{step} of {service}"),
        Progress::Step { step, .. } => step.clone(),
        Progress::Output { service, line } => format!("{service} | {line}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_transfer_shows_bytes_rate_and_remaining_time() {
        let at = |bytes, millis| estimate(bytes, 100 << 20, Duration::from_millis(millis));
        let shown = at(20 << 20, 4000).unwrap();
        let [sent, of, rate] = [20 << 20, 100 << 20, 5 << 20].map(phrases::bytes);
        assert_eq!(shown, format!(": {sent} of {of}, {rate}/s, 16 s left"));
        assert!(at(1 << 20, 4000).unwrap().ends_with(" 6 min left"));
        assert_eq!(
            [at(1 << 20, 500), at(0, 4000), at(1, 0)],
            [None, None, None]
        );
    }
}
