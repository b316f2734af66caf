//! Installs a Python project's libraries in their locked versions, and adds those of grid_requirements.txt.

use crate::init::draft::{Command, Dependencies, Draft};
use crate::init::formats::requirements::Requirements;
use crate::init::needs::runtime;
use crate::init::survey::Survey;

const ADDITIONS: &str = "grid_requirements.txt";

/// Libraries without a wheel, with the packages that their compilation needs.
const COMPILED: [(&str, &[&str]); 6] = [
    ("mysqlclient", &["pkg-config", "libmariadb-dev"]),
    ("psycopg2", &["libpq-dev"]),
    ("psycopg-c", &["libpq-dev"]),
    ("python-ldap", &["libldap-dev", "libsasl2-dev"]),
    ("pycairo", &["pkg-config", "libcairo2-dev"]),
    ("uwsgi", &[]),
];

pub(super) fn declare(survey: &Survey, additions: &[&str], draft: &mut Draft) {
    let requirements = &survey.requirements;
    if let Some(source) = &requirements.source {
        draft.found(format!("its libraries in {source}"));
    }
    let header = "# The libraries that production needs besides the project's own.";
    draft.add_file(ADDITIONS, [&[header], additions, &[""]].concat().join("\n"));
    draft.exclude(&["venv/", ".venv/", "__pycache__/", "*.sqlite3*"]);
    let environments = survey.project.on_disk("*/pyvenv.cfg");
    draft.excluded.extend(
        environments
            .iter()
            .map(|file| file.replace("pyvenv.cfg", "")),
    );
    draft
        .caches
        .extend(survey.uses("celery").then_some("celerybeat-schedule*"));
    runtime::python(survey, draft);
    draft.packages.extend(packages(requirements, additions));
    let build = commands(requirements);
    if requirements.has_local {
        // `dependencies` would keep the code of the version that it was built for.
        draft.found("libraries inside the project, so each version installs its own");
        draft.build.extend(build);
    } else {
        let inputs = [&requirements.inputs[..], &[ADDITIONS.to_owned()]].concat();
        draft.dependencies = Some(Dependencies {
            inputs,
            output: "venv",
            env: &[],
            build,
        });
    }
    if survey.project.has("pyproject.toml") && survey.project.first("src/*/__init__.py").is_some() {
        draft.set("PYTHONPATH", "src");
    }
}

fn packages(requirements: &Requirements, additions: &[&str]) -> Vec<&'static str> {
    let mut packages = vec!["python3-venv"];
    packages.extend(requirements.needs_git.then_some("git"));
    packages.extend(requirements.has("python-magic").then_some("libmagic1"));
    let psycopg = requirements.libraries.get("psycopg");
    let has_c_extra =
        psycopg.is_some_and(|extras| extras.split(['[', ',', ' ', ']']).any(|extra| extra == "c"));
    for (library, headers) in COMPILED {
        if requirements.has(library)
            || additions.contains(&library)
            || (library == "psycopg-c" && has_c_extra)
        {
            packages.extend(["python3-dev", "build-essential"].iter().chain(headers));
        }
    }
    packages
}

fn commands(requirements: &Requirements) -> Vec<Command> {
    let install = |files: &[&str]| {
        let options = files.iter().flat_map(|file| ["-r", file]);
        Command::new(["venv/bin/pip", "install"].into_iter().chain(options))
    };
    let mut commands = vec![Command::line("python3 -m venv venv")];
    match (exporter(requirements), requirements.source.as_deref()) {
        (Some((tool, export)), _) => commands.extend([
            Command::line("python3 -m venv .tools"),
            Command::new([".tools/bin/pip", "install", tool]),
            Command::line(&format!(
                ". .tools/bin/activate && {export} >locked.txt && rm -r .tools"
            )),
            install(&["locked.txt", ADDITIONS]),
        ]),
        // pip wants hashes for all requirements or for none. The project's come last, so that their versions prevail.
        (None, Some(file)) if requirements.has_hashes => {
            commands.extend([install(&[ADDITIONS]), install(&[file])])
        }
        (None, Some(file)) => commands.push(install(&[file, ADDITIONS])),
        (None, None) => commands.push(install(&[ADDITIONS])),
    }
    commands
}

/// The tool and the command line that print the libraries as a requirements file.
fn exporter(requirements: &Requirements) -> Option<(&'static str, &'static str)> {
    Some(match requirements.source.as_deref()? {
        "uv.lock" => (
            "uv",
            "uv export --frozen --no-dev --no-hashes --no-emit-project",
        ),
        "poetry.lock" => ("poetry-plugin-export", "poetry export --without-hashes"),
        "pyproject.toml" if requirements.uses_poetry => (
            "poetry-plugin-export",
            "poetry lock && poetry export --without-hashes",
        ),
        "pyproject.toml" => ("uv", "uv pip compile pyproject.toml"),
        "Pipfile.lock" => ("pipenv", "pipenv requirements"),
        "Pipfile" => ("pipenv", "pipenv lock && pipenv requirements"),
        _ => return None,
    })
}
