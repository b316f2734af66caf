//! Warns of the running deployment, and names the parts of Kamal's file that the declaration does not cover.

use std::collections::BTreeSet;

use serde_json::Value;

use super::report_all;
use crate::init::draft::{Draft, label};
use crate::init::formats::document::Document as _;
use crate::init::formats::kamal::{AccessoryKind, FILE, Kamal, is_literal};
use crate::init::needs::database::Engine;
use crate::init::needs::listed;
use crate::init::placement::Placement;
use crate::init::project::{Project, file_name};

/// The keys of each table that are declared, have a task of their own, or concern only Kamal's way of deploying.
const COVERED: [(&str, &str); 4] = [
    (
        "",
        "accessories aliases allow_empty_roles asset_path builder env healthcheck hooks_output image minimum_version \
         output primary_role proxy registry require_destination retain_containers run_directory secrets_path servers \
         service ssh sshkit stop_timeout volumes",
    ),
    (
        "/builder",
        "arch args cache context dockerfile driver local multiarch remote secrets target",
    ),
    ("/healthcheck", "interval path port"),
    ("/ssh", "log_level port user"),
];
const COVERED_IN_PROXY: &str = "app_port healthcheck host hosts ssl";
const COVERED_IN_ROLE: &str = "asset_path cmd env hosts options proxy stop_timeout traefik";
/// The settings that take their defaults if ERB computes them.
const LITERALS: [&str; 10] = [
    "/builder/arch",
    "/builder/context",
    "/builder/dockerfile",
    "/builder/target",
    "/env",
    "/env/clear",
    "/primary_role",
    "/proxy/app_port",
    "/ssh/port",
    "/ssh/user",
];
const COUNTERPARTS: [(&str, &str); 6] = [
    ("boot", "rollout"),
    ("deploy_timeout", "limits.check"),
    ("drain_timeout", "web.drain_timeout"),
    ("proxy.forward_headers", "web.proxies"),
    ("proxy.response_timeout", "web.timeout"),
    ("ssh.keys", "identity"),
];

pub(super) fn report_hosts(kamal: &Kamal, placement: &Placement, draft: &mut Draft) {
    if !kamal.is_deployed() {
        return;
    }
    let hosts = match listed(kamal.web.hosts.iter().filter(|host| is_literal(host))) {
        hosts if hosts.is_empty() => "Kamal's hosts".to_owned(),
        hosts => hosts,
    };
    draft.task(format!("kamal-proxy has ports 80 and 443 of {hosts}, and accessories may have others: stop them before a push there"));
    if draft.database.and_then(Engine::server).is_some()
        || draft.redis.is_some()
        || kamal.has_accessory(AccessoryKind::Rabbitmq)
        || !draft.persist.is_empty()
    {
        draft.task("the new database and volumes start empty: copy the data as in docs/tasks/recipes.md, \"Moving from Kamal\"");
    }
    // With another machine in --host, Kamal's layout does not apply.
    if placement
        .hosts
        .iter()
        .any(|host| kamal.web.hosts.contains(host))
    {
        let declared: BTreeSet<_> = placement.hosts.iter().collect();
        for role in kamal.other_roles.iter().chain([&kamal.web]) {
            if role.hosts.iter().collect::<BTreeSet<_>>() != declared {
                let text = format!(
                    "each machine of app runs all its processes, but Kamal's role {} has the hosts",
                    role.name
                );
                report_all(draft, &text, &role.hosts);
            }
        }
    }
}

pub(super) fn report(kamal: &Kamal, root: &Project, placement: &Placement, draft: &mut Draft) {
    report_roles(kamal, draft);
    report_proxy(kamal, placement, draft);
    report_keys(kamal, draft);
    if kamal.has_logic {
        draft.task("Kamal's file has lines of ERB, which are not run: confirm the values of any condition or loop");
    }
    let hooks = root
        .shared(".kamal/hooks/*")
        .filter(|file| !file.ends_with(".sample") && !file_name(file).starts_with('.'));
    report_all(
        draft,
        "Kamal's hooks are not run, so move their work to `setup`, `migrate` or your CI",
        hooks,
    );
    let mut unread: Vec<_> = root.shared("fly.toml *compose*prod*.y*ml").collect();
    if kamal.files.len() == 1 {
        unread.extend(
            root.shared("config/deploy.*.yml")
                .filter(|file| !file.contains("staging")),
        );
    }
    report_all(
        draft,
        "these files are not read, so add any of their settings that production needs",
        unread,
    );
}

/// Names the contents of a file that gave way to Compose or `fly.toml`.
pub(crate) fn report_outranked(kamal: &Kamal, draft: &mut Draft) {
    let text = format!(
        "Kamal's {FILE} has no host yet, so add any of these settings that production needs"
    );
    let roles = kamal
        .other_roles
        .iter()
        .map(|role| format!("servers.{}", role.name));
    let accessories = kamal
        .accessories
        .iter()
        .map(|accessory| format!("accessories.{}", accessory.name));
    let variables = kamal
        .variables()
        .into_keys()
        .filter(|name| !draft.is_set(name));
    let mut settings: Vec<_> = roles.chain(accessories).chain(variables).collect();
    settings.extend(kamal.document.texts("/volumes"));
    report_all(draft, &text, settings);
}

fn report_roles(kamal: &Kamal, draft: &mut Draft) {
    if kamal.web.table.get("cmd").is_some() && kamal.web.command().is_none() {
        draft.task(format!(
            "Kamal's role {} has no plain `cmd`: set `run.web`",
            kamal.web.name
        ));
    }
    for role in &kamal.other_roles {
        if !draft.workers.contains_key(&label(&role.name)) {
            draft.task(format!(
                "Kamal's role {} is not declared: add its command to `run`, or a service if it takes requests",
                role.name
            ));
        }
    }
}

fn report_proxy(kamal: &Kamal, placement: &Placement, draft: &mut Draft) {
    if kamal.web.table.get("proxy") == Some(&Value::Bool(false)) {
        draft.task(format!(
            "Kamal's role {} has no proxy: confirm `web` and `check`",
            kamal.web.name
        ));
    }
    let (kept, others): (Vec<_>, Vec<_>) = kamal
        .domains()
        .into_iter()
        .partition(|domain| placement.domains.contains(domain));
    let secrets = kamal
        .proxy
        .text_entries("/ssl")
        .into_iter()
        .map(|(_, name)| name);
    report_all(
        draft,
        "to keep Kamal's certificate, replace `web.email` by `web.certificate` and `web.key`, with the secrets",
        secrets.filter(|name| !name.contains(' ')),
    );
    if kept.is_empty() {
        return;
    }
    report_all(
        draft,
        "`web.domains` lacks these hosts of Kamal's proxy",
        others,
    );
    if !matches!(
        kamal.proxy.get("ssl"),
        Some(Value::Bool(true) | Value::Object(_))
    ) {
        draft.task("Kamal's proxy does not have `ssl: true`: behind another proxy, replace `web.email` by `https = false` and `proxies`");
    }
}

fn report_keys(kamal: &Kamal, draft: &mut Draft) {
    let mut pointers = uncovered("/proxy", &kamal.proxy, COVERED_IN_PROXY);
    for (pointer, covered) in COVERED {
        let table = kamal.document.pointer(pointer).unwrap_or(&Value::Null);
        pointers.extend(uncovered(pointer, table, covered));
    }
    for role in kamal.other_roles.iter().chain([&kamal.web]) {
        pointers.extend(uncovered(
            &format!("/servers/{}", role.name),
            &role.table,
            COVERED_IN_ROLE,
        ));
    }
    let computed = LITERALS
        .into_iter()
        .filter(|pointer| kamal.document.text(pointer) != kamal.literal(pointer));
    pointers.extend(computed.map(str::to_owned));
    let keys = pointers.iter().map(|pointer| {
        let key = pointer.trim_start_matches('/').replace('/', ".");
        match COUNTERPARTS.iter().find(|(name, _)| *name == key) {
            Some((_, own)) => format!("{key} (see `{own}`)"),
            None => key,
        }
    });
    report_all(draft, "these settings of Kamal are not declared", keys);
}

fn uncovered(pointer: &str, table: &Value, covered: &str) -> Vec<String> {
    let keys = table.entries("").into_iter().map(|(key, _)| key);
    keys.filter(|key| {
        !key.starts_with("x-") && !covered.split(' ').any(|known| known == key.as_str())
    })
    .map(|key| format!("{pointer}/{key}"))
    .collect()
}
