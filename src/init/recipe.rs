//! Chooses the recipe for a project, and completes its draft. Nothing is written here.

use camino::Utf8Path;

use super::Site;
use super::draft::{Command, Draft};
use super::needs::{environment, processes, redis, storage};
use super::project::Project;
use super::recipes::{django, example, image, node, python, rails};
use super::survey::Survey;
use super::variables::Role;
use crate::types::MeshName;

pub(crate) const RECIPES: [&str; 5] = ["dockerfile", "django", "rails", "python", "node"];

/// Stands for a command that only the user knows. `grid check` names it.
pub(crate) const PLACEHOLDER: &str = "FILL-IN";

/// A result of a recipe, besides its services.
#[derive(Debug)]
pub(crate) enum Finding {
    Fact(String),
    Assumption(String),
    /// Work that is left to the user.
    Task(String),
    File {
        path: &'static str,
        content: String,
    },
}

#[derive(Debug)]
pub(crate) struct Proposal {
    pub services: String,
    pub findings: Vec<Finding>,
}

/// A recipe that runs the project without an image.
struct Recipe {
    name: &'static str,
    recognises: fn(&Survey) -> bool,
    declare: fn(&Survey, &str, &mut Draft),
    command: fn(&str) -> Command,
}

/// The first that recognises a project is used.
const NATIVE: [Recipe; 4] = [
    Recipe {
        name: "django",
        recognises: |survey| survey.django.is_some(),
        declare: django::declare,
        command: python::command,
    },
    Recipe {
        name: "rails",
        recognises: rails::recognises,
        declare: |survey, _, draft| rails::declare(survey, draft),
        command: rails::command,
    },
    Recipe {
        name: "python",
        recognises: python::recognises,
        declare: |survey, _, draft| python::declare(survey, draft),
        command: python::command,
    },
    Recipe {
        name: "node",
        recognises: node::recognises,
        declare: |survey, _, draft| node::declare(survey, draft),
        command: node::command,
    },
];

/// Fails only if the `chosen` recipe does not recognise the project.
pub(crate) fn propose(
    directory: &Utf8Path,
    mesh: &MeshName,
    site: Site<'_>,
    chosen: Option<&str>,
) -> Result<Proposal, String> {
    let (root, mut draft) = (Project::open(directory), Draft::default());
    let mut survey = Survey::new(&root, None);
    let is_allowed = |name| chosen.is_none_or(|chosen| chosen == name);
    let native = NATIVE
        .iter()
        .find(|recipe| is_allowed(recipe.name) && (recipe.recognises)(&survey));
    let builds = image::candidates(&root);
    let build = builds.first().filter(|build| {
        is_allowed("dockerfile")
            && (native.is_none() || prefers_image(&build.file, &survey, &mut draft))
    });
    if let Some(build) = build {
        survey = Survey::new(&root, Some(build.clone()));
        image::declare(&root, &survey, &builds, &mut draft);
    } else if let Some(recipe) = native {
        (recipe.declare)(&survey, site.domain, &mut draft);
        processes::declare(&survey, recipe.command, &mut draft);
    } else if let Some(name) = chosen {
        let mut causes = vec![format!(
            "found no {name} project in the directory {directory}"
        )];
        causes.extend(root.take_failures());
        return Err(causes.join(": "));
    } else {
        example::declare(&survey, &mut draft);
    }
    redis::declare(&survey, &mut draft);
    storage::declare(&survey, &mut draft);
    environment::declare(&survey, site.domain, &mut draft);
    for failure in root.take_failures() {
        draft.task(format!("{failure}; the declaration does not cover it"));
    }
    Ok(draft.finish(mesh, site))
}

/// Whether a project that another recipe recognises should run in the image of `file`.
fn prefers_image(file: &str, survey: &Survey, draft: &mut Draft) -> bool {
    let reads_url = survey
        .with_role(Role::Database("uri"))
        .any(|(_, variable)| variable.is_read);
    let cause = if file.contains('/') {
        "it is in a subdirectory"
    } else if survey.django.is_some() && !reads_url {
        // The site could keep its data inside the container.
        "the settings ignore DATABASE_URL"
    } else {
        return true;
    };
    draft.assume(format!(
        "{file} is not used, since {cause}: \
         to use it, delete mesh.toml and add `--recipe dockerfile`"
    ));
    false
}
