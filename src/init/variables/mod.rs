//! The environment variables of a project, merged from every file that names them.

mod image_files;
mod role;
mod side_scripts;
mod switches;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use self::role::{
    Role, binding_entry, is_admin_password, is_confidential, is_of_other_host, is_site_address,
    with_single_underscores,
};
pub(super) use self::switches::{turns_off_protection, turns_on_protection};
use super::formats::variable_reads::Fallback;
use super::formats::{dotenv, variable_reads};
use super::needs::database::Engine;
use super::pattern::Search as _;
use super::project::{Project, join};
use super::questions::Topic;
use super::survey::Survey;

const MAX_VARIABLES: usize = 2000;
const ENVIRONMENT_FILES: &str = "*env* docker/*env* config/*env* deploy/*env*";
const EXAMPLE_FILE: &str = r"(?x) \benv\b.*[._-](?:example|sample|template|dist|defaults)(?:[.-][a-z]{3,})?$
    | \b(?:example|sample|template)\.env$ | env_(?:example|sample)$";

#[derive(Default)]
pub(crate) struct Variable {
    pub role: Role,
    /// The application fails to start without a value.
    pub is_required: bool,
    /// Whether code that may never run, such as a function or a side script, fails without a value.
    pub may_be_required: bool,
    /// Whether a function of the application reads the variable.
    pub is_read_in_function: bool,
    /// Whether the files for another host require a value, and not just a scan of the code.
    pub is_demanded: bool,
    /// Whether the project's own code reads the variable.
    pub is_read: bool,
    /// Whether `.env`, which is not delivered, gives it a value.
    pub is_set_locally: bool,
    /// The value in the files for another host.
    pub production: Option<String>,
    /// The value in an example Compose file. It tells the variable's role. Production gets it only if it protects.
    pub trial: Option<String>,
    /// The value of the Dockerfile's `ENV`.
    pub image: Option<String>,
    /// The code's default. Empty if that is not a literal.
    pub fallback: Option<String>,
    pub has_computed_fallback: bool,
    /// Whether the value for another host refers to a variable without a value.
    pub is_unresolved: bool,
    /// Whether the value for another host is the empty string.
    pub is_cleared: bool,
    /// Whether an `env_file` of Compose gives it a value.
    pub is_in_env_file: bool,
    pub example: Option<String>,
}

impl Variable {
    /// The known values, starting with the nearest to production.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        let all = [
            &self.production,
            &self.trial,
            &self.image,
            &self.fallback,
            &self.example,
        ];
        all.into_iter()
            .flatten()
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    /// The value with which the project is deployed elsewhere.
    pub fn deployed(&self) -> Option<&str> {
        self.production.as_deref().or(self.image.as_deref())
    }

    /// The value that applies if the declaration sets none.
    pub fn built_in(&self) -> Option<&str> {
        self.image
            .as_deref()
            .or(self.fallback.as_deref())
            .filter(|value| !value.is_empty())
    }
}

#[derive(Default)]
struct Variables {
    named: BTreeMap<String, Variable>,
    /// The project's own start of names, which says nothing about their roles.
    prefix: String,
}

pub(super) fn collect(root: &Project, survey: &Survey) -> BTreeMap<String, Variable> {
    let mut all = Variables::default();
    all.add_code(root, survey);
    all.add_libraries(survey);
    all.add_environment_files(&survey.project);
    all.add_environment_files(root);
    for (name, value) in survey
        .compose
        .services
        .iter()
        .filter(|service| service.build.is_some() && !service.is_example)
        .flat_map(|service| &service.environment)
    {
        if let Some(variable) = all.named.get_mut(name) {
            variable.example.get_or_insert(value.clone());
        }
    }
    let files = survey
        .stack
        .followed()
        .flat_map(|service| &service.environment_files);
    for file in files.filter_map(|file| join("", file)) {
        for (name, value) in dotenv::parse(&root.read_on_disk(&file)) {
            all.entry(name).is_in_env_file |= !value.is_empty();
        }
    }
    all.add_deployments(survey);
    all.named.retain(|name, _| dotenv::is_variable_name(name));
    if all.named.len() > MAX_VARIABLES {
        root.fail("all variables", format!("the limit is {MAX_VARIABLES}"));
    }
    let classified = all
        .named
        .into_iter()
        .take(MAX_VARIABLES)
        .map(|(name, mut variable)| {
            let short = name.strip_prefix(&format!("{}_", all.prefix));
            let short = short.filter(|_| !all.prefix.is_empty());
            let short = short.or(name.strip_prefix(&all.prefix));
            for name in [name.as_str(), short.unwrap_or(&name)] {
                if variable.role == Role::Other {
                    variable.role = Role::of(name, &variable);
                }
            }
            (name, variable)
        });
    let mut variables: BTreeMap<_, _> = classified.collect();
    if let Some(name) = survey.answers.get(Topic::DatabaseVariable) {
        variables.entry(name.to_owned()).or_default().role = match survey.answers.engine() {
            Some(Engine::Sqlite) if !name.has_match("UR[LI]$") => Role::DatabaseFile,
            _ => Role::Database("uri"),
        };
    }
    variables
}

impl Variables {
    fn entry(&mut self, name: &str) -> &mut Variable {
        self.named.entry(name.to_owned()).or_default()
    }

    fn add_code(&mut self, root: &Project, survey: &Survey) {
        let scripts = side_scripts::find(survey);
        let absent = image_files::absent(root, survey).unwrap_or_default();
        let files = survey
            .sources
            .iter()
            .filter(|file| !absent.contains(file.path.as_str()));
        let (go, files): (Vec<_>, Vec<_>) = files.partition(|file| file.is_go());
        let go = variable_reads::go::find(&survey.project, &go);
        self.prefix = go.prefix;
        let reads = files.into_iter().flat_map(|file| {
            let is_script = scripts.contains(file.path.as_str());
            variable_reads::find(file)
                .into_iter()
                .map(move |read| (read, is_script))
        });
        for ((name, read), is_script) in reads.chain(go.all.into_iter().map(|read| (read, false))) {
            let variable = self.entry(&name);
            variable.is_read = true;
            variable.is_required |= read.is_required && !is_script;
            variable.may_be_required |= if is_script {
                read.is_required
            } else {
                read.may_be_required
            };
            variable.is_read_in_function |= read.is_in_function && !is_script;
            variable.has_computed_fallback |= matches!(read.fallback, Some(Fallback::Expression));
            let fallback = read.fallback.map(|fallback| match fallback {
                Fallback::Literal(text) => text,
                Fallback::Expression => String::new(),
            });
            variable.fallback = variable.fallback.take().max(fallback);
        }
        let settings = survey.django.as_ref().map_or("", |settings| &settings.code);
        for name in settings.captures(r#"^SECRET_KEY = [\w.]+[(\[]\s*['"]([A-Z_]+)['"]"#) {
            self.entry(name).role = Role::SigningKey;
        }
    }

    /// Libraries read these variables themselves.
    fn add_libraries(&mut self, survey: &Survey) {
        let mut names = match survey.package.major("next-auth") {
            Some(..=4) => vec!["NEXTAUTH_SECRET", "NEXTAUTH_URL"],
            _ if survey.uses("next-auth") => vec!["AUTH_SECRET", "AUTH_URL"],
            _ => Vec::new(),
        };
        if survey.uses("better-auth") {
            names.extend(["BETTER_AUTH_SECRET", "BETTER_AUTH_URL"]);
        }
        if survey.package.version("@sveltejs/kit").is_some() {
            names.push("ORIGIN");
        }
        if survey.uses("sidekiq") {
            names.push("REDIS_URL");
        }
        if survey.uses("rq") {
            names.push("RQ_REDIS_URL");
        }
        if survey.django.as_ref().is_some_and(|django| {
            django
                .code
                .has_match(r"dj_database_url\.config\(|env\.db(?:_url)?\((?:\)|\s*default)")
        }) {
            names.push("DATABASE_URL");
        }
        for name in names {
            self.entry(name).is_read = true;
        }
    }

    fn add_environment_files(&mut self, project: &Project) {
        let mut examples = project.on_disk(ENVIRONMENT_FILES);
        examples.retain(|file| file.has_match(EXAMPLE_FILE) && !file.contains("test"));
        // Among alternatives, prefer the one that grid can provide.
        examples.sort_by_cached_key(|file| {
            (
                !file.contains("prod"),
                project.shares(file) && project.code(file).contains("mongodb://"),
            )
        });
        for file in examples {
            for (name, value) in dotenv::parse(&project.read_on_disk(&file)) {
                let value = if project.shares(&file) {
                    value
                } else {
                    String::new()
                };
                self.entry(name).example.get_or_insert(value);
            }
        }
        // These files may have real passwords, so only their names are used.
        for file in project.on_disk(".env .env.production") {
            for (name, value) in dotenv::parse(&project.read_on_disk(&file)) {
                self.entry(name).is_set_locally |= !value.is_empty();
            }
        }
    }

    fn add_deployments(&mut self, survey: &Survey) {
        for setting in &survey.hosting.settings {
            let variable = self.entry(&setting.name);
            variable.is_required |= setting.is_required;
            variable.is_demanded |= setting.is_required;
            variable.is_unresolved = setting.is_unresolved;
            let is_reference = setting.is_unresolved && setting.value.starts_with('$');
            if setting.is_generated {
                variable.role = Role::SigningKey;
            } else if !setting.value.is_empty() && !is_reference {
                variable.production = Some(setting.value.clone());
            }
        }
        if let Some(web) = &survey.stack.web {
            for (name, value) in &web.environment {
                let variable = self.entry(name);
                if !web.is_example {
                    variable.is_cleared = value.is_empty();
                } else if !variable.is_unresolved {
                    variable.trial = Some(value.clone());
                }
            }
        }
        for (name, value) in survey.stage().iter().flat_map(|stage| &stage.environment) {
            self.entry(name).image =
                Some(value.clone()).filter(|value| !value.is_empty() && !value.starts_with('$'));
        }
        // The draft does not pass the arguments of Compose to the build, so its image lacks these values.
        for name in copies_of_compose_arguments(survey).unwrap_or_default() {
            let variable = self.entry(&name);
            variable.production = variable.deployed().map(str::to_owned);
        }
    }
}

/// The variables of `ENV` that only repeat an argument of Compose, for which the Dockerfile has no default.
fn copies_of_compose_arguments(survey: &Survey) -> Option<BTreeSet<String>> {
    let image = survey.image.as_ref()?;
    let arguments = &survey.stack.web.as_ref()?.build_arguments;
    let dockerfile = &image.dockerfile;
    let needed = arguments
        .keys()
        .filter(|name| !dockerfile.has_default(name));
    let mut names = dockerfile.variables_from(image.build()?.target.as_deref(), needed);
    names.retain(|name| {
        let value = image.stage.environment.get(name);
        arguments.values().any(|argument| Some(argument) == value)
    });
    Some(names)
}
