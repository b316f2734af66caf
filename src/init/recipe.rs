//! Chooses the recipe for a project, and completes its draft. Nothing is written here.

use camino::Utf8Path;

use super::draft::{Command, Draft};
use super::formats::kamal::{FILE as KAMAL_FILE, Kamal};
use super::kamal;
use super::needs::{
    build_arguments, build_gaps, compose_gaps, environment, health, processes, redis, storage,
};
use super::placement::{Flags, Placement};
use super::project::Project;
use super::questions::{Answers, Question, Topic};
use super::recipes::{django, example, go, image, laravel, node, python, rails, static_site};
use super::stack::{self, Stack};
use super::survey::{Image, Survey};
use super::variables::Role;
use crate::types::MeshName;

pub(crate) const RECIPES: [&str; 8] = [
    "dockerfile",
    "django",
    "rails",
    "python",
    "static",
    "node",
    "laravel",
    "go",
];
/// These recipes yield to any image.
const LAST_RESORTS: [&str; 2] = ["laravel", "go"];

/// Stands for a command that only the user knows. `grid check` names it.
pub(crate) const PLACEHOLDER: &str = "FILL-IN";

/// Every file that a recipe may add to the project.
pub(crate) const RECIPE_FILES: [&str; 9] = [
    "grid_go.sh",
    "grid_middleware.py",
    "grid_nginx.conf",
    "grid_php_fpm.conf",
    "grid_prepare.sh",
    "grid_requirements.txt",
    "grid_ruby.sh",
    "grid_server.sh",
    "grid_settings.py",
];

/// A result of a recipe, besides its services.
#[derive(Debug)]
pub(crate) enum RecipeOutput {
    Fact(String),
    Assumption(String),
    /// Work that is left to the user.
    Task(String),
    File {
        path: &'static str,
        content: String,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Proposal {
    /// The machines, secrets and services in TOML, if an application is declared.
    pub tables: Option<String>,
    /// The line of `[mesh]` for machines that meet over public addresses, or nothing.
    pub encrypt: &'static str,
    pub findings: Vec<RecipeOutput>,
    /// Each is also among the tasks.
    pub questions: Vec<Question>,
}

/// A recipe that runs the project without an image.
struct Recipe {
    name: &'static str,
    recognises: fn(&Survey) -> bool,
    declare: fn(&Survey, &str, &mut Draft),
    /// `None` if none of the project's code runs after the build.
    command: Option<fn(&str, &Survey) -> Command>,
}

/// The first that recognises a project is used.
const NATIVE: [Recipe; 7] = [
    Recipe {
        name: "django",
        recognises: |survey| survey.django.is_some(),
        declare: django::declare,
        command: Some(|line, _| python::command(line)),
    },
    Recipe {
        name: "rails",
        recognises: rails::recognises,
        declare: |survey, _, draft| rails::declare(survey, draft),
        command: Some(|line, _| rails::command(line)),
    },
    Recipe {
        name: "python",
        recognises: python::recognises,
        declare: |survey, _, draft| python::declare(survey, draft),
        command: Some(|line, _| python::command(line)),
    },
    Recipe {
        name: "static",
        recognises: static_site::recognises,
        declare: static_site::declare,
        command: None,
    },
    Recipe {
        name: "node",
        recognises: node::recognises,
        declare: |survey, _, draft| node::declare(survey, draft),
        command: Some(node::command),
    },
    Recipe {
        name: "laravel",
        recognises: laravel::recognises,
        declare: laravel::declare,
        command: Some(|line, _| laravel::command(line)),
    },
    Recipe {
        name: "go",
        recognises: go::recognises,
        declare: |survey, _, draft| go::declare(survey, draft),
        command: Some(go::command),
    },
];

/// Fails if the flags are incomplete, or do not suit the project.
pub(crate) fn propose(
    directory: &Utf8Path,
    mesh: &MeshName,
    flags: Flags<'_>,
    answers: &Answers,
) -> Result<Proposal, String> {
    let has_flags = flags.login.or(flags.domain).or(flags.recipe).is_some()
        || answers.topics().next().is_some();
    if !has_flags && !directory.join(KAMAL_FILE).exists() {
        return Ok(Proposal::default());
    }
    let root = Project::open(directory);
    let kamal = Kamal::read(&root);
    let placement = Placement::new(flags, kamal.as_ref());
    let Some(missing) = placement.missing_flags() else {
        let draft = draft((directory, &root), &placement, flags.recipe, answers)
            .map_err(|problem| with_failures(problem, &root))?;
        return Ok(draft.finish(mesh, &placement));
    };
    if has_flags {
        return Err(with_failures(
            format!("the application also needs {missing}"),
            &root,
        ));
    }
    let advice = kamal.map(|_| format!("Kamal's {KAMAL_FILE} lacks a plain host or domain: to declare its application, delete mesh.toml and repeat the command with {missing}"));
    let tasks = root.take_failures().into_iter().chain(advice);
    Ok(Proposal {
        tables: None,
        encrypt: "",
        findings: tasks.map(RecipeOutput::Task).collect(),
        questions: Vec::new(),
    })
}

fn with_failures(message: String, root: &Project) -> String {
    [message]
        .into_iter()
        .chain(root.take_failures())
        .collect::<Vec<_>>()
        .join(": ")
}

fn draft(
    (directory, root): (&Utf8Path, &Project),
    placement: &Placement,
    chosen: Option<&str>,
    answers: &Answers,
) -> Result<Draft, String> {
    let (mut survey, mut draft) = (Survey::new(root, None, answers), Draft::default());
    draft.answers = answers.clone();
    let web_service = answers.get(Topic::WebService);
    if let Some(name) = web_service
        && stack::web_candidates(root, &survey.compose).is_empty()
    {
        return Err(format!(
            "found no Compose service {name} in the directory {directory}"
        ));
    }
    let chosen = chosen.or(web_service.map(|_| "dockerfile"));
    let is_allowed = |name| chosen.is_none_or(|chosen| chosen == name);
    let native = NATIVE
        .iter()
        .filter(|recipe| is_allowed(recipe.name))
        .filter(|recipe| recipe.command.is_some() || !answers.has(Topic::WebCommand))
        // Any project can be a static site, since the user can fill in its build.
        .find(|recipe| chosen == Some("static") || (recipe.recognises)(&survey));
    let builds = image::candidates(root, &survey);
    let image = match builds.first() {
        _ if !is_allowed("dockerfile") => None,
        Some(build) => {
            let arguments = build_arguments::values(root, &survey, build);
            Some(Image::read(root, build.clone(), arguments))
        }
        None => stack::published_image(root, &survey.compose).map(Image::named),
    };
    let image = image.filter(|image| {
        native.is_none_or(|recipe| LAST_RESORTS.contains(&recipe.name))
            || survey.kamal.is_some()
            || prefers_image(root, image, &survey, &mut draft)
    });
    let mut runs_code = true;
    if image.is_some() {
        survey = Survey::new(root, image, answers);
    }
    if let Some(kamal) = &survey.kamal {
        kamal::declare_variables(kamal, &survey, placement.domain(), &mut draft);
    }
    if survey.image.is_some() {
        build_arguments::protect_variables(root, &survey, placement.domain(), &mut draft);
        image::declare(root, &survey, &mut draft);
    } else if let Some(recipe) = native {
        (recipe.declare)(&survey, placement.domain(), &mut draft);
        if chosen.is_none()
            && recipe.name == "python"
            && survey.hosting.web.is_none()
            && node::server(&survey).is_some()
        {
            draft.task("package.json starts a server too: if that is the application, delete mesh.toml and add `--recipe node`");
        }
        match recipe.command {
            Some(command) => processes::declare(&survey, command, &mut draft),
            None => runs_code = false,
        }
    } else if let Some(name) = chosen {
        return Err(format!(
            "found no {name} project in the directory {directory}"
        ));
    } else {
        example::declare(&survey, &mut draft);
    }
    reject_unused(answers, runs_code, &draft)?;
    storage::check_answer(&survey)?;
    if runs_code {
        processes::report(&survey, &mut draft);
        health::declare(&survey, &mut draft);
        redis::declare(&survey, &mut draft);
        storage::declare(&survey, &mut draft);
    }
    build_arguments::declare(root, &survey, placement.domain(), &mut draft);
    if let Some(kamal) = &survey.kamal {
        kamal::declare(kamal, root, &survey, placement, &mut draft);
    }
    if runs_code {
        environment::declare(&survey, placement.domain(), &mut draft);
    }
    if survey.image.is_some() || native.is_some() {
        build_gaps::report(root, &survey, &mut draft);
    }
    if let Some(kamal) = &survey.outranked_kamal {
        kamal::report_outranked(kamal, &mut draft);
    }
    compose_gaps::report(root, &survey, &mut draft);
    for failure in root.take_failures() {
        draft.task(format!("{failure}; the declaration does not cover it"));
    }
    Ok(draft)
}

/// An answer that the recipe cannot follow must not be dropped in silence.
fn reject_unused(answers: &Answers, runs_code: bool, draft: &Draft) -> Result<(), String> {
    let is_unused = |topic| match topic {
        Topic::Database => answers.engine() != draft.database,
        Topic::DatabaseVariable => draft.database.is_none(),
        _ => !runs_code && !answers.is_none(topic),
    };
    match answers.topics().find(|topic| is_unused(*topic)) {
        Some(topic) => Err(format!("`{}` does not suit the project", topic.flag())),
        None => Ok(()),
    }
}

/// Whether a project that another recipe recognises should run in `image`.
fn prefers_image(root: &Project, image: &Image, survey: &Survey, draft: &mut Draft) -> bool {
    let Some(file) = image.build().map(|build| &build.file) else {
        return false;
    };
    let stack = Stack::new(root, &survey.compose, Some(image));
    let runs_development_server = stack
        .web
        .as_ref()
        .is_some_and(|web| web.command_line().contains("runserver"));
    let has_server =
        image.stage.has_command() || (image.starts_itself(&stack) && !runs_development_server);
    let reads_url = survey
        .with_role(Role::Database("uri"))
        .any(|(_, variable)| variable.is_read);
    let cause = if file.contains('/') {
        "it is in a subdirectory"
    } else if survey.django.is_some() && !reads_url {
        // The web service could keep its data inside the container.
        "no read of DATABASE_URL was found"
    } else if survey.django.is_some() && !has_server {
        "it has no start command"
    } else {
        return true;
    };
    draft.assume(format!(
        "{file} is not used, since {cause}: \
         to use it, delete mesh.toml and add `--recipe dockerfile`"
    ));
    false
}
