//! The deploy steps. A service's step is the script `commands/SERVICE/NAME` of its release.

use super::version::Version;
use super::{images, persist};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// While the previous release still serves.
    Prepare,
    Activate,
}

/// The consequence of a change to a file in `commands/`. It selects the digest of the plan that the file enters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    None,
    Check,
    Load,
    Apply,
    /// The service gets a new directory, and is applied.
    Rebuild,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DeployStep {
    pub name: &'static str,
    pub phase: Phase,
    /// The key of `limits`. The timeouts of `setup` and `build` are in the file [`Self::timeout_file`].
    pub timeout_key: &'static str,
    pub effect: Effect,
    /// The condition under which the machine skips the step, of which the controller has no record.
    pub skipped_if: Option<&'static str>,
}

const fn step(
    name: &'static str,
    phase: Phase,
    timeout_key: &'static str,
    effect: Effect,
) -> DeployStep {
    DeployStep {
        name,
        phase,
        timeout_key,
        effect,
        skipped_if: None,
    }
}

pub(crate) const SETUP: DeployStep = DeployStep {
    skipped_if: Some("the machine has run it before"),
    ..step("setup", Phase::Prepare, "setup", Effect::Check)
};
/// Closes the default login of a server that `setup` has installed.
pub(crate) const SECURE: DeployStep = DeployStep {
    skipped_if: Some("its server is installed already"),
    ..step("secure", Phase::Prepare, "load", Effect::Check)
};
pub(crate) const RUNTIME: DeployStep = DeployStep {
    skipped_if: Some("the machine has it"),
    ..step("runtime", Phase::Prepare, "setup", Effect::Rebuild)
};
pub(crate) const DEPENDENCIES: DeployStep = DeployStep {
    skipped_if: Some("the machine has them"),
    ..step("dependencies", Phase::Prepare, "build", Effect::Rebuild)
};
pub(crate) const BUILD: DeployStep = DeployStep {
    skipped_if: Some("the machine still has this build"),
    ..step("build", Phase::Prepare, "build", Effect::Rebuild)
};
/// Tests that the results of `setup` still exist.
pub(crate) const REQUIRE: DeployStep = step("require", Phase::Prepare, "apply", Effect::None);
/// Reloads the `units` that the service no longer has.
pub(crate) const RELEASE: DeployStep = step("release", Phase::Activate, "remove", Effect::None);
/// Runs the temporary instance of the web process.
pub(crate) const OVERLAP: DeployStep = step("overlap", Phase::Prepare, "check", Effect::None);
/// Reports a route's certificate, and orders a missing one. A health test runs it, so that its failure rolls nothing back.
pub(crate) const CERTIFICATE: DeployStep =
    step("certificate", Phase::Activate, "check", Effect::None);
/// Stops the processes when the next version has no `run`.
pub(crate) const STOP: DeployStep = step("stop", Phase::Activate, "remove", Effect::Check);

/// In the order in which they run.
pub(crate) const STEPS: &[DeployStep] = &[
    REQUIRE,
    SETUP,
    SECURE,
    RUNTIME,
    DEPENDENCIES,
    BUILD,
    step("test", Phase::Prepare, "test", Effect::Check),
    step(Version::MIGRATE, Phase::Prepare, "migrate", Effect::Check),
    OVERLAP,
    step("load", Phase::Activate, "load", Effect::Load),
    step("verify", Phase::Activate, "load", Effect::Load),
    STOP,
    step("apply", Phase::Activate, "apply", Effect::Apply),
    step("check", Phase::Activate, "check", Effect::Check),
    step("remove", Phase::Activate, "remove", Effect::Check),
    RELEASE,
    CERTIFICATE,
];

/// The file that names the service's user.
pub(crate) const USER_FILE: &str = "user";
/// The key and the output of `dependencies`, and their variables. A rotation may change both, and must not build again.
pub(crate) const DEPENDENCY_FILES: [&str; 2] = ["dependencies.key", "dependencies.env"];
/// The functions and mirrors of the step `runtime`, whose change must restart nothing.
pub(crate) const RUNTIME_INSTALLER_FILE: &str = "runtime.installer";
/// The script that the machine runs in place of `build`, with the same result. Its change must not build again.
pub(crate) const FASTER_BUILD_FILE: &str = "build.faster";
/// The script that tells whether a web service can serve, while `apply` still waits for its workers.
pub(crate) const READY_FILE: &str = "ready";
/// The file that lets a service restart together with others. It lists the steps that they can share.
pub(crate) const INDEPENDENT_FILE: &str = "independent";
/// The start of the name of the file that orders a service after its leader.
pub(crate) const LEADER_MARKER: &str = "follows.";
/// The start of the name of the file for each process that `stopped` keeps from running.
pub(crate) const STOPPED_MARKER: &str = "stopped.";
/// The start of the name of the file that has the key `private`, so that its change puts a machine behind.
pub(crate) const PRIVATE_MARKER: &str = "private.";
/// The start of the name of the file that has the port of a provider without accounts.
pub(crate) const CALLEE_MARKER: &str = "port.tcp.";
/// The script that asks a MySQL server for its addresses as its `admin`, whose change must restart nothing.
pub(crate) const BIND_ADDRESS_FILE: &str = "bind-address";
/// The script that prints the invalid settings of a PostgreSQL server.
pub(crate) const SETTINGS_FILE: &str = "settings";
/// The values that `apply` interpolates and that no other file has. It stands for [`GENERATED_SCRIPTS`] in restarts.
pub(crate) const INPUTS_FILE: &str = "inputs";
/// The script through which `grid exec --service` runs its arguments.
pub(crate) const EXEC_FILE: &str = "exec";
/// Beside [`INPUTS_FILE`], a change of these only runs the check.
pub(crate) const GENERATED_SCRIPTS: [&str; 3] = ["apply", EXEC_FILE, images::CONTROL_FILE];
/// The line `PREFIX DAEMONS SOCKETS TIMERS`, with which the receiver loads the units of several services at once.
pub(crate) const PROCESSES_FILE: &str = "processes";
/// The line `DRAIN_SECONDS UNIT` of the step `overlap`.
pub(crate) const OVERLAP_SETTINGS_FILE: &str = "overlap.settings";
/// The script that tries `image.options` on the engine.
pub(crate) const TRIAL_FILE: &str = "trial";
/// The request by which `grid-watch` tells whether the service's web process hangs.
pub(crate) const HANG_TEST_FILE: &str = "hang-test";
/// The services whose health `grid-watch` reports.
pub(crate) const SUBJECTS_FILE: &str = "subjects";
/// The file that lists `units`.
pub(crate) const UNITS_FILE: &str = "units";
/// The file that makes a send prepare the service without starting it.
pub(crate) const STANDBY_FILE: &str = "standby";
/// The script that manages the machine's balancer.
pub(crate) const BALANCER_FILE: &str = "balancer";
/// The start of the names of the files that describe a release to its balancers.
pub(crate) const WEB_MARKER: &str = "web.";
/// The file of a route that refuses some visitors. It starts with [`WEB_MARKER`].
pub(crate) const GUARDED_MARKER: &str = "web.guarded";
/// The file that a route has while its service is in maintenance.
pub(crate) const MAINTENANCE_PAGE: &str = "maintenance.page";
const TIMEOUT_SUFFIX: &str = ".timeout";

impl DeployStep {
    pub fn named(name: &str) -> Option<&'static Self> {
        STEPS.iter().find(|step| step.name == name)
    }

    /// A timeout is no part of its script, whose change would run the step again.
    pub fn timeout_file(&self) -> String {
        format!("{}{TIMEOUT_SUFFIX}", self.name)
    }
}

impl Effect {
    /// The effect of the file `commands/SERVICE/NAME`.
    pub fn of(name: &str) -> Self {
        match name {
            USER_FILE => Self::Rebuild,
            READY_FILE
            | INDEPENDENT_FILE
            | STANDBY_FILE
            | RUNTIME_INSTALLER_FILE
            | FASTER_BUILD_FILE
            | PROCESSES_FILE
            | SETTINGS_FILE
            | HANG_TEST_FILE
            | SUBJECTS_FILE
            | OVERLAP_SETTINGS_FILE
            | TRIAL_FILE => Self::None,
            _ if name == BALANCER_FILE
                || DEPENDENCY_FILES.contains(&name)
                || name.starts_with(CALLEE_MARKER)
                || name.starts_with(LEADER_MARKER)
                || name.starts_with(PRIVATE_MARKER)
                || name.starts_with(WEB_MARKER) =>
            {
                Self::None
            }
            "empty"
            | BIND_ADDRESS_FILE
            | Version::MARKER
            | persist::FILE
            | persist::CACHES_FILE => Self::Check,
            _ if name
                .strip_suffix(TIMEOUT_SUFFIX)
                .and_then(DeployStep::named)
                .is_some() =>
            {
                Self::Check
            }
            _ => DeployStep::named(name).map_or(Self::Apply, |step| step.effect),
        }
    }
}
