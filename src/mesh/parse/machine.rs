//! Parses `[nodes.*]` and `[defaults]`.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};

use super::headers::{Section, explain_dotted_names};
use super::input::{Table, parse_name};
use super::items::Items;
use super::raw::{self, GatewayTls, application::OrTable};
use super::reader::read;
use super::strings::{LocalPath, Pin};
use super::{become_password, firewall, runtime};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{Become, CourierKind, Hold, Location, Node, SiteFiles};
use crate::types::{
    AbsolutePath, Digest, EndpointTls, GatewayEndpoint, MAX_PINS, MeshName, NodeName, PathError,
    Tag,
};

/// The context needed to resolve default and relative paths.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PathContext<'a> {
    /// The mesh name. `None` if missing or invalid, which has been reported.
    pub mesh: Option<&'a MeshName>,
    /// The absolute path of the declaration's directory.
    pub directory: &'a Utf8Path,
}

/// All machines.
pub(crate) struct Machines {
    /// The valid machines.
    pub nodes: BTreeMap<NodeName, Node>,
    /// The span of each machine's name, including invalid machines.
    pub declared: BTreeMap<NodeName, Span>,
    /// The span of each declared `address`.
    pub addresses: BTreeMap<NodeName, Span>,
    /// The declared pins and their spans, sorted by machine name.
    pub pins: Vec<(NodeName, Vec<(Digest, Span)>)>,
    /// The machines that inherit their hold from `[defaults]`.
    pub held_by_default: BTreeSet<NodeName>,
    /// The machines that declare no courier, directly or in `[defaults]`.
    pub without_courier: BTreeSet<NodeName>,
    /// The machines with each tag.
    pub tagged: BTreeMap<Tag, Vec<NodeName>>,
    /// Whether any machine, valid or not, lacks `firewall = false`.
    pub has_firewall: bool,
}

impl Machines {
    pub fn read(items: &Items<'_>, context: PathContext<'_>, problems: &mut Vec<Problem>) -> Self {
        let defaults = items
            .defaults
            .and_then(|input| read_raw(input.table("`defaults`"), problems))
            .unwrap_or_default();
        // Collected in name order, so that the maps can be built in bulk.
        let (mut declared, mut nodes) = (Vec::new(), Vec::new());
        let (mut addresses, mut written_pins) = (Vec::new(), Vec::new());
        let mut has_firewall = false;
        let mut held_by_default = BTreeSet::new();
        let mut without_courier = BTreeSet::new();
        let mut tagged: BTreeMap<Tag, Vec<NodeName>> = BTreeMap::new();
        let (before, all) = (problems.len(), Section::machines());
        for (name, input) in &items.nodes {
            let name = parse_name(name, *input, NodeName::new, problems);
            let raw = read_raw(all.table(*input), problems);
            let Some(name) = name else { continue };
            declared.push((name.clone(), input.key));
            let Some(raw) = raw else { continue };
            if raw.hold.is_none() && defaults.hold.is_some() {
                held_by_default.insert(name.clone());
            }
            let raw = raw.with_defaults(&defaults);
            has_firewall |= !matches!(raw.firewall, Some(OrTable::Short(false)));
            if raw.courier.is_none() {
                without_courier.insert(name.clone());
            }
            for tag in raw.tags.iter().flatten() {
                let members = tagged.entry(tag.clone()).or_default();
                members.push(name.clone());
            }
            if let Some(address) = &raw.address {
                addresses.push((name.clone(), address.span));
            }
            if let Some(pins) = &raw.pins {
                written_pins.push((name.clone(), pins_with_spans(pins, problems)));
            }
            if let Some(node) = node(name.clone(), input.key, raw, items, context, problems) {
                nodes.push((name, node));
            }
        }
        let found = problems.get_mut(before..).unwrap_or_default();
        explain_dotted_names::<raw::Node>(&items.nodes, found, "a machine", |name, full_name| {
            format!("write `[nodes.{name}]` with `address = \"{full_name}\"`")
        });
        Self {
            nodes: nodes.into_iter().collect(),
            declared: declared.into_iter().collect(),
            addresses: addresses.into_iter().collect(),
            pins: written_pins,
            held_by_default,
            without_courier,
            tagged,
            has_firewall,
        }
    }
}

fn read_raw(table: Result<Table<'_>, Problem>, problems: &mut Vec<Problem>) -> Option<raw::Node> {
    let table = table.map_err(|problem| problems.push(problem)).ok()?;
    let raw = read::<raw::Node>(table, problems)?;
    if let (Some(raw::Hold::Until(raw::HoldUntil { reason: None, .. })), Some(hold)) =
        (&raw.hold, table.get("hold"))
        && !problems.iter().any(|known| known.is_in(hold.span()))
    {
        problems.push(Problem::new(
            hold.key,
            "missing key `reason` in `hold`",
            "write `{ reason = \"…\", until = 2026-12-01 }`",
        ));
    }
    Some(raw)
}

fn node(
    name: NodeName,
    span: Span,
    raw: raw::Node,
    items: &Items<'_>,
    context: PathContext<'_>,
    problems: &mut Vec<Problem>,
) -> Option<Node> {
    let courier = raw.courier.unwrap_or(CourierKind::Ssh);
    let become_password = become_password::read(&raw, items, problems);
    let firewall = firewall::read(&raw, problems);
    let runtime_mirrors = runtime::mirrors(&raw, problems);
    Some(Node {
        name,
        address: raw.address.map(|host| host.value.0),
        port: raw.port.map(|port| port.0),
        user: raw.user.map(|login| login.0),
        identity: raw.identity.map(|path| identity(&path.value, context)),
        root: match courier {
            CourierKind::Manifests => directory(raw.folder, raw.root, span, context, problems)?,
            _ => {
                if let Some(directory) = raw.folder {
                    problems.push(Problem::new(
                        directory.span,
                        "`folder` requires `courier = \"manifests\"`",
                        "remove `folder` or change the courier; use `root` to set the directory for releases",
                    ));
                }
                root(raw.root, courier, context, problems)?
            }
        },
        become_root: match raw.become_root {
            Some(raw::Become::Sudo) => Some(Become::Sudo),
            Some(raw::Become::None) | None => None,
        },
        courier,
        tags: raw.tags.unwrap_or_default().into_iter().collect(),
        hold: raw.hold.map(|hold| match hold {
            raw::Hold::Reason(reason) => Hold {
                reason: reason.0,
                until: None,
            },
            raw::Hold::Until(hold) => Hold {
                reason: hold.reason.map(|reason| reason.0).unwrap_or_default(),
                until: hold.until.map(|day| day.0),
            },
        }),
        pins: pins(raw.pins),
        site: raw.site.and_then(|site| site_files(site, problems)),
        location: Location {
            region: raw.region,
            zone: raw.zone,
        },
        gateway: raw.gateway.and_then(|raw| gateway(raw, problems)),
        sync_timeout: raw
            .sync_timeout
            .map_or(Node::DEFAULT_SYNC_TIMEOUT, |limit| limit.0),
        runtime_mirrors,
        become_password,
        firewall,
    })
}

fn gateway(raw: At<raw::Gateway>, problems: &mut Vec<Problem>) -> Option<GatewayEndpoint> {
    let span = raw.span;
    let table = match raw.value {
        raw::Gateway::Address(address) => {
            return Some(GatewayEndpoint {
                address: address.0,
                tls: None,
            });
        }
        raw::Gateway::Table(table) => table,
    };
    let mut error = |message: &str, help: &str| {
        // Do not also report an invalid key as missing.
        if !problems.iter().any(|known| known.is_in(span)) {
            problems.push(Problem::new(span, message, help));
        }
        None
    };
    let Some(address) = table.address else {
        return error(
            "missing key `address` in `gateway`",
            "write `{ address = \"gateway.example.net:443\", … }`",
        );
    };
    let tls = match (table.tls, table.server_name) {
        (None, None) => None,
        (Some(GatewayTls::Plaintext), None) => Some(EndpointTls::Plaintext),
        (Some(GatewayTls::Mutual), Some(server_name)) => Some(EndpointTls::Mutual { server_name }),
        (Some(GatewayTls::Mutual), None) => {
            return error(
                "mutual TLS requires the name in the gateway's certificate",
                "add `serverName = \"…\"`",
            );
        }
        (None | Some(GatewayTls::Plaintext), Some(_)) => {
            return error(
                "`serverName` requires mutual TLS",
                "add `tls = \"mutual\"`, or remove `serverName`",
            );
        }
    };
    Some(GatewayEndpoint {
        address: address.0,
        tls,
    })
}

fn site_files(raw: At<raw::SiteFiles>, problems: &mut Vec<Problem>) -> Option<SiteFiles> {
    let raw::SiteFiles { certificate, key } = raw.value;
    if let (Some(certificate), Some(key)) = (certificate, key) {
        return Some(SiteFiles { certificate, key });
    }
    if !problems.iter().any(|known| known.is_in(raw.span)) {
        problems.push(Problem::new(
            raw.span,
            "`site` requires `certificate` and `key`",
            "write `{ certificate = \"/…\", key = \"/…\" }`",
        ));
    }
    None
}

fn pins(raw: Option<At<Vec<At<Pin>>>>) -> BTreeSet<Digest> {
    let raw = raw.map(|raw| raw.value).unwrap_or_default();
    raw.into_iter().map(|pin| pin.value.0).collect()
}

/// The pins with their spans. Reports a problem unless there are one or two.
fn pins_with_spans(raw: &At<Vec<At<Pin>>>, problems: &mut Vec<Problem>) -> Vec<(Digest, Span)> {
    if !(1..=MAX_PINS).contains(&raw.value.len()) {
        problems.push(Problem::new(
            raw.span,
            "a site must have one pin, or two during certificate renewal",
            "omit `pins` if grid issues the identity",
        ));
    }
    let pins = raw.value.iter();
    pins.map(|pin| (pin.value.0, pin.span)).collect()
}

/// Resolves a key path: `~/` is the operator's home directory, and relative paths start at the declaration.
fn identity(path: &LocalPath, context: PathContext<'_>) -> Utf8PathBuf {
    let home = path.0.strip_prefix("~/").and_then(|below| {
        let home = Utf8PathBuf::from_path_buf(std::env::home_dir()?).ok()?;
        Some(home.join(below))
    });
    home.unwrap_or_else(|| context.directory.join(&path.0))
}

/// The output directory of the `manifests` courier, which is stored as the machine's root.
fn directory(
    written: Option<At<LocalPath>>,
    root: Option<At<LocalPath>>,
    machine: Span,
    context: PathContext<'_>,
    problems: &mut Vec<Problem>,
) -> Option<AbsolutePath> {
    if let Some(root) = root {
        problems.push(Problem::new(
            root.span,
            "`root` cannot be used with `courier = \"manifests\"`",
            "use `folder` to set the output directory",
        ));
    }
    let Some(written) = written else {
        problems.push(Problem::new(
            machine,
            "`courier = \"manifests\"` requires an output directory",
            "add `folder = \"…\"`, relative to the declaration",
        ));
        return None;
    };
    let path = &written.value.0;
    let read = if path.starts_with('/') {
        AbsolutePath::new(path)
    } else {
        AbsolutePath::new(context.directory.as_str()).and_then(|directory| directory.join(path))
    };
    read.map_err(|error| problems.push(Problem::bare(written.span, format!("`folder`: {error}"))))
        .ok()
}

fn root(
    written: Option<At<LocalPath>>,
    courier: CourierKind,
    context: PathContext<'_>,
    problems: &mut Vec<Problem>,
) -> Option<AbsolutePath> {
    let read = match &written {
        None => AbsolutePath::new(&format!(
            "/var/lib/grid/{}",
            context.mesh.map_or("mesh", MeshName::as_str)
        )),
        Some(path) if path.value.0.starts_with('/') => AbsolutePath::new(&path.value.0),
        Some(path) if courier == CourierKind::Local => {
            AbsolutePath::new(context.directory.as_str())
                .and_then(|directory| directory.join(&path.value.0))
        }
        Some(path) => {
            problems.push(Problem::new(
                path.span,
                "`root` must be an absolute path for a machine reached over SSH",
                "a relative `root` requires `courier = \"local\"`",
            ));
            return None;
        }
    };
    read.map_err(|error| {
        let is_fs_root = error == PathError::Empty;
        let span = written.map_or(Span::new(0, 0..0), |path| path.span);
        problems.push(Problem {
            help: is_fs_root.then(|| {
                "use a dedicated directory like \"/opt/grid\"; grid may delete anything in it"
                    .to_owned()
            }),
            ..Problem::bare(
                span,
                if is_fs_root {
                    "`root` cannot be `/`".to_owned()
                } else {
                    format!("`root`: {error}")
                },
            )
        });
    })
    .ok()
}
