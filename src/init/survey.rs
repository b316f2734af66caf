//! Everything that a project states about itself, gathered from its files.

use std::collections::{BTreeMap, BTreeSet};

use super::formats::code::SourceFile;
use super::formats::compose::{Build, Compose};
use super::formats::django_settings::Settings;
use super::formats::dockerfile::{Dockerfile, Stage, resolve};
use super::formats::gemfile::Gemfile;
use super::formats::hosting::Hosting;
use super::formats::kamal::Kamal;
use super::formats::package_json::Package;
use super::formats::prisma::Schema;
use super::formats::requirements::Requirements;
use super::pattern::Search as _;
use super::project::{Project, parent};
use super::questions::{Answers, Topic};
use super::stack::{self, Stack};
use super::variables::{self, Role, Variable};

const MANIFESTS: &str = "package.json requirements* pyproject.toml Pipfile Gemfile";
const OTHER_MANIFESTS: &str =
    "go.mod Cargo.toml mix.exs pom.xml build.gradle* composer.json *.csproj";

pub(crate) struct Survey {
    pub answers: Answers,
    /// The directory with the application's manifest.
    pub project: Project,
    pub image: Option<Image>,
    pub hosting: Hosting,
    pub kamal: Option<Kamal>,
    /// A file of Kamal that was never deployed, beside those of another platform.
    pub outranked_kamal: Option<Kamal>,
    pub compose: Compose,
    pub stack: Stack,
    pub package: Package,
    pub requirements: Requirements,
    pub gemfile: Gemfile,
    pub django: Option<Settings>,
    pub prisma: Option<Schema>,
    pub sources: Vec<SourceFile>,
    /// The libraries of production, in any language.
    pub libraries: BTreeSet<String>,
    pub variables: BTreeMap<String, Variable>,
}

pub(crate) enum ImageSource {
    Build(Build),
    Name(String),
}

pub(crate) struct Image {
    pub source: ImageSource,
    pub dockerfile: Dockerfile,
    pub stage: Stage,
}

impl Image {
    /// The contents of a published image are unknown.
    pub fn named(name: &str) -> Self {
        Self {
            source: ImageSource::Name(name.to_owned()),
            dockerfile: Dockerfile::default(),
            stage: Stage::default(),
        }
    }

    pub fn build(&self) -> Option<&Build> {
        match &self.source {
            ImageSource::Build(build) => Some(build),
            ImageSource::Name(_) => None,
        }
    }

    pub fn starts_itself(&self, stack: &Stack) -> bool {
        self.build().is_none()
            || self.stage.has_command()
            || stack
                .web
                .as_ref()
                .is_some_and(|web| !web.command_line().is_empty())
    }

    pub fn read(root: &Project, mut build: Build, arguments: BTreeMap<String, String>) -> Self {
        let dockerfile = Dockerfile::parse(&root.read(&build.file));
        build.target = build.target.or(dockerfile.production_target());
        let stage = dockerfile.stage_with(build.target.as_deref(), arguments);
        let stage = stage
            .inspect_err(|cause| root.fail(&build.file, cause))
            .unwrap_or_default();
        Self {
            source: ImageSource::Build(build),
            dockerfile,
            stage,
        }
    }
}

impl Survey {
    /// With `image`, the application runs in it.
    pub fn new(root: &Project, image: Option<Image>, answers: &Answers) -> Self {
        let project = application_directory(root, image.as_ref().and_then(Image::build));
        let mut kamal = Kamal::read(root);
        let outranked_kamal =
            kamal.take_if(|kamal| kamal.lacks_host() && has_other_platform(root, image.as_ref()));
        let mut compose = match kamal {
            Some(_) => Compose::default(),
            None => Compose::read(root),
        };
        compose.web_service = answers.get(Topic::WebService).map(str::to_owned);
        let mut stack = Stack::new(root, &compose, image.as_ref());
        let mut hosting = match &kamal {
            Some(kamal) => Hosting::of_kamal(kamal),
            None => read_hosting(root, &compose, &stack, image.as_ref()),
        };
        if let Some(line) = answers.get(Topic::WebCommand) {
            hosting.web = Some(line.to_owned());
        }
        if let Some(line) = answers.get(Topic::Migrate) {
            hosting.release = (!answers.is_none(Topic::Migrate)).then(|| line.to_owned());
            stack.migration = None;
        }
        let django = Settings::read(&project, stated_settings(&hosting, image.as_ref()));
        let installed: Vec<_> = image
            .iter()
            .flat_map(|image| image.dockerfile.requirements_files())
            .collect();
        let requirements = Requirements::read(&project, &installed);
        let mut sources = project.sources();
        sources.retain(|file| {
            !django
                .as_ref()
                .is_some_and(|settings| settings.is_alternative(&file.path))
        });
        let mut survey = Self {
            answers: answers.clone(),
            image,
            kamal,
            outranked_kamal,
            compose,
            stack,
            package: Package::read(&project),
            requirements,
            gemfile: Gemfile::read(&project),
            prisma: Schema::find(&sources),
            libraries: BTreeSet::new(),
            variables: BTreeMap::new(),
            project,
            hosting,
            django,
            sources,
        };
        survey.libraries = survey.list_libraries();
        survey.variables = variables::collect(root, &survey);
        survey
    }

    fn list_libraries(&self) -> BTreeSet<String> {
        let known = self
            .package
            .dependencies
            .keys()
            .chain(self.requirements.libraries.keys());
        let mut libraries: BTreeSet<_> = known.chain(&self.gemfile.gems).cloned().collect();
        for file in self.project.delivered(OTHER_MANIFESTS) {
            let text = self.project.code(&file).to_lowercase();
            let direct = text.lines().filter(|line| !line.contains("// "));
            let drivers = direct.flat_map(|line| {
                line.captures("postgre|pgx|npgsql|lib/pq|mysql|mariadb|sqlite|redis|mongodb")
            });
            libraries.extend(drivers.map(str::to_owned));
        }
        libraries
    }

    /// Whether sessions and data of a running deployment depend on its signing keys.
    pub fn has_existing_keys(&self) -> bool {
        self.kamal.as_ref().is_some_and(Kamal::is_deployed)
    }

    pub fn uses(&self, library: &str) -> bool {
        self.libraries.contains(library)
    }

    pub fn stage(&self) -> Option<&Stage> {
        self.image.as_ref().map(|image| &image.stage)
    }

    pub fn with_role(&self, role: Role) -> impl Iterator<Item = (&String, &Variable)> {
        self.variables
            .iter()
            .filter(move |(_, variable)| variable.role == role)
    }

    pub fn has_role(&self, role: Role) -> bool {
        self.with_role(role).next().is_some()
    }

    /// The captures of `pattern` in the files that contain `word`, which is much faster to search for.
    pub fn search(&self, word: &str, pattern: &'static str) -> Vec<&str> {
        let files = self.sources.iter().filter(|file| file.code.contains(word));
        files.flat_map(|file| file.code.captures(pattern)).collect()
    }

    /// A path of the application, as `persist` needs it. `None` if the path cannot be kept.
    pub fn locate(&self, path: &str) -> Option<String> {
        match self.stage() {
            Some(stage) => Some(resolve(&stage.workdir, path)),
            None => super::project::join("", path),
        }
    }
}

/// Whether `fly.toml` or Compose runs the application. Compose often has only the servers for development.
fn has_other_platform(root: &Project, image: Option<&Image>) -> bool {
    let compose = Compose::read(root);
    let runs_application = match image {
        Some(_) => Stack::new(root, &compose, image)
            .followed()
            .next()
            .is_some(),
        None => {
            let mut built = compose
                .services
                .iter()
                .filter(|service| service.build.is_some());
            built.any(|service| !service.has_profile && !service.is_for_development(root))
                || stack::published_image(root, &compose).is_some()
        }
    };
    runs_application || root.shares("fly.toml")
}

fn application_directory(root: &Project, build: Option<&Build>) -> Project {
    let Some(build) = build else {
        return root.below("");
    };
    let beside = root.below(parent(&build.file));
    match beside.first(MANIFESTS).or(beside.first(OTHER_MANIFESTS)) {
        Some(_) => beside,
        None => root.below(&build.context),
    }
}

fn read_hosting(
    root: &Project,
    compose: &Compose,
    stack: &Stack,
    image: Option<&Image>,
) -> Hosting {
    let mut hosting = Hosting::read(root);
    let started = compose
        .services
        .iter()
        .filter(|service| !service.has_profile);
    hosting
        .servers
        .extend(started.map(|service| service.image.clone()));
    stack.add_settings(&mut hosting);
    // A Procfile is written for a buildpack, and says nothing about an image that starts itself.
    if !image.is_some_and(|image| image.starts_itself(stack)) {
        hosting.adopt_procfile();
    }
    if image.is_none() {
        hosting.add_process_managers(root);
    }
    hosting
}

fn stated_settings<'a>(hosting: &'a Hosting, image: Option<&'a Image>) -> Option<&'a str> {
    let name = "DJANGO_SETTINGS_MODULE";
    let setting = hosting
        .settings
        .iter()
        .rfind(|setting| setting.name == name && !setting.is_unresolved);
    setting
        .map(|setting| &setting.value)
        .or_else(|| image?.stage.environment.get(name))
        .map(String::as_str)
}
