//! Parses `packages`, `setup` and `listen`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::application::commands;
use super::raw::{self, application::OrTable};
use super::read_error::quoted;
use super::service::Draft;
use super::service::Drafts;
use super::service_settings::span_of;
use crate::kinds::{Provider, Traits};
use crate::mesh::SecretSource;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::FilePath;
use crate::mesh::model::setup::{Listener, Setup};
use crate::types::{SecretName, is_loopback};
use std::collections::BTreeMap;

/// The listener follows once `provides` and `files` are read.
pub(super) fn read(raw: &raw::Service, problems: &mut Vec<Problem>) -> Setup {
    let mut packages = BTreeSet::new();
    for package in &raw.packages {
        if !is_package_name(&package.value) {
            problems.push(Problem::new(
                package.span,
                format!("invalid package name {}", quoted(&package.value)),
                "write one name per string, without a version or a pattern",
            ));
        }
        packages.insert(package.value.clone());
    }
    let timeout = raw.limits.as_ref().and_then(|limits| limits.setup.as_ref());
    Setup {
        packages: packages.into_iter().collect(),
        commands: commands("setup", raw.setup.as_ref(), problems),
        timeout_seconds: timeout.map(|limit| limit.0.as_secs()),
        ..Setup::default()
    }
}

/// apt would take a trailing hyphen as a request to remove the package.
fn is_package_name(name: &str) -> bool {
    name.len() <= 128
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !name.ends_with('-')
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "+._:-".contains(c))
}

/// The server that grid opens to its consumers, if any.
pub(crate) fn listener(
    draft: &Draft<'_>,
    listen: Option<&OrTable<bool, raw::application::Listen>>,
    problems: &mut Vec<Problem>,
) -> Option<Listener> {
    let networks = match listen {
        Some(OrTable::Short(false)) => return None,
        Some(OrTable::Table(listen)) => listen.from.as_slice(),
        _ => &[],
    };
    let server = match local_server(draft) {
        Some(server) if listen.is_some() || listens_by_default(draft) => server,
        // An invalid `provides` has been reported.
        None if listen.is_some()
            && draft.provides.is_some() == draft.service.provides.is_some() =>
        {
            let message =
                "`listen` requires a postgresql, mysql or redis provider without `via` or `client`";
            problems.push(Problem::bare(span_of(draft, "listen"), message));
            return None;
        }
        _ => return None,
    };
    let provides = draft.service.provides.as_ref()?;
    if provides.host.as_deref().is_some_and(is_loopback) {
        return None;
    }
    if !server.admits_by_address && !networks.is_empty() {
        let message = "`listen.from` is supported only for postgresql";
        problems.push(Problem::bare(span_of(draft, "listen"), message));
    }
    let networks = networks.iter().map(network);
    let networks =
        networks.filter_map(|parsed| parsed.map_err(|problem| problems.push(problem)).ok());
    Some(Listener {
        needs_admin_password: server.needs_admin_password,
        admits_by_address: server.admits_by_address,
        networks: networks.collect(),
    })
}

pub(super) fn validate_redis_data(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    if let Some(provides) = &draft.service.provides
        && provides.provider.holds_keys()
        && let Some(obstacle) = draft.service.obstacle_to_redis_data()
    {
        let message = format!("`data = true` {obstacle}");
        problems.push(Problem::bare(span_of(draft, "provides"), message));
    }
}

/// Completes the facts about the provider's server, once `provides` and `files` are read.
pub(crate) fn describe_server(draft: &mut Draft<'_>, has_listen: bool) {
    let provides = draft.service.provides.as_ref();
    let is_direct = provides.is_some_and(|provides| provides.runs.via.is_none())
        && has_packaged_server(draft)
        && draft.service.application.run.is_empty();
    draft.service.setup = Setup {
        has_server_unit: is_direct,
        has_loopback_server: has_loopback_server(draft),
        is_left_closed: !has_listen && is_left_closed(draft),
        installs_server: installs_server(draft),
        secures_server: is_direct && listens_by_default(draft),
        ..draft.service.setup.clone()
    };
}

fn is_left_closed(draft: &Draft<'_>) -> bool {
    local_server(draft).is_some() && has_packaged_server(draft) && !listens_by_default(draft)
}

fn has_loopback_server(draft: &Draft<'_>) -> bool {
    let provides = draft.service.provides.as_ref();
    let host = provides.and_then(|provides| provides.host.as_deref());
    host.is_some_and(is_loopback) && local_server(draft).is_some() && installs_server(draft)
}

/// Gives each Redis server that grid opens a generated admin password, unless it has one. grid sets no other server's.
pub(crate) fn generate_admin_passwords(
    drafts: &mut Drafts<'_>,
    secrets: &mut BTreeMap<SecretName, SecretSource>,
    problems: &mut Vec<Problem>,
) {
    for draft in drafts.values_mut() {
        let (span, is_owned) = (
            span_of(draft, "provides"),
            draft.service.setup.sets_admin_password(),
        );
        let may_be_owned = is_owned || may_lack_redis_configuration(draft);
        let Some(provider) = draft
            .service
            .provides
            .as_mut()
            .map(|provides| &mut provides.provider)
        else {
            continue;
        };
        match provider.kind().admin_secret().map(|name| secrets.get(name)) {
            Some(Some(SecretSource::Generated(_))) if !may_be_owned => problems.push(Problem::new(
                span,
                "`admin.secret` is generated, but grid does not set this server's password",
                "read the server's password with `env`, `file` or `command`",
            )),
            None if is_owned => match (provider, SecretName::new(&format!("grid-admin-{}", draft.service.name))) {
                (Provider::Redis(redis), Ok(name)) => {
                    redis.set_default_admin(name.clone());
                    secrets.entry(name).or_insert(SecretSource::Generated(32));
                }
                _ => problems.push(Problem::new(
                    span,
                    "the server's default user needs a password before the server listens on the network",
                    "add `admin = { user = \"default\", secret = \"NAME\" }`",
                )),
            },
            _ => {}
        }
    }
}

/// The kind of the provider, if its server runs directly on the machine.
fn local_server(draft: &Draft<'_>) -> Option<Traits> {
    let provides = draft.service.provides.as_ref()?;
    let table = draft.table?.get("provides")?.table("").ok()?;
    if provides.runs.via.is_some() || table.get("client").is_some() {
        return None;
    }
    Some(provides.provider.traits()).filter(|traits| traits.starts_closed)
}

/// Whether `packages` installs a provider's server, which the service does not start by itself.
fn has_packaged_server(draft: &Draft<'_>) -> bool {
    installs_server(draft) && draft.service.apply.is_none()
}

fn installs_server(draft: &Draft<'_>) -> bool {
    let is_server = |package: &String| {
        let name = package.trim_end_matches(|c: char| c.is_ascii_digit() || "-.".contains(c));
        let name = name.strip_suffix("-server").unwrap_or(name);
        let name = name.trim_end_matches(|c: char| c.is_ascii_digit());
        [
            "postgresql",
            "mariadb",
            "mysql",
            "default-mysql",
            "redis",
            "valkey",
            "rabbitmq",
        ]
        .contains(&name)
    };
    draft.service.setup.packages.iter().any(is_server)
}

/// Whether the server is packaged, and the service does not configure it by itself.
fn listens_by_default(draft: &Draft<'_>) -> bool {
    let is_configuration = |path: &str| {
        let ends = [
            "/pg_hba.conf",
            "/redis.conf",
            "/valkey.conf",
            "/rabbitmq.conf",
            ".cnf",
        ];
        ends.iter().any(|end| path.ends_with(end))
    };
    let has_own_rules = draft.service.files.iter().any(
        |file| matches!(&file.path, FilePath::Absolute(path) if is_configuration(path.as_str())),
    );
    // Otherwise a checkout without that source would use a generated password, which the server does not have.
    has_packaged_server(draft) && !has_own_rules && !may_lack_redis_configuration(draft)
}

fn may_lack_redis_configuration(draft: &Draft<'_>) -> bool {
    ["/etc/redis/redis.conf", "/etc/valkey/valkey.conf"]
        .into_iter()
        .any(|path| draft.may_lack(path.into()))
}

pub(super) fn network(entry: &At<String>) -> Result<String, Problem> {
    let text = entry.value.as_str();
    let (address, length) = text
        .split_once('/')
        .map_or((text, None), |(address, length)| (address, Some(length)));
    let parsed = address.parse::<IpAddr>().ok().and_then(|address| {
        let bits: u8 = if address.is_ipv4() { 32 } else { 128 };
        let length = length.map_or(Some(bits), |length| length.parse().ok())?;
        (length <= bits).then(|| format!("{address}/{length}"))
    });
    let hint = "write an address or a network, like \"10.0.0.0/24\"";
    parsed.ok_or_else(|| {
        Problem::new(
            entry.span,
            format!("invalid network {}", quoted(text)),
            hint,
        )
    })
}
