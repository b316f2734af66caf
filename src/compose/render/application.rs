//! Assembles the files and commands that grid generates for a service.

mod build_inputs;
mod container;
mod environment;
mod route;
mod units;
mod values;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Composer;
use crate::compose::application::container::Container;
use crate::compose::application::{
    Commands, Context, HttpRequest, OpenServer, PackagedUnits, Units, requirements_script,
    secure_script, setup_script,
};
use crate::compose::files::Files;
use crate::compose::serving::Serving;
use crate::compose::watch::hang_test::hang_test;
use crate::compose::web::WebService;
use crate::compose::{ComposeError, World};
use crate::kinds::Binding;
use crate::mesh::application::{HttpCheck, InlineKey, unit_prefix};
use crate::mesh::{Node, Service};
use crate::state::steps::{BIND_ADDRESS_FILE, INDEPENDENT_FILE, OVERLAP, READY_FILE};
use crate::state::steps::{BUILD, RELEASE, REQUIRE, SECURE, SETUP, STOP, UNITS_FILE, USER_FILE};
use crate::state::steps::{
    EXEC_FILE, FASTER_BUILD_FILE, HANG_TEST_FILE, INPUTS_FILE, OVERLAP_SETTINGS_FILE,
    PROCESSES_FILE, TRIAL_FILE,
};
use crate::types::ServiceName;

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
        let (application, setup) = (&service.application, &service.setup);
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
        let long_variables = renderer.environment_file(files)?;
        let container = renderer.container(&long_variables, files)?;
        let units = renderer.units(&context, container.as_ref(), files)?;
        let request = application
            .http_check
            .as_ref()
            .map(|check| renderer.request(check));
        let request = request.transpose()?;
        let server = OpenServer::new(world, node, service);
        if let Some((name, text)) = server.as_ref().and_then(OpenServer::file) {
            let path = format!("services/{}/{name}", service.name);
            files.add(path, 0o644, None, text.as_bytes(), None)?;
        }
        let prefix = unit_prefix(&world.mesh.name, &service.name);
        let packaged = Some(PackagedUnits {
            prefix,
            units: &application.units,
        })
        .filter(|packaged| !packaged.units.is_empty());
        if let Some(route) = &service.route {
            renderer.route(
                &super::domains::add_domains(world, &node.name, route, files)?,
                files,
            )?;
        }
        let web = application.web.as_ref().map(|web| WebService {
            mesh: world.mesh,
            service: &service.name,
            web,
        });
        for (name, text) in web.iter().flat_map(|web| {
            web.files(
                application.http_check.as_ref(),
                renderer.has_local_balancer(),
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
            machine_login: service.machine_login(),
        };
        let build = match &application.build {
            Some(build) => Some(renderer.build_script(&context, build)?),
            None => container.as_ref().and_then(Container::build),
        };
        renderer.runtime(files)?;
        if let Some(dependencies) = &application.dependencies {
            renderer.dependencies(dependencies, files)?;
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
            (SETUP.name, setup_script(service, &files.entries)),
            (SECURE.name, secure_script(world, service)),
            (USER_FILE, user.map(|user| format!("{user}\n"))),
            (BUILD.name, build),
            (FASTER_BUILD_FILE, context.faster_build()),
            (INPUTS_FILE, commands.inputs()),
            (PROCESSES_FILE, units.as_ref().map(Units::line)),
            (TRIAL_FILE, container.as_ref().and_then(Container::trial)),
            (OVERLAP_SETTINGS_FILE, commands.overlap_settings()),
            (EXEC_FILE, context.is_active().then(|| context.launcher())),
            (HANG_TEST_FILE, hang_test(world.mesh, &commands)),
            (READY_FILE, commands.ready()),
            (
                BIND_ADDRESS_FILE,
                server
                    .as_ref()
                    .and_then(|server| server.admin_query.clone()),
            ),
            (
                INDEPENDENT_FILE,
                service.is_independent().then(|| commands.plain_steps()),
            ),
            (STOP.name, commands.stop()),
            (OVERLAP.name, commands.overlap()),
            (REQUIRE.name, requirements_script(service)),
            (RELEASE.name, packaged.as_ref().map(PackagedUnits::release)),
            (
                UNITS_FILE,
                packaged
                    .as_ref()
                    .map(|packaged| packaged.units.join(" ") + "\n"),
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
    fn has_local_balancer(&self) -> bool {
        self.service.has_local_balancer
            && !super::domains::has_extra_balancer(self.world, &self.service.name)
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
}
