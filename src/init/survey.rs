//! Everything that a project states about itself, gathered from its files.

use std::collections::{BTreeMap, BTreeSet};

use super::formats::code::SourceFile;
use super::formats::compose::{self, Build, Service};
use super::formats::django_settings::Settings;
use super::formats::dockerfile::{Dockerfile, Stage, resolve};
use super::formats::gemfile::Gemfile;
use super::formats::hosting::{Hosting, Setting};
use super::formats::package_json::Package;
use super::formats::prisma::Schema;
use super::formats::requirements::Requirements;
use super::pattern::Search as _;
use super::project::{Project, parent};
use super::variables::{self, Role, Variable};

const MANIFESTS: &str = "package.json requirements* pyproject.toml Pipfile Gemfile";
const OTHER_MANIFESTS: &str =
    "go.mod Cargo.toml mix.exs pom.xml build.gradle* composer.json *.csproj";

pub(crate) struct Survey {
    /// The directory with the application's manifest.
    pub project: Project,
    pub image: Option<Image>,
    pub hosting: Hosting,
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

pub(crate) struct Image {
    pub build: Build,
    pub dockerfile: Dockerfile,
    pub stage: Stage,
}

impl Image {
    fn read(root: &Project, mut build: Build) -> Self {
        let dockerfile = Dockerfile::parse(&root.read(&build.file));
        build.target = build.target.or(dockerfile.production_target());
        let stage = dockerfile.stage(build.target.as_deref());
        let stage = stage
            .inspect_err(|cause| root.fail(&build.file, cause))
            .unwrap_or_default();
        Self {
            build,
            dockerfile,
            stage,
        }
    }
}

impl Survey {
    /// With `build`, the application runs in that image.
    pub fn new(root: &Project, build: Option<Build>) -> Self {
        let project = application_directory(root, build.as_ref());
        let services = compose::read(root);
        let mut hosting = Hosting::read(root);
        hosting
            .servers
            .extend(services.iter().map(|service| service.image.clone()));
        match &build {
            Some(build) => add_compose(&mut hosting, root, &services, build),
            None => hosting.add_process_managers(root),
        }
        let django = Settings::read(&project);
        let mut sources = project.sources();
        sources.retain(|file| {
            !django
                .as_ref()
                .is_some_and(|settings| settings.is_alternative(&file.path))
        });
        let mut survey = Self {
            image: build.map(|build| Image::read(root, build)),
            package: Package::read(&project),
            requirements: Requirements::read(&project),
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
        survey.variables = variables::collect(root, &survey, &services);
        survey
    }

    fn list_libraries(&self) -> BTreeSet<String> {
        let known = self
            .package
            .dependencies
            .keys()
            .chain(self.requirements.libraries.keys());
        let mut libraries = BTreeSet::from_iter(known.chain(&self.gemfile.gems).cloned());
        for file in self.project.find(OTHER_MANIFESTS) {
            let text = self.project.code(&file).to_lowercase();
            let direct = text.lines().filter(|line| !line.contains("// "));
            let drivers = direct.flat_map(|line| {
                line.captures("postgre|pgx|npgsql|lib/pq|mysql|mariadb|sqlite|redis|mongodb")
            });
            libraries.extend(drivers.map(str::to_owned));
        }
        libraries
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

/// Adds the Compose services that run the application's image.
fn add_compose(hosting: &mut Hosting, root: &Project, services: &[Service], build: &Build) {
    let is_built = |service: &Service| {
        service
            .build
            .as_ref()
            .is_some_and(|it| it.file == build.file)
    };
    let uncertain = compose::read_all(root).into_iter().filter(|service| {
        is_built(service) && (service.has_profile || service.is_for_development(root))
    });
    let commands = uncertain.filter_map(|service| Some((service.name, service.command?)));
    hosting.uncertain_commands.extend(commands);
    let tag = services
        .iter()
        .find(|it| is_built(it) && !it.image.is_empty())
        .map(|it| &it.image);
    let own = services
        .iter()
        .filter(|it| (is_built(it) || Some(&it.image) == tag) && !it.is_for_development(root));
    let mut own = Vec::from_iter(own);
    own.sort_by_key(|service| (service.ports.is_empty(), service.command.is_some()));
    let Some((web, others)) = own.split_first() else {
        return;
    };
    hosting.ports.extend(&web.ports);
    hosting.health_path = hosting.health_path.take().or(web.health_path.clone());
    hosting.web = hosting.web.take().or(web.command.clone());
    let directories = web.mounts.iter().filter(|mount| {
        !mount
            .target
            .has_match(r"\w\.\w+$|node_modules|^/(?:etc|tmp|run|dev)\b|static")
    });
    hosting
        .volumes
        .extend(directories.map(|mount| mount.target.clone()));
    for (name, value) in &web.environment {
        let is_required = value.has_match(r"^\$\{\w+:?\?");
        let value = value.capture(r"^\$\{\w+:?-([^}]*)\}$").unwrap_or(value);
        let is_other_service =
            name.contains("HOST") && services.iter().any(|service| service.name == value);
        let value = if is_other_service { "" } else { value }.to_owned();
        hosting.settings.push(Setting {
            name: name.clone(),
            value,
            is_required,
            is_generated: false,
        });
    }
    let has_workers = !hosting.workers.is_empty();
    for (name, command) in others
        .iter()
        .filter_map(|service| Some((&service.name, service.command.clone()?)))
    {
        if name.has_match("migrat|prestart|release|init|setup") {
            hosting.release.get_or_insert(command);
        } else if !has_workers && !name.has_match("test|seed|lint|flower") {
            hosting.workers.insert(name.clone(), command);
        }
    }
}
