//! A project with a Dockerfile, or with an image in Compose, runs in that image.
//! The recipe of its framework adds variables and data.

mod commands;
mod mounts;
mod port;
mod source;
mod startup;

pub(crate) use self::source::candidates;
use self::startup::Startup;
use super::{django, laravel, node, python, rails};
use crate::init::draft::{Check, Draft};
use crate::init::formats::kamal::Kamal;
use crate::init::needs::{database, listed};
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::questions::Topic;
use crate::init::stack;
use crate::init::survey::{ImageSource, Survey};
use crate::mesh::corrections::string;

pub(crate) fn declare(root: &Project, survey: &Survey, draft: &mut Draft) {
    let Some(image) = &survey.image else {
        return;
    };
    match &image.source {
        ImageSource::Build(build) => {
            draft.found(if build.file.contains('/') {
                format!("a Dockerfile, {}", build.file)
            } else {
                format!("a {}", build.file)
            });
            source::declare(root, build, draft);
            let is_clone = survey.kamal.as_ref().is_some_and(Kamal::builds_from_clone);
            if is_clone {
                draft.image.push(("gitignore", "true".to_owned()));
            }
            source::inspect_context(root, build, &image.dockerfile, is_clone, draft);
        }
        ImageSource::Name(name) => {
            draft.found(format!("the image {name} in Compose"));
            draft.image.push(("name", string(name)));
        }
    }
    ask_for_service(root, survey, draft);
    let stage = &image.stage;
    let startup = Startup::read(stage, survey);
    port::declare(stage, &startup.code, survey, draft);
    if stage.has_healthcheck && survey.kamal.is_none() {
        draft.found("its HEALTHCHECK, which is the check");
        draft.check = Check::Image;
    }
    declare_framework(root, &startup.code, survey, draft);
    // These servers trust X-Forwarded-Proto only from 127.0.0.1, but requests come from the container's own address.
    if ["gunicorn", "uvicorn", "fastapi"]
        .iter()
        .any(|name| survey.uses(name) || startup.code.contains(name))
    {
        draft.set("FORWARDED_ALLOW_IPS", "*");
    }
    commands::declare(stage, &startup, survey, draft);
    mounts::declare(root, survey, draft);
}

fn ask_for_service(root: &Project, survey: &Survey, draft: &mut Draft) {
    let candidates = stack::web_candidates(root, &survey.compose);
    // Without a build, a service that the stack does not follow is a tool beside the project's Dockerfile.
    let is_unrelated =
        survey.stack.web.is_none() && candidates.iter().all(|service| service.build.is_none());
    if candidates.len() < 2 || is_unrelated {
        return;
    }
    let names = listed(candidates.iter().map(|service| &service.name));
    let doubt = format!("several Compose services may be the web service ({names})");
    let visited = (candidates.iter()).find(|service| stack::has_visitors(service, &survey.compose));
    let guess = visited.or(candidates.first());
    let guess = guess.map(|service| service.name.as_str());
    draft.ask(Topic::WebService, guess, doubt);
}

fn declare_framework(root: &Project, startup: &str, survey: &Survey, draft: &mut Draft) {
    let base = survey.stage().map_or("", |stage| &stage.base);
    if laravel::recognises(survey) {
        laravel::declare_in_image(root, survey, draft);
    } else if rails::recognises(survey) {
        rails::configure(survey, draft);
    } else if let Some(settings) = &survey.django {
        django::declare_in_image(settings, survey, draft);
    } else if base.has_match("(?:^|/)node(?:[:@]|$)")
        || startup.has_match(r"\A(?:node|npm|yarn|pnpm) ")
    {
        node::configure(survey, draft);
    } else if survey.requirements.source.is_some() {
        python::declare_database(survey, draft);
    } else {
        database::declare(survey, draft);
    }
}
