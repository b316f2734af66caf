//! `grid signals get`: reads the signals that a site serves to its gateways.
//!
//! In poll mode the client authenticates with the site's own identity, so the response includes signals polled from
//! peers. If the machine may have either of two identities, both are tried, newest first.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;

use camino::{Utf8Path, Utf8PathBuf};
use clap::Args;
use zeroize::Zeroizing;

use super::remote_overlay::RemoteOverlay;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{count, list};
use crate::cli::ui::{Line, Ui};
use crate::cli::view::{SignalView, SignalsView};
use crate::compose::rules::identities::{in_use, pins};
use crate::compose::site::authorities_pem;
use crate::mesh::{Mesh, Node, Signals};
use crate::ops::sites::sent_site;
use crate::provision::certificate;
use crate::signals::local::LocalSignals;
use crate::signals::reading::ResponseError;
use crate::signals::site::Pins;
use crate::site::{PollError, ReadError, ReadRequest, read};
use crate::types::{NodeName, PeerHost, PeerTrust, ProviderName, SignalMode};

/// Size limit for a certificate or key file.
const MAX_PEM_BYTES: u64 = 64 * 1024;

/// Arguments of `grid signals get`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid signals get atlas\n  \
        grid signals get atlas --target broker --json\n  \
        grid signals get eridanus --certificate eridanus.pem --key eridanus.key\n\n\
        In poll mode, connects to the machine's address on the signals port over mutual TLS, authenticates with the \
        site's own identity, and verifies the site's certificate. In gossip mode, where sites have no listener, reads \
        overlay.json through the machine's courier.")]
pub struct GetArguments {
    /// The machine
    #[arg(value_name = "NODE")]
    node: String,
    /// Show only this provider's signals
    #[arg(long, value_name = "PROVIDER")]
    target: Option<ProviderName>,
    /// Authenticate with this certificate (PEM) instead of the site's; required if the machine declares `pins`
    #[arg(long, value_name = "FILE", requires = "key", value_hint = clap::ValueHint::FilePath)]
    certificate: Option<Utf8PathBuf>,
    /// The certificate's key (PEM)
    #[arg(long, value_name = "FILE", requires = "certificate", value_hint = clap::ValueHint::FilePath)]
    key: Option<Utf8PathBuf>,
}

struct ClientIdentity {
    certificate: Vec<u8>,
    key: Zeroizing<Vec<u8>>,
}

struct Listener {
    mode: SignalMode,
    trust: PeerTrust,
    port: u16,
}

pub(super) fn get(context: &mut Context, arguments: &GetArguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let named = std::slice::from_ref(&arguments.node);
    let chosen = context.choose(&reading.folder, mesh, named)?;
    let mut chosen = chosen.iter();
    let (Some(name), None) = (chosen.next(), chosen.next()) else {
        return Err(CommandError::usage("specify exactly one machine"));
    };
    let (Some(node), Some(signals)) = (mesh.nodes.get(name), &mesh.signals) else {
        return Err(
            CommandError::failed("no sites: the declaration has no `[signals]` table")
                .hint("add a `[signals]` table and push to deploy a site daemon to every machine"),
        );
    };
    let listener = listener(context, &reading, node, signals)?;
    let response = match listener.mode {
        SignalMode::Poll => query(&reading, node, &listener, arguments)?,
        SignalMode::Gossip if arguments.certificate.is_some() => {
            return Err(CommandError::failed(format!(
                "cannot query {name} with `--certificate`: a site has no listener in gossip mode"
            )));
        }
        SignalMode::Gossip => {
            let overlay = RemoteOverlay::new(context, &reading, node, signals)?
                .read()?
                .overlay;
            LocalSignals::from_overlay(&overlay, arguments.target.as_ref())
        }
    };
    let missing = match arguments.target {
        None => missing_sites(mesh, name, &response),
        Some(_) => BTreeSet::new(),
    };
    print(context, name, &response)?;
    if !missing.is_empty() && !context.ui.json {
        let every = signals.settings.poll_interval_ms.duration();
        let cause = match listener.mode {
            SignalMode::Poll => format!(
                "has not polled them yet (it polls every {} s), cannot reach them",
                every.as_secs_f64()
            ),
            SignalMode::Gossip => format!(
                "has not heard from them yet, cannot reach them on UDP port {}",
                signals.swim.port
            ),
        };
        let text = format!(
            "no signals from {}: {name} {cause}, or their providers report no metrics",
            list(&missing)
        );
        let note = Line::note(text);
        context.ui.note(&note);
    }
    Ok(Exit::Done)
}

/// Other sites that have scrape targets but are missing from the response.
fn missing_sites(mesh: &Mesh, name: &NodeName, response: &LocalSignals) -> BTreeSet<NodeName> {
    let scraped = mesh
        .services
        .values()
        .filter(|service| service.metrics.is_some());
    let sites = scraped.flat_map(|service| &service.nodes);
    let is_shown = |site: &NodeName| response.rows.iter().any(|(row, _)| row.site == *site);
    sites
        .filter(|site| *site != name && !is_shown(site))
        .cloned()
        .collect()
}

/// The listener settings last sent to the site or, if those are unknown, the declared ones.
fn listener(
    context: &Context,
    reading: &Reading,
    node: &Node,
    signals: &Signals,
) -> Result<Listener, CommandError> {
    let machine = reading.state.fleet.get(&node.name);
    let sent = machine.and_then(|machine| machine.sent.as_ref());
    if let (Some(sent), false) = (sent, node.has_own_identity()) {
        let mut store = context.open_reading(&reading.folder, "signals get")?;
        if let Some(site) = sent_site(&mut store, &sent.manifest)? {
            return Ok(Listener {
                mode: site.mode,
                trust: site.trust,
                port: site.port,
            });
        }
    }
    Ok(Listener {
        mode: signals.mode.unwrap_or_default(),
        trust: signals.trust(),
        port: signals.port,
    })
}

fn query(
    reading: &Reading,
    node: &Node,
    listener: &Listener,
    arguments: &GetArguments,
) -> Result<LocalSignals, CommandError> {
    let world = reading.state.world(&reading.loaded.mesh);
    let name = &node.name;
    let failed = |why: &dyn std::fmt::Display| CommandError::failed(format!("{name}: {why}"));
    let host = PeerHost::new(node.host()).map_err(|e| failed(&e))?;
    let (pins, _) = pins(&world, node);
    let pins = Pins::new(pins).map_err(|e| failed(&e))?;
    let authorities = authorities_pem(&world);
    let mut refused = None;
    for identity in client_identities(reading, node, arguments)? {
        let request = ReadRequest {
            site: name.clone(),
            host: host.clone(),
            port: listener.port,
            trust: listener.trust,
            pins: pins.clone(),
            authorities: &authorities,
            certificate: &identity.certificate,
            key: &identity.key,
            target: arguments.target.clone(),
        };
        match read(&request) {
            Ok(response) => return Ok(response),
            Err(error) => refused = Some(error),
        }
    }
    let Some(error) = refused else {
        let why = match reading.state.identities.of(name) {
            None => "it has no identity",
            Some(_) => "its identity was minted but not delivered",
        };
        let error = CommandError::failed(format!("{name} is not a site yet: {why}"));
        return Err(error.hint(format!("run `grid push {name}`")));
    };
    let hint = hint(&error, name);
    let error = CommandError::new(Exit::Incomplete, error).context(format!(
        "failed to query {name} at {host} port {}",
        listener.port
    ));
    Err(hint.into_iter().fold(error, CommandError::hint))
}

/// Client identities to try: the files on the command line, or else each identity that the site may have.
fn client_identities(
    reading: &Reading,
    node: &Node,
    arguments: &GetArguments,
) -> Result<Vec<ClientIdentity>, CommandError> {
    let name = &node.name;
    if let (Some(certificate), Some(key)) = (&arguments.certificate, &arguments.key) {
        return Ok(vec![ClientIdentity {
            certificate: read_pem(certificate)?.to_vec(),
            key: read_pem(key)?,
        }]);
    }
    if node.has_own_identity() {
        return Err(CommandError::usage(format!(
            "{name} has an externally managed identity (`pins`), so grid has no client certificate for it"
        ))
        .hint(format!(
            "run `grid signals get {name} --certificate FILE --key FILE` with the certificate of the site or one of \
             its peers"
        )));
    }
    let state = &reading.state;
    let used = state.fleet.get(name).map(in_use).unwrap_or_default();
    let identity = state.identities.of(name);
    let generations = used.iter().rev().filter_map(|n| identity?.get(*n));
    generations
        .map(|generation| {
            let key = generation.key.pem()?;
            Ok(ClientIdentity {
                certificate: certificate::pem(&generation.certificate).into_bytes(),
                key: Zeroizing::new(key.expose().as_bytes().to_vec()),
            })
        })
        .collect()
}

fn read_pem(path: &Utf8Path) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    let failed = |why: &dyn std::fmt::Display| CommandError::usage(format!("{path}: {why}"));
    let mut bytes = Zeroizing::new(Vec::with_capacity(8 * 1024));
    // Check before opening, because opening a FIFO blocks until it has a writer.
    if !path.metadata().map_err(|e| failed(&e))?.is_file() {
        return Err(failed(&"not a file"));
    }
    std::fs::File::open(path)
        .and_then(|file| {
            file.take(MAX_PEM_BYTES.saturating_add(1))
                .read_to_end(&mut bytes)
        })
        .map_err(|e| failed(&e))?;
    if u64::try_from(bytes.len()).is_ok_and(|found| found <= MAX_PEM_BYTES) {
        Ok(bytes)
    } else {
        Err(failed(&format!(
            "file is larger than {MAX_PEM_BYTES} bytes, the limit for a certificate or key"
        )))
    }
}

fn hint(error: &ReadError, name: &NodeName) -> Option<String> {
    let ReadError::Answer(error) = error else {
        return None;
    };
    match error {
        PollError::Refused => Some(format!(
            "`grid site check --config FILE` on {name} shows the state of the site daemon"
        )),
        PollError::Identity(_) => Some(format!(
            "the site's certificate does not match the store: `grid push {name}` installs the current one"
        )),
        PollError::Transport(why)
            if why.contains("alert")
                && ["Certificate", "UnknownCA", "AccessDenied"]
                    .iter()
                    .any(|alert| why.contains(alert)) =>
        {
            Some(format!(
                "the site rejected the client certificate: `grid push {name}` updates the certificates that it trusts"
            ))
        }
        PollError::TooLarge(_) | PollError::Answer(ResponseError::Exposition(_)) => {
            Some("`--target PROVIDER` asks for the signals of one provider only".to_owned())
        }
        _ => None,
    }
}

pub(super) fn print(
    context: &mut Context,
    name: &NodeName,
    response: &LocalSignals,
) -> crate::cli::Result {
    let view = view(name, response);
    if context.ui.json {
        context.ui.json(&view, false)?;
        return Ok(Exit::Done);
    }
    if view.signals.is_empty() {
        context.ui.chat(&Line::of(format!("{name} has no signals")));
    }
    context.ui.results(&table(&context.ui, &view))?;
    if !view.left_out.is_empty() {
        let all: u64 = view.left_out.values().sum();
        let why: Vec<String> = view
            .left_out
            .iter()
            .map(|(reason, n)| format!("{reason} {n}"))
            .collect();
        let lines = count(usize::try_from(all).unwrap_or(usize::MAX), "invalid line");
        let text = format!("skipped {lines}: {}", why.join(", "));
        context.ui.note(&Line::note(text));
    }
    Ok(Exit::Done)
}

fn view(name: &NodeName, response: &LocalSignals) -> SignalsView {
    let signals = response.rows.iter().map(|(row, age)| SignalView {
        site: row.site.clone(),
        provider: row.provider.to_string(),
        metric: row.name.to_string(),
        labels: row
            .labels
            .iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
        value: row.value,
        age_ms: *age,
    });
    let refused = response.refused.iter().map(|(why, n)| (why.as_str(), n));
    let flaws = response.flaws.iter().map(|(why, n)| (why.as_str(), n));
    let mut left_out: BTreeMap<String, u64> = BTreeMap::new();
    for (why, n) in refused.chain(flaws) {
        let all = left_out.entry(why.to_owned()).or_default();
        *all = all.saturating_add(n);
    }
    SignalsView {
        site: name.clone(),
        signals: signals.collect(),
        left_out,
    }
}

/// Formats an age in whole units, since the `Date` header has one-second resolution.
fn age(ms: u64) -> String {
    match ms / 1000 {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3600),
    }
}

fn table(ui: &Ui, view: &SignalsView) -> Vec<Line> {
    let metric = |signal: &SignalView| {
        let labels: Vec<String> = signal
            .labels
            .iter()
            .map(|(name, value)| format!("{name}={value:?}"))
            .collect();
        if labels.is_empty() {
            signal.metric.clone()
        } else {
            format!("{}{{{}}}", signal.metric, labels.join(","))
        }
    };
    let rows = view.signals.iter().map(|signal| {
        vec![
            Line::of(&signal.site),
            Line::of(&signal.provider),
            Line::of(metric(signal)),
            Line::of(signal.value),
            Line::of(age(signal.age_ms)),
        ]
    });
    ui.table(
        &["site", "provider", "metric", "value", "age"],
        rows.collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::exposition::Limits;
    use crate::signals::local;

    #[test]
    fn an_oversized_response_suggests_filtering_by_provider() {
        let name = NodeName::new("atlas").unwrap();
        let too_large = ReadError::Answer(PollError::TooLarge(1));
        let hint = hint(&too_large, &name).unwrap();
        assert!(hint.contains("--target"), "{hint}");
    }

    #[test]
    fn table_escapes_control_characters_and_shows_ages() {
        let body = "x{grid_provider=\"pool\",grid_site=\"atlas\"} 7 784111775000\n\
                    x{grid_provider=\"pool\",grid_site=\"borealis\",m=\"\u{1b}[31m\u{202e}\"} 0.25 784111177000\n\
                    x{grid_provider=\"pool\",grid_site=\"At las\"} 1 784111777000\n";
        let date = Some("Sun, 06 Nov 1994 08:49:37 GMT");
        let response = local::read(body.as_bytes(), date, Limits::CONTRACT).unwrap();
        let view = view(&NodeName::new("atlas").unwrap(), &response);
        let ui = Ui::new(crate::cli::ui::Color::Never);
        let lines: String = table(&ui, &view)
            .iter()
            .map(|line| line.styled(None))
            .collect();
        let plain = anstream::adapter::strip_str(&lines).to_string();
        insta::assert_snapshot!(plain, @r#"
        SITE      PROVIDER  METRIC                     VALUE  AGE
        atlas     pool      x                          7      2 s
        borealis  pool      x{m="\u{1b}[31m\u{202e}"}  0.25   10 min
        "#);
        assert_eq!(view.left_out, BTreeMap::from([("site".to_owned(), 1)]));
        assert_eq!(
            [age(0), age(119_999), age(120_000), age(7_200_000)],
            ["0 s", "119 s", "2 min", "2 h"]
        );
    }
}
