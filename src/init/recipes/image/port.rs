//! Chooses the container's port for HTTP.

use crate::init::draft::Draft;
use crate::init::formats::dockerfile::Stage;
use crate::init::pattern::Search as _;
use crate::init::recipes::rails;
use crate::init::survey::Survey;

const USUAL_PORTS: [u16; 5] = [80, 3000, 5000, 8000, 8080];
/// SSH, mail, DNS, TLS, databases and debuggers.
const OTHER_PROTOCOLS: [u16; 14] = [
    21, 22, 25, 53, 443, 465, 587, 2222, 3306, 5005, 5432, 6379, 8443, 9229,
];
const WEB_SERVER: &str = "nginx(?::|$)|httpd|apache|caddy";

pub(super) fn declare(stage: &Stage, startup: &str, survey: &Survey, draft: &mut Draft) {
    let number = |text: &str| text.parse().ok().filter(|port| *port != 0);
    let name = ["APP_PORT", "HTTP_PORT"].into_iter().find(|name| {
        survey
            .variables
            .get(*name)
            .is_some_and(|variable| variable.is_read)
    });
    let name = name.unwrap_or("PORT");
    let variable = survey.variables.get(name);
    let exposed: Vec<_> = stage
        .ports
        .iter()
        .copied()
        .filter(|port| !OTHER_PROTOCOLS.contains(port))
        .collect();
    let in_command = startup
        .capture(r"(?:--port[ =]|(?:-b|--bind)[ =]*[\w.]*:)(\d+)")
        .and_then(number);
    let named = in_command
        .into_iter()
        .chain(variable.and_then(|variable| number(variable.deployed()?)));
    let named: Vec<_> = named
        .chain(
            survey
                .hosting
                .ports
                .iter()
                .copied()
                .filter(|port| !OTHER_PROTOCOLS.contains(port)),
        )
        .collect();
    let confirmed = named
        .iter()
        .chain(&USUAL_PORTS)
        .find(|port| exposed.contains(port));
    let stated = survey
        .kamal
        .as_ref()
        .and_then(|kamal| kamal.application_port());
    let port = stated
        .as_ref()
        .or(confirmed)
        .or(exposed.first())
        .or(named.first())
        .copied()
        .unwrap_or_else(|| {
            let usual = if stage.base.has_match(WEB_SERVER) {
                80
            } else if startup.has_match("uvicorn|fastapi") {
                8000
            } else {
                8080
            };
            variable
                .and_then(|variable| variable.values().find_map(number))
                .unwrap_or(usual)
        });
    draft.image.push(("port", port.to_string()));
    let is_guess = variable.is_none()
        && !startup.has_match("PORT|uvicorn|fastapi|gunicorn")
        && !stage.base.has_match(WEB_SERVER);
    let is_unknown = exposed.is_empty() && named.is_empty();
    if is_unknown && is_guess {
        draft.task(format!(
            "the container's port was not found: confirm {port} in `image.port`"
        ));
    } else if is_unknown {
        draft.assume(format!(
            "the container listens on port {port}, since no exposed port was found"
        ));
    } else if exposed.iter().any(|other| *other != port) && !named.contains(&port) {
        draft.task(format!("the image exposes several ports: confirm that {port} in `image.port` is the one for visitors"));
    } else {
        draft.assume(format!("the container's port {port} serves HTTP"));
    }
    // Rails's proxy listens on the exposed port, and passes another one to its server.
    let reads_port = (variable.is_some() || startup.contains("PORT")) && !rails::recognises(survey);
    if (exposed.is_empty() || reads_port)
        && survey.kamal.is_none()
        && variable.is_none_or(|variable| variable.image.is_none() || variable.production.is_some())
    {
        draft.set(name, &port.to_string());
    }
}
