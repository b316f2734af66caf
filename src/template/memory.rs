//! Bounds the memory of a rendering as a whole.
//!
//! The step budget stops most growth, but the engine charges some operations only after they have allocated. Rust cannot
//! recover from a refused allocation, so this limit ends the process. It applies only if the program calls [`enforce`].
//!
//! The allocator reports each time the process grows by [`STEP`]. The growth is charged to the thread that completed the
//! step, so a rendering that waits for a secret is not charged for the work of others.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use thresher::Thresher;

use super::limits::Limit;

/// Above the 256 MB that the basic step budget allows, and low enough to be reached within 1 GiB of address space.
pub(super) const MAX_MEMORY: usize = 384 << 20;
const STEP: usize = 8 << 20;

/// The allocator's counter, without the type of the allocator that it wraps.
trait Meter: Sync {
    fn allocated(&self) -> usize;
    fn threshold(&self) -> usize;
    fn start_step(&self);
}

impl<A: Sync> Meter for Thresher<A> {
    fn allocated(&self) -> usize {
        self.get_allocated()
    }

    fn threshold(&self) -> usize {
        self.get_callback_threshold()
    }

    fn start_step(&self) {
        self.set_callback_threshold(self.allocated().saturating_add(STEP));
    }
}

struct Enforcement {
    meter: &'static dyn Meter,
    renderings: Mutex<usize>,
    is_rendering: Arc<AtomicBool>,
}

static ENFORCEMENT: OnceLock<Enforcement> = OnceLock::new();

thread_local! {
    /// The bytes charged to this thread's rendering, if it has one.
    static CHARGED: Cell<Option<usize>> = const { Cell::new(None) };
    static TEMPLATE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Makes a rendering that exceeds the limit call `stop` from inside the allocator. Returns a flag that is set while any
/// thread renders. Only the first call has an effect.
pub(crate) fn enforce<A: Sync>(
    allocator: &'static Thresher<A>,
    stop: fn(fmt::Arguments<'_>),
) -> Arc<AtomicBool> {
    let enforcement = ENFORCEMENT.get_or_init(|| {
        allocator.set_callback(move |allocated| {
            let growth = allocated.saturating_sub(allocator.threshold()) + STEP;
            allocator.start_step();
            let charged = CHARGED.get().map(|charged| charged.saturating_add(growth));
            CHARGED.set(charged);
            if charged.is_some_and(|charged| charged > MAX_MEMORY) {
                TEMPLATE.with_borrow(|name| stop(format_args!("{name}: {}", Limit::Memory)));
            }
        });
        Enforcement {
            meter: allocator,
            renderings: Mutex::new(0),
            is_rendering: Arc::default(),
        }
    });
    Arc::clone(&enforcement.is_rendering)
}

/// Runs the rendering of the template `name` within the limit.
pub(super) fn bounded<T>(name: &str, render: impl FnOnce() -> T) -> T {
    let Some(enforcement) = ENFORCEMENT.get() else {
        return render();
    };
    let count = |change: isize| {
        let renderings = enforcement.renderings.lock();
        let mut renderings = renderings.unwrap_or_else(PoisonError::into_inner);
        *renderings = renderings.saturating_add_signed(change);
        let flag = &enforcement.is_rendering;
        flag.store(*renderings > 0, Ordering::SeqCst);
    };
    let meter = enforcement.meter;
    // Memory that was freed since the last step must not hide new growth.
    if !(1..=2 * STEP).contains(&meter.threshold().saturating_sub(meter.allocated())) {
        meter.start_step();
    }
    TEMPLATE.with_borrow_mut(|template| name.clone_into(template));
    count(1);
    CHARGED.set(Some(0));
    let result = render();
    CHARGED.set(None);
    count(-1);
    result
}
