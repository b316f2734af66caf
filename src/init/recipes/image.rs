//! A project with a Dockerfile, or with an image in Compose, runs in that image.
//! The recipe of its framework adds variables and data.

mod commands;
mod mounts;
mod port;
mod source;
mod startup;
mod workers;

pub(crate) use self::source::{candidates, dockerfiles, report_other_files, report_unused_scripts};
use self::startup::Startup;
use super::{django, laravel, node, python, rails};
use crate::init::draft::{Check, Draft};
use crate::init::formats::compose::Build;
use crate::init::formats::dockerfile::Stage;
use crate::init::formats::kamal::Kamal;
use crate::init::needs::{database, listed};
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::survey::{ImageSource, Survey};
use crate::mesh::corrections::string;

pub(crate) fn declare(root: &Project, survey: &Survey, candidates: &[Build], draft: &mut Draft) {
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
    let others = listed(candidates.iter().skip(1).map(|other| &other.file));
    if !others.is_empty() {
        draft.task(format!(
            "no service runs {others}: add one for each image that production needs"
        ));
    }
    let stage = &image.stage;
    let startup = Startup::read(stage, survey);
    port::declare(stage, &startup.code, survey, draft);
    if stage.has_healthcheck && survey.kamal.is_none() {
        draft.found("its HEALTHCHECK, which is the check");
        draft.check = Check::Image;
    }
    declare_framework(stage, &startup.code, survey, draft);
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

fn declare_framework(stage: &Stage, startup: &str, survey: &Survey, draft: &mut Draft) {
    if laravel::recognises(survey) {
        laravel::configure(survey, draft);
    }
    if rails::recognises(survey) {
        rails::configure(survey, draft);
    } else if let Some(settings) = &survey.django {
        django::declare_in_image(settings, survey, draft);
    } else if stage.base.has_match("(?:^|/)node(?:[:@]|$)")
        || startup.has_match(r"\A(?:node|npm|yarn|pnpm) ")
    {
        node::configure(survey, draft);
    } else if survey.requirements.source.is_some() {
        python::declare_database(survey, draft);
    } else {
        database::declare(survey, draft);
    }
}
