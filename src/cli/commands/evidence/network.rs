//! `grid evidence` for a `GridNetwork`, read from a cluster or from kubectl's JSON output.

use ::kube::api::ListParams;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{hint_stale, note_gossip, process_table};
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::{Line, TextStyle};
use crate::cli::view::NetworkEvidenceView;
use crate::evidence::network::{AgesStatus, CONDITION_TYPE, NetworkEvidence};
use crate::evidence::storage::NetworkStatusStore;
use crate::kube::client::{Cluster, request};
use crate::kube::network::KIND;
use crate::types::runtime;
use crate::types::{ObjectName, SignalMode};

pub(super) struct Network {
    pub name: String,
    evidence: NetworkEvidence,
    uses_gossip: bool,
}

impl Network {
    /// Parses a resource or a list of resources. Returns `None` for input that is not a Kubernetes object.
    pub(super) fn from_json(bytes: &[u8], origin: &str) -> Result<Option<Self>, CommandError> {
        let value: Value = serde_json::from_slice(bytes).unwrap_or_default();
        if value.get("kind").is_none() {
            return Ok(None);
        }
        let items = value.get("items").and_then(Value::as_array);
        Self::only(
            items.map_or(std::slice::from_ref(&value), Vec::as_slice),
            origin,
        )
        .map(Some)
    }

    fn only(resources: &[Value], origin: &str) -> Result<Self, CommandError> {
        let is_network = |resource: &&Value| resource.get("kind").is_some_and(|kind| kind == KIND);
        let mut networks = resources.iter().filter(is_network);
        let resource = networks
            .next()
            .ok_or_else(|| CommandError::failed(format!("no GridNetwork in {origin}")))?;
        if networks.next().is_some() {
            return Err(
                CommandError::failed(format!("more than one GridNetwork in {origin}")).hint(
                    "to read one, run `kubectl get gridnetwork NAME -o json | grid evidence -`",
                ),
            );
        }
        let name = resource.pointer("/metadata/name").and_then(Value::as_str);
        let evidence = NetworkEvidence::from_resource(resource).map_err(|error| {
            CommandError::new(Exit::Failed, error)
                .context(format!("invalid GridNetwork status in {origin}"))
        })?;
        Ok(Self {
            name: name.unwrap_or_default().to_owned(),
            evidence,
            uses_gossip: resource.get("spec").is_some_and(uses_gossip),
        })
    }

    /// Prints the evidence and returns whether it is clean.
    pub(super) fn show(
        &self,
        context: &mut Context,
        kube_context: Option<&str>,
    ) -> Result<bool, CommandError> {
        if self.uses_gossip {
            note_gossip(&mut context.ui, "`spec.signalTransport.mode`");
        }
        let view = NetworkEvidenceView::new(&self.name, &self.evidence, Timestamp::now());
        if context.ui.json {
            context.ui.json(&view, false)?;
            return Ok(view.is_clean());
        }
        let mut lines = summary(&view);
        lines.extend(process_table(&context.ui, &view.processes));
        context.ui.results(&lines)?;
        if let Some(written) = &view.written {
            context.ui.note(&Line::note(format!(
                "the stored condition {} is out of date",
                written.reason
            )));
        }
        let target = format!("--context {}", kube_context.unwrap_or("NAME"));
        hint_stale(&mut context.ui, &view.processes, &target);
        Ok(view.is_clean())
    }
}

fn uses_gossip(spec: &Value) -> bool {
    let mode = spec
        .pointer("/signalTransport/mode")
        .and_then(Value::as_str);
    mode.is_none_or(|mode| mode == SignalMode::Gossip.as_str())
}

fn summary(view: &NetworkEvidenceView) -> Vec<Line> {
    let heading = Line::new().look(TextStyle::Strong, format!("{}  ", view.network));
    let Some(condition) = &view.condition else {
        return vec![heading.plain("no gateway process has reported yet")];
    };
    let style = match condition.status {
        AgesStatus::True => TextStyle::Bad,
        AgesStatus::False => TextStyle::Good,
        AgesStatus::Unknown => TextStyle::Warn,
    };
    vec![
        heading
            .look(TextStyle::Strong, CONDITION_TYPE)
            .plain("  ")
            .look(style, format!("{:?}", condition.status))
            .plain(format!(
                "  {}  since {}",
                condition.reason, condition.last_transition_time
            )),
        Line::of(&condition.message),
    ]
}

/// A connection to a cluster, with its only network.
pub(super) struct Connection {
    pub network: Network,
    cluster: Cluster,
    runtime: Runtime,
}

impl Connection {
    pub(super) fn open(context: &str, group: Option<&ObjectName>) -> Result<Self, CommandError> {
        // The store blocks this thread, so its requests need a worker.
        let runtime = runtime::background("kubernetes").map_err(|error| {
            CommandError::failed(format!("failed to start the async runtime: {error}"))
        })?;
        let cluster = runtime.block_on(Cluster::connect(Some(context), group))?;
        let params = ListParams::default().limit(2);
        let list = runtime.block_on(request(
            "list GridNetworks",
            cluster.networks().list(&params),
        ))?;
        let resources: Vec<Value> = list.iter().map(|object| json!(object)).collect();
        let network = Network::only(&resources, &format!("context {context}"))?;
        Ok(Self {
            network,
            cluster,
            runtime,
        })
    }

    /// Storage that works until the connection is dropped.
    pub(super) fn store(&self) -> NetworkStatusStore {
        NetworkStatusStore::new(
            self.cluster.networks(),
            &self.network.name,
            self.runtime.handle().clone(),
        )
        .with_stale(self.network.evidence.marked_stale())
    }
}
