//! The controller's message to `notify.webhook`, for a command that has changed or failed something.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hyper::Request;
use hyper::header::CONTENT_TYPE;
use zeroize::Zeroizing;

use super::store::Writing;
use crate::compose::sources::Sources;
use crate::compose::templates::Templates;
use crate::compose::{render_url, with_recorded};
use crate::delivery::Failure;
use crate::mesh::is_generated_service;
use crate::mesh::notify::{Notify, WEBHOOK};
use crate::provision::secrets;
use crate::push::{Event, Problem};
use crate::store::{HttpFailure, HttpTransport};
use crate::types::ServiceName;
use crate::types::runtime::block_on;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The work of a command so far. A command may push several times.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// The services that were changed, or that failed.
    pub services: BTreeSet<ServiceName>,
    pub has_news: bool,
    /// The sources of the last push, which has fetched the webhook's secret.
    pub sources: Option<Arc<dyn Sources>>,
    url: Option<Result<Zeroizing<String>, String>>,
    /// The mesh, the commit and the author.
    heading: String,
}

impl Activity {
    pub fn record(&mut self, event: &Event, failure_of: fn(&Problem) -> Option<&Failure>) {
        match event {
            Event::Sent { applied, .. } | Event::Contacted { applied, .. } => {
                self.has_news |= matches!(event, Event::Sent { .. }) || applied.has_mended();
                let names = [
                    &applied.applied,
                    &applied.scaled,
                    &applied.loaded,
                    &applied.removed,
                ];
                self.services.extend(names.into_iter().flatten().cloned());
            }
            Event::Failed { problem, .. } => {
                let service = failure_of(problem).and_then(|failure| failure.service.clone());
                self.services.extend(service);
            }
            _ => {}
        }
    }

    /// Notes the webhook and the origin of the message while the store is open. Without this call, nothing is posted.
    pub fn address(&mut self, writing: &Writing, author: String, sources: Arc<dyn Sources>) {
        let mesh = &writing.loaded.mesh;
        let Some(node) = mesh.webhook_tester().or(mesh.nodes.values().next()) else {
            return;
        };
        let templates = Templates::new(mesh, with_recorded(mesh, sources));
        let values = secrets::current(mesh, &writing.state.provisions.secrets);
        let url = render_url(&templates, (mesh, node), WEBHOOK, values);
        // The client's errors would quote a login in the URL, or a value that is no URL.
        let url = url.map_err(|error| error.to_string()).and_then(|url| {
            Notify::check_url(&url)?;
            Ok(url)
        });
        self.url = Some(url);
        self.heading = match &writing.git {
            Some(git) => format!("{} at {}: {author}", mesh.title(), git.commit.short()),
            None => format!("{}: {author}", mesh.title()),
        };
    }

    /// Posts the result of `grid COMMAND`. The error is a cause without the URL.
    pub fn post(self, command: &str, exit_code: u8) -> Result<(), String> {
        let Some(url) = self.url.filter(|_| self.has_news) else {
            return Ok(());
        };
        let names = (self.services.iter()).filter(|name| !is_generated_service(name));
        let names: Vec<_> = names.map(ServiceName::as_str).collect();
        let services = match names.len() {
            0 => String::new(),
            1..=20 => format!(" for {}", names.join(", ")),
            count => format!(" for {count} services"),
        };
        let text = format!("{} ran `grid {command}`{services}", self.heading);
        match exit_code {
            0 => send(&url?, &format!("{text}: succeeded.")),
            code => send(&url?, &format!("{text}: failed with exit code {code}.")),
        }
    }
}

fn send(url: &str, text: &str) -> Result<(), String> {
    let request = Request::post(url)
        .header(CONTENT_TYPE, "application/json")
        .body(serde_json::json!({ "text": text }).to_string().into())
        .map_err(|error| error.to_string())?;
    let transport = HttpTransport::new(None);
    let exchange = async { tokio::time::timeout(TIMEOUT, transport.send(request)).await };
    let answer = block_on(exchange).map_err(|error| error.to_string())?;
    let answer = answer.map_err(|_| format!("no answer within {} s", TIMEOUT.as_secs()))?;
    answer.map(drop).map_err(|failure| match failure {
        // The server's message may repeat the URL.
        HttpFailure::Response { status, .. } => format!("HTTP {status}"),
        other => other.to_string(),
    })
}
