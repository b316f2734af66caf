//! Runs futures for synchronous callers.

use std::io;

use tokio::runtime::{Builder, Runtime};

/// Runs `future` on this thread. Blocking tasks, such as a DNS lookup that outlasts its timeout, are not awaited.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> io::Result<T> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let output = runtime.block_on(future);
    runtime.shutdown_background();
    Ok(output)
}

/// A runtime with one thread of its own, which keeps connections alive between calls.
pub(crate) fn background(thread_name: &str) -> io::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name(thread_name)
        .enable_all()
        .build()
}

/// Waits for a future that has its own deadline. Unlike `block_on`, this may be called inside another runtime.
pub(crate) fn wait<T: Send + 'static>(
    runtime: &Runtime,
    future: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let (sender, receiver) = std::sync::mpsc::channel();
    runtime.spawn(async move { sender.send(future.await) });
    receiver.recv().ok()
}
