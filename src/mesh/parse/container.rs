//! Parses the keys that describe a service's containers: their network, their directories and their provider.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::raw::{self, application::NetworkMode};
use super::service::{Draft, Drafts};
use super::service_settings::span_of;
use crate::kinds;
use crate::mesh::FilePath;
use crate::mesh::application::unit_prefix;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::image::{MAX_MOUNTS, PrivateNetwork};
use crate::types::is_loopback;
use crate::types::{Command, MeshName};

/// The first `test` creates the network, and the first `check` waits for a server to initialise its data.
const FIRST_START: Duration = Duration::from_secs(120);

/// Runs its arguments as root in the container `$0`. After a rename of the process, the accounts are loaded while the
/// container still has its former name.
const ENTER: &str = r#"engine='podman --events-backend file'
for path in "/run/grid-containers/$0/" "/run/grid-containers/${0%.*}".*/ "$0"; do [ ! -d "$path" ] || break; done
name=$(basename "$path")
! docker container inspect "$name" >/dev/null 2>&1 || engine=docker
exec $engine exec --interactive --user 0 "$name" "$@""#;
/// Logs in as the administrator that the variables of the official images create.
const LOG_IN: &str = "[ -z \"$POSTGRES_USER\" ] || export PGUSER=\"$POSTGRES_USER\"
export MYSQL_PWD=\"${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}\"
exec \"$@\"";

/// `None` for the machine's network.
pub(super) fn network(
    table: &raw::application::Image,
) -> Result<Option<PrivateNetwork>, &'static str> {
    let port = table.port.map(|port| port.0);
    let host_ports: Vec<_> = table.host_ports.iter().map(|port| port.0).collect();
    let is_private = table
        .network
        .map_or(port.is_some(), |mode| mode == NetworkMode::Private);
    if table.publish.is_some() && port.is_none() {
        return Err("`publish` needs `port`");
    }
    if !is_private && (port.is_some() || !host_ports.is_empty()) {
        return Err("`port` and `host_ports` need a private network");
    }
    if host_ports.len() > super::service_settings::MAX_ENTRIES {
        return Err("`host_ports` may have at most 64 entries");
    }
    if port.is_some_and(|port| host_ports.contains(&port)) {
        return Err("`host_ports` cannot have the container's own `port`");
    }
    let publish = table.publish.as_ref().map(|text| listen_address(&text.0));
    let network = PrivateNetwork {
        port,
        publish: publish.transpose()?,
        host_ports,
    };
    Ok(is_private.then_some(network))
}

fn on_loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

fn listen_address(text: &str) -> Result<SocketAddr, &'static str> {
    let address = text.parse().map(on_loopback).or_else(|_| text.parse());
    let valid = address.ok().filter(|address| address.port() > 0);
    valid.ok_or("`publish` must be a port, or an IP address with a port")
}

/// The entries of `key`, which are directories in the container, as relative paths.
pub(super) fn directories(
    key: &str,
    entries: &[At<String>],
    problems: &mut Vec<Problem>,
) -> Vec<At<String>> {
    let mut directories = Vec::new();
    for entry in entries {
        match entry.value.strip_prefix('/') {
            Some(path) if path.ends_with('/') && !path.contains(':') => directories.push(At {
                value: path.to_owned(),
                span: entry.span,
            }),
            _ => problems.push(
                Problem::new(
                    entry.span,
                    format!("`{key}`: invalid path for a service with `image`"),
                    "write a directory in the container, like \"/app/media/\"",
                )
                .corrected(corrected_directory(&entry.value)),
            ),
        }
    }
    directories
}

/// A relative path has no correction, since the image's working directory is unknown. Nor has a file.
fn corrected_directory(entry: &str) -> Option<String> {
    let is_file = !entry.ends_with('/') && camino::Utf8Path::new(entry).extension().is_some();
    ((entry.starts_with('/') || entry.contains(":/")) && !is_file)
        .then(|| crate::mesh::corrections::directory(entry, true))
}

/// Sets the defaults that depend on the other keys of a service. Runs after `web` is expanded.
pub(crate) fn expand(drafts: &mut Drafts<'_>, mesh: &MeshName) {
    for draft in drafts.values_mut() {
        if draft.service.application.network().is_some() {
            publish_by_default(draft);
            extend_timeouts(draft);
            draft.service.add_network_packages();
        }
        // A new volume may need a restart of the running version.
        if draft.service.application.image.is_some() && !draft.service.persist.is_empty() {
            extend_test_timeout(draft);
        }
        if is_administered_inside(draft) {
            administer_inside(draft, mesh);
        }
    }
}

/// Whether the service's table `table` has `key`.
pub(super) fn declares(draft: &Draft<'_>, table: &str, key: &str) -> bool {
    let table = draft
        .table
        .and_then(|service| service.get(table)?.table("").ok());
    table.is_some_and(|table| table.get(key).is_some())
}

/// `web` and `provides` have ports of their own.
fn publish_by_default(draft: &mut Draft<'_>) {
    let application = &mut draft.service.application;
    let network = application
        .image
        .as_mut()
        .and_then(|image| image.network.as_mut());
    if let Some(network) = network
        && application.web.is_none()
        && draft.provides.is_none()
    {
        network.publish = network.publish.or(network.port.map(on_loopback));
    }
}

fn extend_test_timeout(draft: &mut Draft<'_>) {
    if !declares(draft, "limits", "test") {
        draft.service.min_test_timeout = FIRST_START;
    }
}

fn extend_timeouts(draft: &mut Draft<'_>) {
    extend_test_timeout(draft);
    if !declares(draft, "limits", "check") && draft.provides.is_some() {
        draft.service.limits.check = FIRST_START;
    }
}

/// Whether the provider's server is in the container, and the declaration names no other way to administer it.
fn is_administered_inside(draft: &Draft<'_>) -> bool {
    let (Some(image), Some(provides)) = (&draft.service.application.image, &draft.service.provides)
    else {
        return false;
    };
    let has = |key: &str| declares(draft, "provides", key);
    // On the machine's network, the machine's own client reaches the server's port, but not its Unix socket.
    let needs_socket = provides.provider.traits().has_schemas
        && !has("admin")
        && draft.service.setup.packages.is_empty();
    kinds::is_built_in(provides.provider.name())
        && !["via", "client", "as", "rabbitmqctl"].into_iter().any(has)
        && (image.port().is_some() || needs_socket)
}

fn administer_inside(draft: &mut Draft<'_>, mesh: &MeshName) {
    let service = &mut draft.service;
    let (Some(provides), Some(process)) =
        (&mut service.provides, service.application.main_process())
    else {
        return;
    };
    let container = format!("{}{process}", unit_prefix(mesh, &service.name));
    let words = [
        "sh",
        "-c",
        ENTER,
        container.as_str(),
        "sh",
        "-c",
        LOG_IN,
        "grid",
    ];
    provides.runs.via = Command::new(words.map(str::to_owned).to_vec()).ok();
    service.is_administered_inside = true;
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let application = &draft.service.application;
    let Some(network) = application.network() else {
        return;
    };
    let mut refuse = |key: &str, message: &str, hint: &str| {
        problems.push(Problem::new(span_of(draft, key), message, hint));
    };
    let provides = draft.service.provides.as_ref();
    let provides_here =
        provides.is_some_and(|provides| provides.host.as_deref().is_none_or(is_loopback));
    if network.port.is_none() && (application.web.is_some() || provides_here) {
        refuse(
            "image",
            "`web` and `provides` need a port in a private network",
            "set `image.port`",
        );
    }
    if network.port.is_some() && application.main_process().is_none() {
        refuse(
            "image",
            "`image.port` belongs to no process",
            "name the process that listens `web`",
        );
    }
    if network.port.is_some() && is_open_redis(draft) {
        refuse(
            "provides",
            "the server's default user needs a password before the server listens on the network",
            "set `host = \"127.0.0.1\"`, or give the server a password and declare it in `admin`",
        );
    }
    let mounts: Vec<_> = draft
        .service
        .files
        .iter()
        .filter_map(|file| match &file.path {
            FilePath::Absolute(path) => Some(path.as_str()),
            FilePath::Release(_) => None,
        })
        .collect();
    if mounts.len() > MAX_MOUNTS || mounts.iter().any(|path| path.contains(':')) {
        let message = format!(
            "a container takes at most {MAX_MOUNTS} files at absolute paths, and none with a colon"
        );
        refuse("files", &message, "copy them in the Containerfile");
    }
}

fn is_open_redis(draft: &Draft<'_>) -> bool {
    draft.service.provides.as_ref().is_some_and(|provides| {
        provides.provider.traits().needs_admin_password
            && !provides.host.as_deref().is_some_and(is_loopback)
            && !declares(draft, "provides", "admin")
    })
}
