//! The files that tell other hosts how to run the project: Procfile, `fly.toml`, `app.json`, and those of Kamal, uWSGI
//! and supervisord.

use std::collections::BTreeMap;

use serde_json::Value;

use super::document::Document as _;
use super::kamal::{Assignment, Kamal, is_data_directory, is_literal};
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name};
use crate::mesh::engine_option::Mount;

/// Commands are lines for a shell.
#[derive(Default)]
pub(crate) struct Hosting {
    pub web: Option<String>,
    pub release: Option<String>,
    /// Runs once, after the first deploy.
    pub first_run: Option<String>,
    pub workers: BTreeMap<String, String>,
    /// The cron schedule and the command of each job.
    pub jobs: Vec<(String, String)>,
    /// The lines of the Procfile, unless they have been adopted.
    pub procfile: BTreeMap<String, String>,
    pub settings: Vec<Setting>,
    /// The names of add-ons, or of the images of other services.
    pub servers: Vec<String>,
    pub volumes: Vec<String>,
    /// The directories whose files uWSGI serves itself.
    pub served_directories: Vec<String>,
    pub ports: Vec<u16>,
    pub health_path: Option<String>,
}

/// An environment variable of production.
#[derive(Default)]
pub(crate) struct Setting {
    pub name: String,
    pub value: String,
    pub is_required: bool,
    pub is_generated: bool,
    /// The value refers to a variable that has none.
    pub is_unresolved: bool,
}

impl Hosting {
    pub fn read(project: &Project) -> Self {
        let mut hosting = Self::default();
        hosting.add_app_json(&project.document("app.json"));
        hosting.add_fly(&project.document("fly.toml"));
        hosting.add_procfile(&project.read("Procfile"));
        hosting
    }

    /// Kamal's file is complete, so no other platform's is read.
    pub fn of_kamal(kamal: &Kamal) -> Self {
        let mut hosting = Self::default();
        for (name, value) in kamal.variables() {
            let value = match value {
                Assignment::Clear(text) if is_literal(&text) => text,
                _ => String::new(),
            };
            hosting.settings.push(Setting {
                name,
                value,
                ..Setting::default()
            });
        }
        hosting.web = kamal.web.command().and(kamal.web.table.text("/cmd"));
        for (role, _) in kamal.workers() {
            hosting.workers.extend(
                role.table
                    .text("/cmd")
                    .map(|line| (role.name.clone(), line)),
            );
        }
        let servers = kamal
            .accessories
            .iter()
            .filter(|accessory| accessory.kind().is_some());
        hosting
            .servers
            .extend(servers.map(|accessory| file_name(&accessory.image()).to_owned()));
        let volumes = kamal.document.texts("/volumes");
        let mounts = volumes.iter().map(|volume| Mount::of_volume(volume));
        hosting.volumes.extend(
            mounts
                .filter(is_data_directory)
                .map(|mount| mount.target.to_owned()),
        );
        // The default of Kamal's proxy.
        hosting.ports.push(kamal.application_port().unwrap_or(80));
        hosting
    }

    fn add_process(&mut self, name: &str, command: String) {
        match name {
            "web" | "app" => self.web = Some(command),
            "release" | "postdeploy" | "migrate" => self.release = Some(command),
            // These run only on request.
            "console" | "shell" | "rake" | "test" => {}
            _ => {
                self.workers.insert(name.to_owned(), command);
            }
        }
    }

    fn add_procfile(&mut self, text: &str) {
        for (name, command) in text.lines().filter_map(|line| line.split_once(':')) {
            if name.trim().has_match(r"^[\w-]+$") && !command.trim().is_empty() {
                self.procfile
                    .insert(name.trim().to_owned(), command.trim().to_owned());
            }
        }
    }

    /// The commands besides that of the web process.
    pub fn other_commands(&self) -> impl Iterator<Item = &String> {
        let jobs = self.jobs.iter().map(|(_, line)| line);
        self.workers.values().chain(jobs).chain(&self.release)
    }

    /// Makes the Procfile's commands those of production.
    pub fn adopt_procfile(&mut self) {
        for (name, command) in std::mem::take(&mut self.procfile) {
            self.add_process(&name, command);
        }
    }

    fn add_app_json(&mut self, app: &Value) {
        for (name, entry) in app.entries("/env") {
            self.settings.push(Setting {
                name: name.clone(),
                value: entry.text("").or(entry.text("/value")).unwrap_or_default(),
                is_required: entry.get("required") != Some(&Value::Bool(false)),
                is_generated: entry.get("generator").is_some(),
                is_unresolved: false,
            });
        }
        let addons = app.items("/addons").iter();
        self.servers
            .extend(addons.filter_map(|addon| addon.text("").or(addon.text("/plan"))));
        self.first_run = app.text("/scripts/postdeploy");
        let jobs = app.items("/cron").iter();
        self.jobs.extend(jobs.filter_map(|job| {
            Some((
                job.text("/schedule").unwrap_or_default(),
                job.text("/command")?,
            ))
        }));
    }

    fn add_fly(&mut self, fly: &Value) {
        for (name, value) in fly.text_entries("/env") {
            self.settings.push(Setting {
                name,
                value,
                ..Setting::default()
            });
        }
        for (name, command) in fly.text_entries("/processes") {
            self.add_process(&name, command);
        }
        self.release = fly.text("/deploy/release_command");
        self.volumes.extend(
            fly.items("/mounts")
                .iter()
                .filter_map(|mount| mount.text("/destination")),
        );
        if let Some(service) = fly.get("http_service").or(fly.pointer("/services/0")) {
            self.ports.extend(
                service
                    .text("/internal_port")
                    .and_then(|port| port.parse::<u16>().ok()),
            );
            self.health_path = service
                .text("/checks/0/path")
                .or(service.text("/http_checks/0/path"));
        }
    }

    /// Adds the workers of the process managers that systemd replaces. An image runs its own.
    pub fn add_process_managers(&mut self, project: &Project) {
        if let Some(file) = project
            .shared("uwsgi.ini */uwsgi.ini")
            .next()
            .filter(|_| self.workers.is_empty())
        {
            self.add_uwsgi(&project.read(&file));
        }
        if let Some(file) = project
            .shared("supervisor*.conf */supervisor*.conf")
            .next()
            .filter(|_| self.workers.is_empty())
        {
            self.add_supervisord(&project.read(&file));
        }
    }

    fn add_supervisord(&mut self, text: &str) {
        for section in text.split("[program:").skip(1) {
            let command =
                section.capture(r"^command *= *((?:python3? manage\.py|celery|rq) [^%\n]*)$");
            if let Some(((name, _), command)) = section
                .split_once(']')
                .zip(command.filter(|command| !command.contains("runserver")))
            {
                self.add_process(name, command.to_owned());
            }
        }
    }

    /// A daemon that depends on a condition is left out.
    fn add_uwsgi(&mut self, text: &str) {
        let mut is_conditional = false;
        for line in text.lines() {
            let (key, command) = line.split_once('=').unwrap_or((line, ""));
            match key.trim() {
                "endif" => is_conditional = false,
                "static-map" => self
                    .served_directories
                    .extend(command.rsplit('=').next().map(str::to_owned)),
                "attach-daemon" if !is_conditional => {
                    let numbered = format!("worker{}", self.workers.len() + 1);
                    let name = command.capture(r"manage\.py +(\w+)").unwrap_or(&numbered);
                    self.add_process(name, command.trim().to_owned());
                }
                key => is_conditional |= key.starts_with("if-"),
            }
        }
    }
}
