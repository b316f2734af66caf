//! Applies `web` to the service that answers the requests.

use super::ports::derived_port;
use crate::mesh::application::ProcessName;
use crate::mesh::drain::{Drain, DrainMethod};
use crate::mesh::parse::raw::web::{ProcessChoice, Web};
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::service::Draft;
use crate::mesh::web::{DRAIN_SECONDS, Overlap, Pages, Route, WebProcess, route_key};
use crate::types::{MeshName, ScrapeUrl, ServiceName};

const MAX_PAGES: usize = 16;
const MAX_PATH_BYTES: usize = 2048;

/// Sets the port, the check and the drain of the service itself. An error has a message and a hint.
pub(super) fn configure(
    draft: &mut Draft<'_>,
    mesh: &MeshName,
    web: &Web,
    route: &Route,
    via: &ServiceName,
) -> Result<(), (String, &'static str)> {
    let error = |message: &str, hint| Err((message.to_owned(), hint));
    let (key, service) = (route_key(mesh, &draft.service.name), &mut draft.service);
    let method = DrainMethod::Haproxy {
        backend: key.clone(),
        is_managed: true,
    };
    if service
        .drain
        .replace(Drain {
            via: via.clone(),
            method,
            timeout_seconds: route.drain_seconds.unwrap_or(DRAIN_SECONDS),
        })
        .is_some()
    {
        return error(
            "`web` and `drain` cannot both be set",
            "`web` drains through its own balancer",
        );
    }
    let application = &mut service.application;
    let daemons: Vec<_> = application
        .run
        .iter()
        .filter(|(_, process)| process.schedule.is_none())
        .collect();
    let is_selected = |name: &ProcessName| match &web.process {
        Some(ProcessChoice(wanted)) => wanted.as_ref() == Some(name),
        None => daemons.len() == 1 || name.as_str() == "web",
    };
    let selected = daemons.iter().find(|(name, _)| is_selected(name));
    let socket = selected.and_then(|(_, process)| process.socket.as_ref());
    let process = selected
        .filter(|_| socket.is_none())
        .map(|(name, _)| (*name).clone());
    let derived = derived_port(&key);
    let fixed = web
        .port
        .map(|port| port.0)
        .or(socket.and_then(|socket| socket.rsplit(':').next()?.parse().ok()));
    let is_named = matches!(web.process, Some(ProcessChoice(Some(_))));
    let is_outside_run = matches!(web.process, Some(ProcessChoice(None)));
    if is_outside_run && fixed.is_none() {
        return error(
            "`web.process = false` needs `web.port`",
            "set it to the port of the daemon that answers the requests",
        );
    }
    if is_outside_run && application.container_port().is_some() {
        return error(
            "`web.process = false` leaves no process for `image.port`",
            "remove one of the two keys",
        );
    }
    if (process.is_none() && fixed.is_none()) || (selected.is_none() && is_named) {
        return error(
            "`web` finds no process that listens on `$PORT`",
            "name it in `web.process`, or set `web.port`",
        );
    }
    if selected.is_some_and(|(_, process)| process.is_single) {
        return error(
            "the process that serves `web` cannot have `everywhere = false`",
            "remove the key, or place the service on one machine",
        );
    }
    let has_own_port = application.container_port().is_some();
    let uses_healthcheck =
        has_own_port && application.http_check.is_none() && service.check.is_none();
    if process.is_some() && !has_own_port && application.env.contains_key("PORT") {
        return error(
            "`web` sets `PORT`",
            "move the value from `env` to `web.port`",
        );
    }
    let port = fixed.unwrap_or(derived);
    if let Some(path) = &draft.metrics_path {
        let url = ScrapeUrl::new(&format!("http://127.0.0.1:{port}{path}"));
        let invalid = |cause| {
            (
                format!("`metrics`: {cause}"),
                "write a path like \"/metrics\"",
            )
        };
        service.metrics = Some(url.map_err(invalid)?);
    }
    let check = application
        .http_check
        .as_mut()
        .filter(|check| check.url.starts_with('/'));
    if web.overlap && (process.is_none() || (check.is_none() && !uses_healthcheck)) {
        return error(
            "`overlap` needs a process without `socket`, and a check that it can send to either instance",
            "write `check = { http = \"/\" }`, with a path only",
        );
    }
    if let Some(check) = check {
        check.url.insert_str(0, &format!("http://127.0.0.1:{port}"));
        let hosts = route.hosts();
        for (name, value) in [
            ("host", hosts.first().map_or("localhost", String::as_str)),
            ("x-forwarded-proto", route.scheme()),
        ] {
            check
                .headers
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }
    if let Some(file) = service
        .persist
        .iter()
        .find(|path| web.overlap && !path.is_directory)
    {
        return Err((
            format!("with `overlap`, two instances would write the persistent file {file}"),
            "remove `overlap`: requests then wait during a restart",
        ));
    }
    let overlap = web.overlap.then_some(Overlap {
        port: derived + 1,
        hop_port: derived + 2,
        drain_seconds: route.drain_seconds,
    });
    application.web = Some(WebProcess {
        process,
        port,
        overlap,
        pages: pages(web, route)?,
    });
    service.add_overlap_packages();
    Ok(())
}

fn pages(web: &Web, route: &Route) -> Result<Option<Pages>, (String, &'static str)> {
    let paths = web.pages.clone().unwrap_or_default();
    if paths.len() > MAX_PAGES {
        return Err((
            format!("`web.pages` has more than {MAX_PAGES} pages"),
            "every check requests all of them, so list only the main ones",
        ));
    }
    for path in &paths {
        let is_plain = path
            .chars()
            .all(|c| c.is_ascii_graphic() && !"#{}".contains(c));
        if !path.starts_with('/') || !is_plain {
            return Err((
                format!("`web.pages`: invalid path {}", quoted(path)),
                "write a percent-encoded path without the domain, like \"/login\"",
            ));
        }
        if path.len() > MAX_PATH_BYTES {
            return Err((
                format!("`web.pages`: a path exceeds {MAX_PATH_BYTES} bytes"),
                "list a shorter one",
            ));
        }
    }
    Ok((!paths.is_empty()).then(|| Pages {
        paths,
        domains: route.hosts(),
        scheme: route.scheme().to_owned(),
    }))
}
