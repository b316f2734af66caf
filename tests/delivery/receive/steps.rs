//! The order of a send's steps: setup, closing accounts, the pause before activation, renames and repairs.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use grid::testing::delivery::{AssetReports, AssetScript, SendHook, SendRequest, StepKind, Target};
use grid::testing::types::ServiceName;

use super::directories::mesh;
use crate::support::delivery::{Bed, Shell, name, service};

crate::under_every_shell!(
    controller_acts_between_preparation_and_activation,
    accounts_close_although_another_service_fails_its_test,
    setup_runs_only_when_it_changes,
    an_upgrade_of_the_function_for_users_repeats_no_setup,
    late_removal_of_an_old_name_restarts_the_renamed_service,
    recovery_applies_only_the_services_that_changed,
);

#[test]
fn renamed_service_runs_afterwards() {
    let bench = mesh(
        "[services.web]\nnode = 'atlas'\n\
         apply = ['touch', '../../../../running']\nremove = ['rm', '../../../../running']\n",
    );
    bench.grid(&["push", "atlas"]).exits(0);
    bench.edit("services.web", "services.api");
    bench.grid(&["push", "atlas"]).exits(0);
    assert!(bench.path("machine/running").exists());
}

#[test]
fn check_that_fails_once_causes_no_apply() {
    let bench = mesh(
        "[services.web]\nnode = 'atlas'\n\
         apply = ['sh', '-c', 'echo x >>../../../../applies']\ncheck = ['sh', '-c', '! rm ../../../../fail-once']\n",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("machine/fail-once", "");
    bench.grid(&["push", "--all"]).exits(0);
    assert!(!bench.path("machine/fail-once").exists());
    assert_eq!(bench.read("machine/applies"), "x\n");
}

#[test]
fn replaced_file_keeps_its_execute_bits_and_never_widens() {
    slow!();
    for (before, after) in [
        (0o755, 0o750),
        (0o750, 0o750),
        (0o700, 0o700),
        (0o711, 0o710),
    ] {
        let mut bed = Bed::new(Shell::Dash);
        let target = bed.state().join("tool");
        fs::write(&target, "original").unwrap();
        fs::set_permissions(
            &target,
            std::os::unix::fs::PermissionsExt::from_mode(before),
        )
        .unwrap();
        bed.applied(&[service("app").install(&target, "1")]);
        assert_eq!(bed.mode(&target), after, "{before:o}");
    }
}

#[test]
fn bind_mounted_target_is_named_as_the_cause() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let (source, target) = (bed.state().join("source"), bed.state().join("the hosts"));
    for path in [&source, &target] {
        fs::write(path, "original").unwrap();
    }
    let [from, to] = [&source, &target].map(|path| path.to_str().unwrap());
    crate::support::delivery::sshd::runs("mount", &["--bind", from, to]);
    let outcome = bed.send(&[service("app").install(&target, "1")]);
    crate::support::delivery::sshd::runs("umount", &[to]);
    let text = format!("{outcome:?}");
    assert!(
        text.starts_with("RolledBack") && text.contains("is a mount point"),
        "{text}"
    );
}

#[test]
fn carriage_returns_are_not_shown_in_output() {
    let mut bed = Bed::new(Shell::Dash);
    let test = r"printf 'one\r\n10%%\r100%%\r\n'; false";
    let failure = bed.refused(&[service("app").command("test", test)]);
    assert_eq!(failure.output, ["one", "100%"]);
}

/// Records the log as it is between the two phases.
#[derive(Debug)]
struct Observer {
    log: PathBuf,
    seen: Mutex<Vec<String>>,
    result: Result<(), String>,
}

impl SendHook for Observer {
    fn pause(&self, _: &SendRequest) -> Duration {
        Duration::from_secs(60)
    }

    fn before_disturbing(&self, _: &SendRequest, _: &BTreeSet<ServiceName>) -> Result<(), String> {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        self.seen.lock().unwrap().push(log);
        self.result.clone()
    }

    fn asset_script(&self, _: &SendRequest) -> AssetScript {
        AssetScript::default()
    }

    fn observe_assets(&self, _: &SendRequest, _: AssetReports) {}

    fn web_services(&self, _: &SendRequest) -> Vec<ServiceName> {
        Vec::new()
    }

    fn hold(&self, _: &SendRequest, _: &ServiceName) -> Result<(), String> {
        Ok(())
    }

    fn confirm_reach(&self, _: &SendRequest, _: &ServiceName) -> Result<(), String> {
        Ok(())
    }

    fn after_activation(&self, _: &SendRequest, _: Option<&ServiceName>) {}

    fn expected_targets(&self) -> Vec<Target> {
        Vec::new()
    }
}

fn controller_acts_between_preparation_and_activation(shell: Shell) {
    let mut bed = Bed::new(shell);
    let log = bed.state().join("log");
    let test = format!("echo test app >>'{}'", log.display());
    let app = [service("app").logged(&bed).command("test", test)];
    let observe = |bed: &mut Bed, result| {
        let (log, seen) = (log.clone(), Mutex::default());
        let observer = Arc::new(Observer { log, seen, result });
        bed.hook = Some(observer.clone());
        observer
    };
    observe(&mut bed, Err("the balancer is down".to_owned()));
    assert_eq!(bed.refused(&app).cause, "the balancer is down");
    assert_eq!(
        (bed.log(), bed.releases()),
        (vec!["test app".to_owned()], 0)
    );
    let observer = observe(&mut bed, Ok(()));
    bed.applied(&app);
    assert_eq!(bed.log(), ["test app", "apply app", "check app"]);
    // A healthy machine is not disturbed, so the controller is not asked.
    bed.applied(&app);
    assert_eq!(*observer.seen.lock().unwrap(), ["test app\n"]);
}

fn accounts_close_although_another_service_fails_its_test(shell: Shell) {
    let mut bed = Bed::new(shell);
    let broker = |consumers| service("broker").grants(consumers, &bed);
    let (open, closed) = (broker(&["app", "cut"]), broker(&["app"]));
    let app = |test| service("app").command("test", test);
    bed.applied(&[open, app("true")]);
    let (failure, lists) = bed.rolled_back(&[closed.clone(), app("false")]);
    assert_eq!(
        (failure.step.kind, lists),
        (StepKind::Test, vec!["broker".to_owned()])
    );
    let list = fs::read_to_string(bed.state().join("broker.list")).unwrap();
    assert_eq!(list, "app");
    assert_eq!(bed.ask().lists[&name("broker")].len(), 1);
    bed.log();
    assert_eq!(bed.applied(&[closed, app(":")]).loaded, [name("broker")]);
    assert_eq!(bed.log(), ["load broker"]);
    assert_eq!(bed.read("services/broker/grants.txt").unwrap(), "app");
}

fn setup_runs_only_when_it_changes(shell: Shell) {
    let mut bed = Bed::new(shell);
    let log = bed.state().join("log");
    let app = |code: &str, setup: &str| {
        let setup = format!("echo setup {setup} >>'{}'", log.display());
        [service("app")
            .file("code", code)
            .logged(&bed)
            .command("setup", setup)]
    };
    let sends = [app("1", "a"), app("2", "a"), app("2", "b")];
    let expected = [
        "setup a, apply app, check app",
        "apply app, check app",
        "setup b, check app",
    ];
    for (services, expected) in sends.iter().zip(expected) {
        bed.applied(services);
        assert_eq!(bed.log().join(", "), expected);
    }
}

fn an_upgrade_of_the_function_for_users_repeats_no_setup(shell: Shell) {
    let mut bed = Bed::new(shell);
    let log = format!("echo setup >>'{}'", bed.state().join("log").display());
    let function =
        |body: &str, user: &str| format!("\ncreate_user() {{\n: {body}\n}}\ncreate_user {user}");
    let declared = format!("\nprintf '+ %.200s\\n' log\n{log}");
    let packages = "install_packages() { :; }\ninstall_packages git";
    for (setup, runs) in [
        (format!(":{}{declared}", function("1", "a")), true),
        (format!(":{}{declared}", function("2", "a")), false),
        (format!(":{}{declared}", function("2", "b")), true),
        (format!("{packages}{}{declared}", function("2", "b")), true),
        (format!("{packages}{}{declared}", function("3", "b")), false),
        // A declared command may have a function of that name.
        (format!(":{declared}{}", function("1", "a")), true),
        (format!(":{declared}{}", function("2", "a")), true),
    ] {
        bed.applied(&[service("app").logged(&bed).command("setup", setup.clone())]);
        assert_eq!(
            bed.log().iter().any(|line| line == "setup"),
            runs,
            "{setup}"
        );
    }
}

fn late_removal_of_an_old_name_restarts_the_renamed_service(shell: Shell) {
    slow!();
    for has_check in [true, false] {
        let mut bed = Bed::new(shell);
        let running = bed.state().join("running");
        let unit = |name| {
            let path = running.display();
            let unit = service(name)
                .limit(1)
                .command("apply", format!(": >'{path}'"));
            let unit = unit.command("remove", format!("rm '{path}'"));
            if has_check {
                unit.command("check", format!("[ -e '{path}' ]"))
            } else {
                unit
            }
        };
        bed.applied(&[unit("web"), unit("api")]);
        bed.applied(&[unit("api")]);
        assert!(running.exists(), "{has_check}");
    }
}

fn recovery_applies_only_the_services_that_changed(shell: Shell) {
    let mut bed = Bed::new(shell);
    let release = |code| {
        [
            service("app").file("code", code).logged(&bed),
            service("other").logged(&bed),
        ]
    };
    let (first, second) = (release("1"), release("2"));
    bed.applied(&first);
    bed.log();
    bed.stop = Some("switched");
    bed.send(&second);
    bed.stop = None;
    bed.ask();
    assert_eq!(bed.log(), ["apply app", "check app"]);
}

#[test]
fn setup_sees_no_file_of_the_services_user() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let app = |setup: &str| {
        let app = service("app")
            .file("setup.sh", "true")
            .command("user", "daemon\n");
        [app.command(
            "setup",
            format!("[ ! -e planted ] && sh setup.sh # {setup}"),
        )]
    };
    bed.applied(&app("1"));
    let directory = bed.current().join("services/app");
    fs::write(directory.join("planted"), "").unwrap();
    bed.applied(&app("2"));
    fs::write(directory.join("setup.sh"), "false").unwrap();
    bed.applied(&app("3"));
}

#[test]
fn timeout_of_a_generated_service_names_a_key_that_extends_it() {
    for generated in [
        service("grid-tunnel"),
        service("shop-web").command("certificate", "true"),
    ] {
        let (failure, _) =
            Bed::new(Shell::Dash).rolled_back(&[generated.command("apply", "sleep 9").limit(1)]);
        let text = format!("{failure:?}");
        assert!(
            text.contains("`sync_timeout`") && !text.contains("[services."),
            "{text}"
        );
    }
    let bench = crate::support::Bench::new(
        "mesh = { name = 'm', encrypt = true }\n\
         nodes = { a = { address = '10.0.0.1', sync_timeout = '15m' }, b.address = '10.0.0.2' }",
    );
    bench.grid(&["compose", "a", "--out", "release"]).exits(0);
    let manifest: serde_json::Value =
        serde_json::from_str(&bench.read("release/manifest.json")).unwrap();
    assert_eq!(manifest["services"]["grid-tunnel"]["limits"]["apply"], 900);
}
