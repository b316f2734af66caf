//! The accept loop of the unauthenticated listeners.
//!
//! Any client can open idle connections. At the limit the oldest connection is closed, which does not affect real
//! clients because they finish within milliseconds.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

/// Delay after a failed accept, such as when file descriptors run out.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves at most `limit` connections at a time, until the task is aborted. `serve` must apply a timeout.
pub async fn accept_loop<F>(socket: TcpListener, limit: usize, serve: impl Fn(TcpStream) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut connections = JoinSet::new();
    let mut oldest_first = VecDeque::new();
    loop {
        let Ok((stream, _)) = socket.accept().await else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        oldest_first.retain(|task: &AbortHandle| !task.is_finished());
        if oldest_first.len() >= limit
            && let Some(oldest) = oldest_first.pop_front()
        {
            oldest.abort();
        }
        oldest_first.push_back(connections.spawn(serve(stream)));
    }
}
