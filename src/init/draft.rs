//! The declaration that a recipe fills in, and its text.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::needs::database::Engine;
use super::needs::redis::port_of as redis_port;
use super::pattern::Search as _;
use super::placement::Placement;
use super::questions::{Answers, Question, Topic};
use super::recipe::{Proposal, RecipeOutput};
use crate::mesh::application::is_scheduler;
use crate::mesh::corrections::{self, list, string};
use crate::mesh::env_text::unexpanded_variable;
use crate::mesh::persist::suggests_uploads;
use crate::mesh::tunnel::is_public;
use crate::types::{Digest, MeshName};

const MAX_INLINE_LIST: usize = 100;
const MAX_USER_BYTES: usize = 32;
/// The databases that a new server may have already.
const SYSTEM_DATABASES: [&str; 6] = ["mysql", "postgres", "sys", "template0", "template1", "test"];

/// A command in TOML.
#[derive(Clone, PartialEq)]
pub(crate) struct Command(String);

impl Command {
    pub fn new(words: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        Self(list(words))
    }

    /// Uses a shell only if the line needs one.
    pub fn line(line: &str) -> Self {
        Self(corrections::command(line))
    }
}

#[derive(PartialEq)]
pub(crate) enum Secret {
    Generated,
    /// For a key of a fixed length.
    GeneratedBytes(usize),
    /// A variable of the operator's computer.
    Variable(String),
    File(String),
}

pub(crate) struct Dependencies {
    pub inputs: Vec<String>,
    pub output: &'static str,
    pub env: &'static [(&'static str, &'static str)],
    pub build: Vec<Command>,
}

pub(crate) enum Check {
    /// A path that need not exist. `web.pages` tests the home page.
    AnyAnswer(&'static str),
    Path(String),
    Image,
    /// The balancer sends no request.
    Connection,
}

impl Default for Check {
    fn default() -> Self {
        Self::AnyAnswer("/.grid/health")
    }
}

#[derive(Default)]
pub(crate) struct Draft {
    pub answers: Answers,
    questions: Vec<Question>,
    pub database: Option<Engine>,
    /// Options in `consumes`.
    pub database_options: Vec<(&'static str, String)>,
    /// The option in `consumes` that grants the keys, if Redis is needed.
    pub redis: Option<(&'static str, &'static str)>,
    pub may_flush_redis: bool,
    /// The framework's settings say whether Redis is needed, so other signs of it do not count.
    pub is_redis_decided: bool,
    pub has_job_queue: bool,
    pub has_broker: bool,
    /// A service whose `setup` tests the machine, in TOML.
    pub precondition: Option<String>,
    /// The keys of `image`, with values in TOML. Without any, the project's files are delivered.
    pub image: Vec<(&'static str, String)>,
    pub image_has_workers: bool,
    pub image_has_redis: bool,
    /// The key `files` in TOML, unless it delivers the whole project.
    pub files: Option<String>,
    /// The files that belong to the developer's computer.
    pub excluded: Vec<String>,
    pub runtime: Vec<(&'static str, String)>,
    pub packages: Vec<&'static str>,
    pub dependencies: Option<Dependencies>,
    pub optional_variables: Vec<String>,
    pub persist: BTreeSet<String>,
    /// The framework says where the application stores files.
    pub has_storage_convention: bool,
    pub build: Vec<Command>,
    pub assets: Vec<String>,
    pub caches: Vec<&'static str>,
    pub migrate: Vec<Command>,
    pub web: Option<Command>,
    pub workers: BTreeMap<String, Command>,
    /// The calendar events of the `workers` that are scheduled jobs.
    pub schedules: BTreeMap<String, String>,
    /// The `[Service]` directives of each process.
    pub directives: BTreeMap<String, BTreeMap<&'static str, String>>,
    pub check: Check,
    pub starts_slowly: bool,
    /// Two instances could corrupt the data.
    pub is_exclusive: bool,
    secrets: BTreeMap<String, Secret>,
    env: Vec<(String, String)>,
    /// The variables that keep the value of the image or the framework.
    left_unset: BTreeSet<String>,
    findings: Vec<RecipeOutput>,
    tasks: BTreeSet<String>,
    comments: Vec<String>,
}

impl Draft {
    /// Leaves a fact to the operator, unless it is answered.
    pub fn ask(&mut self, topic: Topic, guess: Option<&str>, doubt: impl Into<String>) {
        if self.answers.has(topic) {
            return;
        }
        let (doubt, remedy, flag) = (doubt.into(), topic.remedy(), topic.flag());
        self.task(format!(
            "{doubt}: {remedy}; or delete mesh.toml and add `{flag}`"
        ));
        let guess = guess.map(str::to_owned);
        self.questions.push(Question {
            topic,
            doubt,
            guess,
        });
    }

    pub fn found(&mut self, text: impl Into<String>) {
        self.findings.push(RecipeOutput::Fact(text.into()));
    }

    /// An assumption that the project's files or a convention support. It is only a comment in the declaration.
    pub fn assume(&mut self, text: impl Into<String>) {
        self.comments.push(format!(
            "# Assumed: {}",
            text.into().replace(char::is_control, " ")
        ));
    }

    /// A wrong assumption of this kind costs data or exposes something, so it is printed.
    pub fn assume_with_risk(&mut self, text: impl Into<String>) {
        self.findings.push(RecipeOutput::Assumption(text.into()));
    }

    pub fn task(&mut self, text: impl Into<String>) {
        let text = text.into();
        if self.tasks.insert(text.clone()) {
            self.findings.push(RecipeOutput::Task(text));
        }
    }

    pub fn add_file(&mut self, path: &'static str, content: impl Into<String>) {
        debug_assert!(super::recipe::RECIPE_FILES.contains(&path), "{path}");
        self.findings.push(RecipeOutput::File {
            path,
            content: content.into(),
        });
    }

    pub fn exclude(&mut self, patterns: &[&str]) {
        self.excluded
            .extend(patterns.iter().copied().map(str::to_owned));
    }

    /// The words of `build`, for searches.
    pub fn build_commands(&self) -> String {
        let commands = self
            .build
            .iter()
            .map(|command| command.0.replace("\", \"", " "));
        commands.collect::<Vec<_>>().join(";\n")
    }

    pub fn is_set(&self, variable: &str) -> bool {
        self.left_unset.contains(variable) || self.env.iter().any(|(name, _)| name == variable)
    }

    pub fn leave_unset(&mut self, variable: &str) {
        self.left_unset.insert(variable.to_owned());
    }

    /// Sets a variable to literal text. The first value of a variable stays.
    pub fn set(&mut self, variable: &str, text: &str) {
        let mut template = text.replace('{', "{{ '{' }}");
        if unexpanded_variable(variable, &template).is_some() {
            template = format!("{{% raw %}}{template}{{% endraw %}}");
        }
        self.set_template(variable, &template);
    }

    pub fn set_template(&mut self, variable: &str, template: &str) {
        if !self.is_set(variable) {
            self.env.push((variable.to_owned(), template.to_owned()));
        }
    }

    /// Returns the secret's name. Only a generated secret is never shared.
    pub fn add_secret(&mut self, name: &str, secret: Secret) -> String {
        let mut name = label(name);
        if self
            .secrets
            .get(&name)
            .is_some_and(|other| *other != secret || secret == Secret::Generated)
        {
            name = format!("{name}-{}", self.secrets.len());
        }
        self.secrets.insert(name.clone(), secret);
        name
    }

    /// The variables of the operator's computer that a push needs.
    pub fn exported_variables(&self) -> Vec<String> {
        let variables = self.secrets.values().filter_map(|secret| match secret {
            Secret::Variable(name) => Some(name.clone()),
            Secret::Generated | Secret::GeneratedBytes(_) | Secret::File(_) => None,
        });
        variables.collect()
    }

    pub fn set_secret(&mut self, variable: &str, name: &str, secret: Secret) {
        if self.is_set(variable) {
            return;
        }
        let name = self.add_secret(name, secret);
        let template = if name.contains('-') {
            format!("{{{{ secrets['{name}'] }}}}")
        } else {
            format!("{{{{ secrets.{name} }}}}")
        };
        self.set_template(variable, &template);
    }

    pub fn finish(mut self, mesh: &MeshName, placement: &Placement) -> Proposal {
        self.assume_with_risk(format!(
            "ops@{} is your contact for Let's Encrypt, whose terms a push accepts",
            placement.domain()
        ));
        let encrypt = self.encryption(placement);
        let application = [
            self.comments.clone(),
            vec![
                "[services.app]".to_owned(),
                placement.assignment(&placement.hosts),
            ],
            self.consumes(mesh),
            self.installation(mesh),
            self.variables(),
            self.operation(),
            self.exposure(placement),
        ];
        let mut tables = [placement.node_tables(), self.other_tables(mesh, placement)].concat();
        tables.push(application.concat().join("\n"));
        Proposal {
            tables: Some(tables.join("\n\n") + "\n"),
            encrypt,
            findings: self.findings,
            questions: self.questions,
        }
    }

    fn encryption(&mut self, placement: &Placement) -> &'static str {
        let hosts = placement.addresses();
        if hosts.len() < 2 || !hosts.iter().any(|host| is_public(host)) {
            return "";
        }
        if hosts.iter().all(|host| host.parse::<Ipv4Addr>().is_ok()) {
            self.assume_with_risk(
                "the machines can reach each other on UDP port 51820, for `encrypt`",
            );
            return "encrypt = true  # the machines reach each other over public addresses\n";
        }
        self.task("passwords and data travel between the machines in clear: give each an IPv4 `address`, and set `encrypt = true`");
        "encrypt = false  # tunnels need an IPv4 `address` for each machine\n"
    }

    fn other_tables(&self, mesh: &MeshName, placement: &Placement) -> Vec<String> {
        let secrets = self.secrets.iter().map(|(name, secret)| {
            let source = match secret {
                Secret::Generated => "generate = 64".to_owned(),
                Secret::GeneratedBytes(count) => format!("generate = {count}"),
                Secret::Variable(variable) => format!("env = {}", string(variable)),
                Secret::File(path) => format!("command = {}", list(["cat", path])),
            };
            format!("[secrets.{name}]\n{source}")
        });
        let provider = |name, package, kind, options: &str| {
            let hosts = placement.provider_hosts(name);
            let host = if hosts == placement.hosts {
                ", host = \"127.0.0.1\""
            } else {
                ""
            };
            format!(
                "[services.{name}]\n{}\npackages = [\"{package}\"]\nprovides = {{ kind = \"{kind}\"{host}{options} }}",
                placement.assignment(hosts)
            )
        };
        let database = self
            .database
            .and_then(|engine| Some(provider("db", engine.server()?, engine.name(), "")));
        let data = if self.has_job_queue {
            ", data = true"
        } else {
            ""
        };
        let options = format!(", port = {}{data}", redis_port(mesh));
        let redis = self
            .redis
            .map(|_| provider("redis", "redis-server", "redis", &options));
        secrets
            .chain(self.precondition.clone())
            .chain(database)
            .chain(redis)
            .chain(
                self.has_broker
                    .then(|| provider("broker", "rabbitmq-server", "rabbitmq", "")),
            )
            .collect()
    }

    /// The database has the name of the mesh, so that several projects can share a server.
    fn consumes(&self, mesh: &MeshName) -> Vec<String> {
        let mut lines = Vec::new();
        if self.database.and_then(Engine::server).is_some() {
            let suffix = if SYSTEM_DATABASES.contains(&mesh.as_str()) {
                "_app"
            } else {
                ""
            };
            let mut options = vec![("database", format!("{mesh}{suffix}"))];
            options.extend(self.database_options.clone());
            lines.push(format!(
                "consumes.db = {}  # gets an account and a DATABASE_URL",
                string_table(&options)
            ));
        }
        lines.extend(self.redis.map(|(key, value)| {
            let flush = self
                .may_flush_redis
                .then(|| ("commands", list(["flushdb"])));
            let options = table([(key, string(value))].into_iter().chain(flush));
            format!("consumes.redis = {options}  # gets a REDIS_URL")
        }));
        if self.has_broker {
            lines.push(format!(
                "consumes.broker = {{ vhost = \"{mesh}\" }}  # gets an AMQP_URL"
            ));
        }
        lines
    }

    fn installation(&self, mesh: &MeshName) -> Vec<String> {
        let mut lines = Vec::new();
        if self.image.is_empty() {
            let excluded = [".env", ".env.*"]
                .into_iter()
                .chain(self.excluded.iter().map(String::as_str));
            let excluded = distinct(excluded)
                .map(string)
                .collect::<Vec<_>>()
                .join(", ");
            lines.push(format!("user = \"{}\"", user(mesh)));
            let excluded = if self.excluded.is_empty() {
                excluded
            } else {
                format!("\n  {excluded},\n")
            };
            let project = format!(
                r#"files = [{{ path = ".", source = ".", gitignore = true, exclude = [{excluded}] }}]"#
            );
            lines.push(self.files.clone().unwrap_or(project));
        } else {
            lines.push(format!("image = {}", table(self.image.iter().cloned())));
        }
        if !self.runtime.is_empty() {
            lines.push(format!("runtime = {}", string_table(&self.runtime)));
        }
        lines.extend(strings("packages", &self.packages));
        if let Some(Dependencies {
            inputs,
            output,
            env,
            build,
        }) = &self.dependencies
        {
            lines.extend(strings("dependencies.inputs", inputs));
            lines.push(format!(
                "dependencies.output = \"{output}\"  # built once, and shared by \
                 all versions with these inputs"
            ));
            if !env.is_empty() {
                lines.push(format!("dependencies.env = {}", string_table(env)));
            }
            lines.extend(commands("dependencies.build", build));
        }
        lines
    }

    fn variables(&self) -> Vec<String> {
        let assignment = |(name, value): &(String, String)| match name.as_str() {
            "ALLOWED_HOSTS" => format!(
                "env.{name} = {}  # the domains of `web`, separated by commas",
                string(value)
            ),
            _ => format!("env.{name} = {}", string(value)),
        };
        let mut lines: Vec<_> = self.env.iter().map(assignment).collect();
        if !self.optional_variables.is_empty() {
            lines.push("# The project also has these variables, which are not set:".to_owned());
        }
        let rows = self
            .optional_variables
            .chunks(4)
            .map(|names| format!("#   {}", names.join(" ")));
        lines.extend(rows);
        lines
    }

    fn operation(&self) -> Vec<String> {
        let persist = strings("persist", &self.persist.iter().collect::<Vec<_>>());
        let lines = [
            persist.map(|line| line + "  # outlives versions, and is backed up"),
            commands("build", &self.build),
            strings("assets", &self.assets),
            strings("caches", &self.caches),
            commands("migrate", &self.migrate),
            self.web
                .as_ref()
                .map(|command| self.process("web", command, String::new())),
        ];
        let workers = self.workers.iter().map(|(name, command)| {
            let (text, mut settings) = (&command.0, String::new());
            if let Some(event) = self.schedules.get(name) {
                settings = format!(", schedule = {}", string(event));
            } else if is_scheduler(text)
                || ["beat", "clock", "cron", "scheduler"].contains(&&**name)
            {
                settings.push_str(", everywhere = false");
            }
            // On SIGTERM, huey drops its running tasks.
            if text.has_match("huey_consumer|run_huey") && !text.contains("TERM") {
                settings.push_str(", systemd.Service.KillSignal = \"SIGINT\"");
            }
            self.process(name, command, settings)
        });
        lines.into_iter().flatten().chain(workers).collect()
    }

    fn process(&self, name: &str, Command(command): &Command, mut settings: String) -> String {
        for (key, value) in self.directives.get(name).into_iter().flatten() {
            settings += &format!(", systemd.Service.{key} = {}", string(value));
        }
        if settings.is_empty() {
            format!("run.{name} = {command}")
        } else {
            format!("run.{name} = {{ command = {command}{settings} }}")
        }
    }

    fn exposure(&self, placement: &Placement) -> Vec<String> {
        let (domain, domains) = (placement.domain(), list(&placement.domains));
        let mut lines = match &self.check {
            Check::AnyAnswer(path) => vec![format!(
                r#"check = {{ http = "{path}", status = [200, 301, 302, 303, 307, 308, 401, 403, 404] }}  # or your health route"#
            )],
            Check::Path(path) => vec![format!("check = {{ http = {} }}", string(path))],
            Check::Image | Check::Connection => Vec::new(),
        };
        if self.starts_slowly {
            lines.push(r#"limits.check = "2m"  # the start is slow on a small machine"#.to_owned());
        }
        let has_only_uploads = self.persist.iter().all(|path| suggests_uploads(path));
        let overlap =
            if self.is_exclusive || !has_only_uploads || matches!(self.check, Check::Connection) {
                ""
            } else {
                ", overlap = true"
            };
        lines.push(format!(
            r#"web = {{ domains = {domains}, email = "ops@{domain}", pages = ["/"]{overlap} }}"#
        ));
        // The wrong service may be a tool that must stay private.
        let is_open = |question: &Question| question.topic == Topic::WebService;
        if self.questions.iter().any(is_open) {
            lines.iter_mut().for_each(|line| line.insert(0, '#'));
        }
        lines
    }
}

/// Each mesh has its own user, so that projects on one machine cannot read each other's secrets.
fn user(mesh: &MeshName) -> String {
    let name = format!("app-{mesh}");
    if name.len() <= MAX_USER_BYTES {
        name
    } else {
        format!("{name:.25}-{:.6}", Digest::of(name.as_bytes()).short())
    }
}

/// A name for a secret or a process, with room for a suffix.
pub(super) fn label(text: &str) -> String {
    let characters = text.chars().map(|c| {
        if c.is_ascii_alphanumeric() {
            c.to_ascii_lowercase()
        } else {
            '-'
        }
    });
    match characters.take(56).collect::<String>().trim_matches('-') {
        "" => "unnamed".to_owned(),
        label => label.to_owned(),
    }
}

fn distinct<'a>(items: impl Iterator<Item = &'a str>) -> impl Iterator<Item = &'a str> {
    let mut seen = BTreeSet::new();
    items.filter(move |item| seen.insert(*item))
}

fn table<'a>(entries: impl Iterator<Item = (&'a str, String)>) -> String {
    let entries: Vec<_> = entries
        .map(|(key, value)| format!("{key} = {value}"))
        .collect();
    format!("{{ {} }}", entries.join(", "))
}

pub(super) fn string_table(entries: &[(&str, impl AsRef<str>)]) -> String {
    table(
        entries
            .iter()
            .map(|(key, value)| (*key, string(value.as_ref()))),
    )
}

fn strings(key: &str, items: &[impl AsRef<str>]) -> Option<String> {
    let items: Vec<_> = distinct(items.iter().map(AsRef::as_ref))
        .map(string)
        .collect();
    match items.join(", ") {
        line if line.is_empty() => None,
        line if line.len() <= MAX_INLINE_LIST => Some(format!("{key} = [{line}]")),
        _ => Some(rows(key, items.chunks(6).map(|row| row.join(", ")))),
    }
}

fn commands(key: &str, commands: &[Command]) -> Option<String> {
    match commands {
        [] => None,
        [command] => Some(format!("{key} = {}", command.0)),
        _ => Some(rows(key, commands.iter().map(|command| command.0.clone()))),
    }
}

fn rows(key: &str, rows: impl Iterator<Item = String>) -> String {
    format!(
        "{key} = [\n  {},\n]",
        rows.collect::<Vec<_>>().join(",\n  ")
    )
}
