//! Renders a service's environment file, units and commands.

use std::collections::BTreeMap;
use std::sync::Arc;

use zeroize::Zeroizing;

use super::Composer;
use crate::compose::application::container::{Container, LAUNCHER, LONG_VARIABLES, mounts, ports};
use crate::compose::application::{
    Commands, Context, HttpRequest, OpenServer, Units, setup_script,
};
use crate::compose::application::{PackagedUnits, requirements_script};
use crate::compose::application::{dependencies, named_files, runtime};
use crate::compose::files::{Files, locate};
use crate::compose::rules::singletons;
use crate::compose::serving::Serving;
use crate::compose::sources::SourceError;
use crate::compose::templates::Rendered;
use crate::compose::web::{WebService, route_files};
use crate::compose::{ComposeError, World, environment};
use crate::kinds::{Binding, TemplateError};
use crate::mesh::extensions::ServiceExtensions;
use crate::mesh::extensions::application::Dependencies;
use crate::mesh::extensions::application::unit_prefix;
use crate::mesh::extensions::application::{
    Application, HttpCheck, InlineKey, SocketAddress, is_template,
};
use crate::mesh::extensions::web::OVERLAP_PACKAGES;
use crate::mesh::extensions::web::{ACME_ACCOUNT, Route, Tls};
use crate::mesh::{FileContent, FilePath, Node, Service};
use crate::provision::secrets;
use crate::state::images;
use crate::state::manifest::default_mode;
use crate::state::steps::{
    BIND_ADDRESS_FILE, INDEPENDENT_FILE, OVERLAP, READY_FILE, STOPPED_MARKER,
};
use crate::state::steps::{BUILD, RELEASE, REQUIRE, SECURE, SETUP, STOP, UNITS_FILE, USER_FILE};
use crate::state::steps::{DEPENDENCIES, DEPENDENCY_FILES, RUNTIME, RUNTIME_INSTALLER_FILE};
use crate::types::{AbsolutePath, Digest, ServiceName};

/// Renders the values of one service on one machine.
struct Renderer<'a> {
    composer: &'a Composer,
    world: &'a World<'a>,
    node: &'a Node,
    service: &'a Service,
    serving: Arc<Serving>,
    bindings: &'a BTreeMap<ServiceName, Binding>,
}

impl Composer {
    /// Adds the files that grid generates for a service. Its own files must be in `files` already.
    pub(super) fn generated_files(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bindings: &BTreeMap<ServiceName, Binding>,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let extensions = self.sources.extensions();
        if extensions.ambiguous.contains(&service.name) {
            let source = SourceError {
                what: "the service's settings".to_owned(),
                why: "they differ between environments, and the sources do not name one".to_owned(),
                remedy: Some("create the sources with `FsSources::for_declaration`".to_owned()),
            };
            return Err(ComposeError::Source {
                service: service.name.clone(),
                source,
            });
        }
        let settings = extensions.service(&service.name);
        let (application, setup) = (&settings.application, &settings.setup);
        let renderer = Renderer {
            composer: self,
            world,
            node,
            service,
            serving: Arc::clone(&files.serving),
            bindings,
        };
        let context = Context {
            service: &service.name,
            application,
            is_consumer: !service.consumes.is_empty(),
            redirects_bindings: false,
        };
        let user = application.user.as_deref();
        let long_variables = renderer.environment_file(application, files)?;
        let container = renderer.container(settings, &long_variables, files)?;
        let units = renderer.units(settings, &context, container.as_ref(), files)?;
        let request = application
            .http_check
            .as_ref()
            .map(|check| renderer.request(check));
        let request = request.transpose()?;
        let server = OpenServer::new(world, node, service, setup, &files.entries);
        if let Some((name, text)) = server.as_ref().and_then(OpenServer::file) {
            let path = format!("services/{}/{name}", service.name);
            files.add(path, 0o644, None, text.as_bytes(), None)?;
        }
        let prefix = unit_prefix(&world.mesh.name, &service.name);
        let packaged = Some(PackagedUnits {
            prefix,
            units: &application.units,
        })
        .filter(|it| !it.units.is_empty());
        if let Some(route) = &settings.route {
            renderer.route(
                &super::domains::add_domains(world, &node.name, route, files)?,
                files,
            )?;
        }
        let web = application.web.as_ref().map(|web| WebService {
            mesh: &world.mesh.name,
            service: &service.name,
            web,
            extensions: &extensions,
        });
        for (name, text) in web.iter().flat_map(|web| {
            web.files(
                application.http_check.as_ref(),
                renderer.has_local_balancer(settings),
            )
        }) {
            files.command(&name, &text)?;
        }
        let commands = Commands {
            web: web.as_ref(),
            container: container.as_ref(),
            packaged: packaged.as_ref(),
            service,
            context: &context,
            early_context: context.before_switch(world.mesh),
            units: units.as_ref(),
            request: request.as_ref(),
            server: server.as_ref(),
            machine_login: setup.machine_login(service),
        };
        let build = match &application.build {
            Some(build) => Some(context.build(build, renderer.build_inputs(application)?)),
            None => container.as_ref().and_then(Container::build),
        };
        renderer.runtime(settings, files)?;
        if let Some(dependencies) = &application.dependencies {
            renderer.dependencies(dependencies, settings, files)?;
        }
        let build_timeout = application
            .build
            .as_ref()
            .and_then(|build| build.timeout_seconds);
        for (step, seconds) in [(SETUP, setup.timeout_seconds), (BUILD, build_timeout)] {
            if let Some(seconds) = seconds {
                files.command(&step.timeout_file(), &format!("{seconds}\n"))?;
            }
        }
        let others = [
            (
                SETUP.name,
                setup_script(service, setup, user, &files.entries),
            ),
            (SECURE.name, setup.secure_script(service)),
            (USER_FILE, user.map(|user| format!("{user}\n"))),
            (BUILD.name, build),
            ("exec", context.is_active().then(|| context.launcher())),
            (READY_FILE, commands.ready()),
            (
                BIND_ADDRESS_FILE,
                server.as_ref().and_then(|it| it.admin_query.clone()),
            ),
            (
                INDEPENDENT_FILE,
                settings.is_independent(service).then(String::new),
            ),
            (STOP.name, commands.stop()),
            (OVERLAP.name, commands.overlap()),
            (REQUIRE.name, requirements_script(setup, user)),
            (RELEASE.name, packaged.as_ref().map(PackagedUnits::release)),
            (
                UNITS_FILE,
                packaged.as_ref().map(|it| it.units.join(" ") + "\n"),
            ),
        ];
        let others = others
            .into_iter()
            .filter_map(|(name, text)| Some((name, text?)));
        let steps = commands.scripts().map(|(step, text)| (step.name(), text));
        steps
            .chain(others)
            .try_for_each(|(name, text)| files.command(name, &text))
    }
}

impl Renderer<'_> {
    /// Whether no balancer on another machine needs the service.
    fn has_local_balancer(&self, settings: &ServiceExtensions) -> bool {
        settings.has_local_balancer
            && !super::domains::has_extra_balancer(self.world, &self.service.name)
    }

    /// Adds the marker, the mounts and the scripts of a service with `image`. Precedes the unit files, which are no mounts.
    fn container<'a>(
        &'a self,
        settings: &'a ServiceExtensions,
        long_variables: &[String],
        files: &mut Files<'_>,
    ) -> Result<Option<Container<'a>>, ComposeError> {
        let Self {
            world,
            node,
            service,
            ..
        } = *self;
        let application = &settings.application;
        let Some(image) = &application.image else {
            return Ok(None);
        };
        let id = match settings.image_source {
            Some(_) => world.deployments.images.id(&service.name, image),
            None => world.deployments.images.id_in_version(&service.name, image),
        };
        let container = Container {
            mesh: &world.mesh.name,
            node,
            service,
            settings,
            image,
            id: id.map_or_else(|| images::UNBUILT.to_owned(), |id| id.to_string()),
            has_user: id.is_some_and(|id| world.deployments.images.has_user(&service.name, id)),
            listeners: ports::listeners(
                node,
                service,
                application,
                self.has_local_balancer(settings),
            ),
            endpoints: ports::endpoints(image, self.bindings),
        };
        let mounts = mounts::add(&service.name, image, &mut files.entries);
        let launcher = container.launcher(&mounts, long_variables);
        let path = format!("services/{}/{LAUNCHER}", service.name);
        files.add(path, 0o644, None, launcher.as_bytes(), None)?;
        files.command(&format!("{}{}", images::MARKER, container.id), "")?;
        files.command(images::CONTROL_FILE, &container.control())?;
        Ok(Some(container))
    }

    /// Adds `NAME.env`. Returns the variables that `NAME.docker.env` cannot hold.
    fn environment_file(
        &self,
        application: &Application,
        files: &mut Files<'_>,
    ) -> Result<Vec<String>, ComposeError> {
        let (service, mesh) = (self.service, self.world.mesh);
        let bound =
            environment::write(self.bindings).map_err(|source| ComposeError::Environment {
                service: service.name.clone(),
                source,
            })?;
        let mut text = bound.unwrap_or_default();
        let bound_names: Vec<String> = (text.lines())
            .filter_map(|line| Some(line.split_once('=')?.0.to_owned()))
            .collect();
        for (name, template) in &application.env {
            let key = InlineKey::Variable(name);
            let value = self.render(key, template)?;
            if value.text.contains('\0') {
                return Err(self.invalid(key, "the value contains a NUL byte"));
            }
            environment::append(&mut text, name, &value.text);
        }
        let mut docker = environment::DockerFile::default();
        if application.docker_env || application.image.is_some() {
            docker = environment::for_docker(&text);
            if application.image.is_some() && !docker.others.is_empty() {
                files.add(
                    format!("services/{}/{LONG_VARIABLES}", service.name),
                    0o600,
                    None,
                    docker.others.as_bytes(),
                    None,
                )?;
                files.mask_last(|| None);
            } else if let Some(name) = docker.other_names.first() {
                let cause =
                    "`docker_env` cannot hold a value with a line break, or of 64 KiB or more";
                return Err(self.invalid(InlineKey::Variable(name), cause));
            }
            let path = format!("services/{0}/{0}.docker.env", service.name);
            let owner = service.owner.as_ref();
            files.add(
                path,
                default_mode(true, owner),
                owner,
                docker.plain.as_bytes(),
                None,
            )?;
        }
        if !text.is_empty() {
            let path = format!("services/{0}/{0}.env", service.name);
            let owner = service.owner.as_ref();
            files.add(
                path,
                default_mode(true, owner),
                owner,
                text.as_bytes(),
                None,
            )?;
        }
        if !application.env.is_empty() {
            files.mask_last(|| {
                let mut masked = Zeroizing::new(String::new());
                for name in &bound_names {
                    environment::append(&mut masked, name, "[from a binding]");
                }
                for (name, template) in &application.env {
                    let path = InlineKey::Variable(name).template_name(&service.name);
                    let templates = &self.composer.templates;
                    let value = match is_template(template) {
                        true => templates.render_masked(
                            &path,
                            mesh,
                            self.node,
                            service,
                            &self.serving,
                            self.bindings,
                        )?,
                        false => template.clone(),
                    };
                    environment::append(&mut masked, name, &value);
                }
                Some(masked.to_string())
            });
        }
        Ok(docker.other_names)
    }

    /// A digest of `env`, the templates in the service's directory and the variables that they mention. Their rendered
    /// forms would also change with a rotation, which must not build again.
    fn build_inputs(&self, application: &Application) -> Result<Digest, ComposeError> {
        let sources = &self.composer.sources;
        let mut templates = Vec::new();
        for file in &self.service.files {
            if let (FilePath::Release(_), FileContent::Template(path)) = (&file.path, &file.content)
            {
                templates.push(
                    sources
                        .template(path)
                        .map_err(|source| ComposeError::Source {
                            service: self.service.name.clone(),
                            source,
                        })?,
                );
            }
        }
        let texts = || templates.iter().chain(application.env.values());
        let variables = sources.variables();
        let mut variables = variables.of(self.node);
        variables.retain(|name, _| texts().any(|text| is_template(text) && text.contains(&**name)));
        // Cannot fail: all map keys are strings.
        let json =
            serde_json::to_vec(&(&application.env, &templates, variables)).unwrap_or_default();
        Ok(Digest::of(&json))
    }

    /// Adds the scripts of `runtime`.
    fn runtime(
        &self,
        settings: &ServiceExtensions,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let Some(declared) = &settings.application.runtime else {
            return Ok(());
        };
        if let Some(seconds) = settings.setup.timeout_seconds {
            files.command(&RUNTIME.timeout_file(), &format!("{seconds}\n"))?;
        }
        let extensions = self.composer.sources.extensions();
        let mirrors = &extensions.node(&self.node.name).runtime_mirrors;
        let installer = runtime::installer(settings.application.user.as_deref(), mirrors);
        files.command(RUNTIME_INSTALLER_FILE, &installer)?;
        files.command(RUNTIME.name, &runtime::script(&self.service.name, declared))
    }

    /// Adds the script, the key and the variables of `dependencies`.
    fn dependencies(
        &self,
        declared: &Dependencies,
        settings: &ServiceExtensions,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let (service, setup, user) = (
            self.service,
            &settings.setup,
            settings.application.user.as_deref(),
        );
        let (mut variables, mut public, mut has_secret) =
            (Zeroizing::new(String::new()), BTreeMap::new(), false);
        for (name, template) in &declared.env {
            let value = self.render(InlineKey::DependencyVariable(name), template)?;
            environment::append(&mut variables, name, &value.text);
            has_secret |= value.holds_secret;
            public.insert(
                name,
                if value.holds_secret {
                    template.clone()
                } else {
                    value.text.to_string()
                },
            );
        }
        // `overlap` adds these, and must not upgrade libraries.
        let packages = Vec::from_iter(
            setup
                .packages
                .iter()
                .filter(|package| !OVERLAP_PACKAGES.contains(&package.as_str())),
        );
        let system = (
            packages,
            &setup.commands,
            named_files(service, setup, &files.entries),
            user,
        );
        let definition = (
            &declared.output,
            &declared.build.commands,
            &declared.revision,
            public,
            system,
        );
        let definition = Digest::of(&serde_json::to_vec(&definition).unwrap_or_default());
        let (key, is_private) = dependencies::key(service, declared, &files.entries, definition);
        let trigger = Digest::of(
            format!(
                "{definition}{}",
                self.build_inputs(&Application::default())?
            )
            .as_bytes(),
        );
        files.command(
            DEPENDENCIES.name,
            &dependencies::script(service, &settings.application, declared, trigger),
        )?;
        if let Some(seconds) = declared.build.timeout_seconds {
            files.command(&DEPENDENCIES.timeout_file(), &format!("{seconds}\n"))?;
        }
        let key = format!("{}\t{}\n", key.short(), declared.output);
        for (name, (text, is_private)) in DEPENDENCY_FILES
            .into_iter()
            .zip([(&key, is_private), (&*variables, has_secret)])
        {
            files.command(name, text)?;
            if is_private {
                files.mask_last(|| None);
            }
        }
        Ok(())
    }

    /// Adds the unit files. They belong to the login, never to the service's user.
    fn units<'a>(
        &'a self,
        settings: &ServiceExtensions,
        context: &'a Context<'a>,
        container: Option<&'a Container<'a>>,
        files: &mut Files<'_>,
    ) -> Result<Option<Units<'a>>, ComposeError> {
        let processes = &context.application.run;
        if processes.is_empty() {
            return Ok(None);
        }
        let mut sockets = BTreeMap::new();
        for (name, process) in processes {
            if let Some(text) = &process.socket {
                sockets.insert(
                    name,
                    self.parse(InlineKey::Socket(name), text, SocketAddress::parse)?,
                );
            }
        }
        let units = Units {
            mesh: &self.world.mesh.name,
            node: self.node,
            service: self.service,
            context,
            container,
            sockets,
            elsewhere: singletons::elsewhere(
                self.world,
                self.service,
                context.application,
                &self.node.name,
            ),
            stopped: settings.stopped_processes(self.service),
            after: self.local_provider_units(),
        };
        for name in &units.stopped {
            files.command(&format!("{STOPPED_MARKER}{name}"), "")?;
        }
        for (name, text) in units.files() {
            let path = format!("/etc/systemd/system/{name}");
            let path = AbsolutePath::new(&path).map_err(|source| ComposeError::Path {
                service: self.service.name.clone(),
                path,
                source,
            })?;
            let (path, install) = locate(&self.service.name, &FilePath::Absolute(path));
            files.add(path, 0o644, None, text.as_bytes(), install)?;
        }
        Ok(Some(units))
    }

    /// Adds the files of a balancer's route.
    fn route(&self, route: &Route, files: &mut Files<'_>) -> Result<(), ComposeError> {
        let extensions = self.composer.sources.extensions();
        let application = &extensions.service(&route.service).application;
        let origin = application
            .web
            .as_ref()
            .map(|web| format!("http://127.0.0.1:{}/", web.port))
            .unwrap_or_default();
        let check = application
            .http_check
            .as_ref()
            .filter(|check| check.url.starts_with(&origin));
        let serving = self
            .serving
            .nodes(route.service.as_str())
            .unwrap_or_default();
        for (name, text) in route_files(self.world, self.node, route, check, serving) {
            files.command(&name, &text)?;
        }
        let (name, secret) = match &route.tls {
            Tls::Acme { .. } => {
                let account = self.world.provisions.secrets.get(ACME_ACCOUNT);
                (
                    "account.pem",
                    Zeroizing::new(
                        account
                            .map_or("not minted yet", |key| key.expose())
                            .to_owned(),
                    ),
                )
            }
            Tls::Declared { certificate, key } => {
                let read = |name| {
                    self.composer
                        .sources
                        .secret(name)
                        .map_err(|source| ComposeError::Source {
                            service: self.service.name.clone(),
                            source,
                        })
                };
                (
                    "declared.pem",
                    Zeroizing::new(format!(
                        "{}\n{}\n",
                        read(certificate)?.expose(),
                        read(key)?.expose()
                    )),
                )
            }
            Tls::None => return Ok(()),
        };
        files.command(name, &secret)?;
        files.mask_last(|| None);
        Ok(())
    }

    /// A job counts as starting until it ends, so a unit that was ordered after it would stay down meanwhile.
    fn local_provider_units(&self) -> Vec<String> {
        let (mesh, extensions) = (self.world.mesh, self.composer.sources.extensions());
        let awaited = self
            .service
            .consumes
            .iter()
            .filter(|(_, consumption)| consumption.wait);
        let providers = awaited.filter_map(|(name, _)| mesh.services.get(name));
        let local = providers.filter(|provider| provider.nodes.contains(&self.node.name));
        local
            .flat_map(|provider| {
                let settings = extensions.service(&provider.name);
                settings.units_without_jobs(&mesh.name, provider)
            })
            .collect()
    }

    fn request<'a>(&self, check: &'a HttpCheck) -> Result<HttpRequest<'a>, ComposeError> {
        let headers = check.headers.iter().map(|(name, text)| {
            let value = self.parse(InlineKey::Header(name), text, HttpCheck::parse_header)?;
            Ok((name.as_str(), value))
        });
        Ok(HttpRequest {
            check,
            url: self.parse(InlineKey::Url, &check.url, HttpCheck::parse_url)?,
            headers: headers.collect::<Result<_, ComposeError>>()?,
        })
    }

    fn render(&self, key: InlineKey<'_>, text: &str) -> Result<Rendered, ComposeError> {
        if !is_template(text) {
            return Ok(Rendered {
                text: Zeroizing::new(text.to_owned()),
                holds_secret: false,
            });
        }
        let mesh = self.world.mesh;
        let rendered = self.composer.templates.render_with(
            &key.template_name(&self.service.name),
            mesh.secrets.keys().cloned().collect(),
            secrets::current(mesh, &self.world.provisions.secrets),
            (self.node, self.service),
            &self.serving,
            self.bindings,
        );
        rendered.map_err(|source| self.error(source))
    }

    /// Renders a value for a unit file or a command line, which other users of the machine can read.
    fn parse<T>(
        &self,
        key: InlineKey<'_>,
        text: &str,
        parse: fn(&str) -> Result<T, &'static str>,
    ) -> Result<T, ComposeError> {
        let rendered = self.render(key, text)?;
        match rendered.holds_secret {
            true => Err("this value is not private on the machine, so it cannot contain a secret"),
            false => parse(&rendered.text),
        }
        .map_err(|cause| self.invalid(key, cause))
    }

    fn invalid(&self, key: InlineKey<'_>, cause: &str) -> ComposeError {
        self.error(TemplateError::new(
            key.template_name(&self.service.name),
            None,
            cause,
        ))
    }

    fn error(&self, source: TemplateError) -> ComposeError {
        ComposeError::Template {
            service: self.service.name.clone(),
            source: Box::new(source),
        }
    }
}
