//! Chooses the request that the balancer repeats every two seconds. A real page could open a session each time.

use crate::init::draft::{Check, Draft};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    match survey.kamal.as_ref().map(|kamal| kamal.health_path()) {
        Some(path) if path.has_match(r"\A/[\w./?=&-]*\z") => draft.check = Check::Path(path),
        Some(_) => draft.task("Kamal's health path is not a plain path: confirm `check`"),
        None => {}
    }
    let stated = survey
        .hosting
        .health_path
        .as_ref()
        .filter(|path| path.has_match(r"\A/[\w./-]+\z"));
    match (&draft.check, stated, eager_session_library(survey)) {
        (Check::Path(_), ..) | (Check::Image, _, None) => {}
        (_, Some(path), _) => draft.check = Check::Path(path.clone()),
        (_, None, Some(library)) => {
            draft.task(format!(
                "{library} stores a session for every request, so the balancer only tests the port: \
                 for `web.overlap`, add a route without a session, and put its path in `check.http`"
            ));
            draft.check = Check::Connection;
        }
        (_, None, None) => {
            // A file keeps errors out of the application's log.
            if survey
                .project
                .first("public/robots.txt static/robots.txt")
                .is_some()
            {
                draft.check = Check::AnyAnswer("/robots.txt");
            }
            draft.assume("the application is healthy if it answers, and / has no server error");
        }
    }
}

/// A library that saves even an unused session, whatever the path.
fn eager_session_library(survey: &Survey) -> Option<&'static str> {
    let library = ["express-session", "@fastify/session"]
        .into_iter()
        .find(|name| survey.uses(name))?;
    survey
        .search("saveUninitialized", r"saveUninitialized\W+false")
        .is_empty()
        .then_some(library)
}
