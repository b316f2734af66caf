//! A routine push undoes neither a rollback, nor an uncommitted hotfix, nor the stop of a frozen service's job.

use crate::support::Seen;
use crate::support::team::{FULL, Team, UNBUILT, assert_same_files};

/// No file is ignored here, so both clones are complete.
const CI: &str = FULL;
const LAPTOP: &str = UNBUILT;
const END: &str = "grid rollback app --end";

/// `app` also delivers a README, and has the follower `worker`.
fn deploy(team: Team) -> Team {
    team.write(".gitignore", "");
    team.write("README", "first");
    team.edit(
        "files = [",
        "files = [{ path = 'README', source = 'README' }, ",
    );
    team.append(
        "[services.worker]\nnode = 'b'\nfollows = 'app'\n\
         files = [{ path = 'code', source = 'source/app' }]",
    );
    team.deploy();
    team
}

/// The code of `app`, `worker` and `side`.
fn running(team: &Team) -> String {
    let instances = [("a", "app"), ("b", "worker"), ("a", "side")];
    let code = |(machine, service)| team.read(machine, &format!("{service}/code"));
    instances.map(code).join(" ")
}

/// Commits a version of `service` that only CI has.
fn merge(team: &Team, service: &str, code: &str) {
    team.build(service, code);
    team.git(CI, "commit -am merged");
}

fn paste(team: &Team, command: &str) -> Seen {
    team.grid(LAPTOP, command.strip_prefix("grid ").unwrap())
}

fn recover_from_ci(team: &Team) {
    let before = team.delivered();
    team.grid(CI, "backup --all BENCH/backups").exits(0);
    team.remove("machines/a");
    team.grid(CI, "restore --all BENCH/backups --yes").exits(0);
    assert_same_files(&team.delivered(), &before);
}

fn rolled_back() -> Team {
    let team = deploy(Team::new());
    team.grid(LAPTOP, "rollback app").exits(0);
    assert_eq!(running(&team), "v1 v1 v1");
    team
}

#[test]
fn a_rollback_outlasts_a_merged_readme_until_it_is_ended() {
    require!("git");
    let team = rolled_back();
    team.write("README", "second");
    merge(&team, "side", "v2");
    for flags in ["--behind", "--all --yes", "--resume"] {
        team.grid(CI, &format!("push {flags}")).exits(4).prints(END);
        assert_eq!(running(&team), "v1 v1 v2", "{flags}");
        assert_eq!(team.read("a", "app/README"), "first");
    }
    team.grid(CI, "status").prints(END);

    let before = team.delivered();
    team.take_applied();
    paste(&team, END).exits(0);
    assert_same_files(&team.delivered(), &before);
    assert_eq!(team.take_applied(), [""; 0]);
    team.push().exits(0);
    assert_eq!(running(&team), "v2 v2 v2");
    let status = team.grid(CI, "status --exit-code").exits(0).all();
    assert!(!status.contains("--end"), "{status}");
}

#[test]
fn the_last_line_of_a_rollback_names_its_end() {
    require!("git");
    let team = deploy(Team::new());
    // One pipe keeps the order of both streams.
    let mut shell = team.bench.around("sh");
    shell
        .args(["-c", "\"$0\" rollback app 2>&1", env!("CARGO_BIN_EXE_grid")])
        .current_dir(team.bench.path(LAPTOP));
    let output = team.run(shell, LAPTOP, "rollback app").exits(0).stdout();
    assert!(output.lines().last().unwrap().contains("--end"), "{output}");
}

#[test]
fn a_rollback_holds_the_undone_version_and_a_correction_alike() {
    require!("git");
    let team = rolled_back();
    // As in earlier releases, the withdrawn version itself is no fault.
    team.push().exits(0).prints(END);
    merge(&team, "app", "v3");
    team.push().exits(4).prints(END);
    assert_eq!(running(&team), "v1 v1 v1");
}

#[test]
fn a_revert_that_builds_the_same_files_ends_a_rollback() {
    require!("git");
    let team = deploy(Team::new());
    merge(&team, "app", "bug");
    team.push().exits(0);
    team.grid(CI, "rollback app").exits(0);
    team.git(CI, "revert --no-edit HEAD");
    team.take_applied();
    team.push().exits(0);
    assert_eq!(team.take_applied(), [""; 0]);
    merge(&team, "app", "v3");
    team.push().exits(0);
    assert_eq!(running(&team), "v3 v3 v1");
}

#[test]
fn a_fix_after_a_version_that_failed_by_itself_needs_no_flag() {
    require!("git");
    let team = deploy(Team::new());
    team.bench.file("broken", "bad app@a\nworse app@a\n");
    for (failing, is_withdrawn, fix) in [("bad", false, "v3"), ("worse", true, "v4")] {
        let before = running(&team);
        merge(&team, "app", failing);
        team.push().exits(4);
        if is_withdrawn {
            team.grid(CI, "rollback app").exits(0);
        }
        assert_eq!(running(&team), before);
        merge(&team, "app", fix);
        team.push().exits(0);
        assert_eq!(running(&team), format!("{fix} {fix} v1"));
    }
}

#[test]
fn a_rollback_stops_no_emergency_and_outlasts_each() {
    require!("git");
    let team = rolled_back();
    merge(&team, "app", "v3");
    team.set_secret(CI, "secret-2").exits(0);
    team.grid(CI, "push --keep-versions").exits(0);
    assert_eq!(team.read("a", "app/key"), "secret-2");
    recover_from_ci(&team);
    team.push().exits(4).prints(END);
    assert_eq!(running(&team), "v1 v1 v1");
}

#[test]
fn a_rolled_back_service_can_leave_its_machine() {
    require!("git");
    let team = rolled_back();
    merge(&team, "app", "v3");
    team.grid(CI, "move app b --yes").exits(4).prints(END);
    assert_eq!(team.machines_of("app"), ["b"]);
    let files = ["app/code", "app/uploads/photo"].map(|path| team.read("b", path));
    assert_eq!(files, ["v1", "uploaded"]);
}

/// Pushes a rename of `app`, which must wait for `remedy` and then take the uploads along.
fn assert_rename_waits(team: &Team, remedy: &str) {
    let before = running(team);
    team.edit("[services.app]", "[services.shop]\nrenamed_from = 'app'");
    team.edit("follows = 'app'", "follows = 'shop'");
    team.git(CI, "commit -am renamed");
    for _ in 0..2 {
        team.push().exits(4).prints(remedy);
        assert_eq!(team.machines_of("shop"), [""; 0]);
        assert_eq!(running(team), before);
    }
    team.grid(CI, "status").prints(remedy);

    team.grid(CI, remedy.strip_prefix("grid ").unwrap());
    team.grid(CI, "move shop --yes").exits(0);
    assert_eq!(team.machines_of("app"), [""; 0]);
    let files = ["shop/code", "shop/uploads/photo"].map(|path| team.read("a", path));
    assert_eq!(files, ["v2", "uploaded"]);
    assert_eq!(team.read("b", "worker/code"), "v2");
}

#[test]
fn a_rename_waits_for_the_end_of_a_rollback() {
    require!("git");
    assert_rename_waits(&rolled_back(), END);
}

#[test]
fn a_rename_waits_for_a_hotfix() {
    require!("git");
    assert_rename_waits(&with_hotfix(), "grid push --behind --older");
}

#[test]
fn a_rename_without_its_key_does_not_start_beside_a_hotfix() {
    require!("git");
    let team = with_hotfix();
    team.edit("[services.app]", "[services.shop]");
    team.edit("follows = 'app'", "follows = 'shop'");
    team.git(CI, "commit -am renamed");
    for line in ["push --behind", "push --behind --older"] {
        team.grid(CI, line).exits(4);
        assert_eq!(team.machines_of("shop"), [""; 0], "{line}");
        assert_eq!(team.read("a", "app/code"), "hotfix", "{line}");
    }
}

#[test]
fn the_former_name_does_not_start_beside_an_uncommitted_rename() {
    require!("git");
    let team = deploy(Team::new());
    let renamed = "[services.shop]\nrenamed_from = 'app'";
    team.edit_in(LAPTOP, "[services.app]", renamed);
    team.edit_in(LAPTOP, "follows = 'app'", "follows = 'shop'");
    team.grid(LAPTOP, "move shop --yes").exits(0);
    let photo = "machines/a/current/services/shop/uploads/photo";
    team.bench.file(photo, "later");

    merge(&team, "side", "v2");
    team.push().exits(4).prints("--older");
    assert_eq!(team.machines_of("app"), [""; 0]);
    assert_eq!(team.read("a", "side/code"), "v2");

    team.grid(CI, "push --behind --older").exits(4);
    team.grid(CI, "move app --yes").exits(0);
    assert_eq!(team.machines_of("shop"), [""; 0]);
    assert_eq!(team.read("a", "app/uploads/photo"), "later");
}

#[test]
fn a_push_in_a_terminal_offers_to_end_a_rollback() {
    require!("git", "python3");
    let team = rolled_back();
    merge(&team, "app", "v3");
    for (line, answer, code, expected) in [
        ("push --behind", "n\n", 4, "v1 v1 v1"),
        ("push --behind --yes", "n\n", 4, "v1 v1 v1"),
        ("push --behind", "y\n", 0, "v3 v3 v1"),
    ] {
        let mut terminal = team.bench.around("python3");
        terminal
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
            .args(["[y/N]", answer, "--", env!("CARGO_BIN_EXE_grid")])
            .args(line.split(' '))
            .current_dir(team.bench.path(CI));
        team.run(terminal, CI, line).exits(code);
        assert_eq!(running(&team), expected, "{line}: {answer}");
    }
}

fn push_from_laptop(team: &Team) -> Seen {
    let line = "push --behind";
    let mut command = team.command(LAPTOP, line);
    command.env("USER", "lena");
    team.run(command, LAPTOP, line)
}

fn with_hotfix() -> Team {
    let team = deploy(Team::new());
    team.bench.file(&format!("{LAPTOP}/build/app"), "hotfix");
    push_from_laptop(&team).exits(0);
    assert_eq!(running(&team), "hotfix v2 v1");
    team
}

#[test]
fn an_uncommitted_hotfix_outlasts_unrelated_commits_until_older_is_passed() {
    require!("git");
    let team = with_hotfix();
    for side in ["v2", "v3"] {
        merge(&team, "side", side);
        let push = team.push().exits(4);
        push.prints("lena").prints("build/app").prints("--older");
        assert_eq!(running(&team), format!("hotfix v2 {side}"));
    }
    team.grid(CI, "status").prints("--older");
    team.grid(CI, "push --behind --older").exits(0);
    assert_eq!(running(&team), "v2 v2 v3");
    team.grid(CI, "status --exit-code").exits(0);
}

#[test]
fn a_hotfix_that_is_committed_needs_no_flag() {
    require!("git");
    let team = with_hotfix();
    merge(&team, "side", "v2");
    team.git(LAPTOP, "commit -am hotfix");
    team.git(CI, &format!("pull --no-rebase --no-edit ../{LAPTOP} main"));
    team.push().exits(0);
    assert_eq!(running(&team), "hotfix v2 v2");
    // The file returns to the digest that the hotfix replaced.
    merge(&team, "app", "v2");
    team.push().exits(0);
    assert_eq!(running(&team), "v2 v2 v2");
}

#[test]
fn another_fix_of_the_same_file_needs_no_flag() {
    require!("git");
    let team = with_hotfix();
    merge(&team, "app", "v3");
    team.push().exits(0);
    assert_eq!(running(&team), "v3 v3 v1");
}

#[test]
fn the_same_laptop_changes_and_withdraws_its_hotfix_without_a_flag() {
    require!("git");
    let team = with_hotfix();
    for code in ["second", "v2"] {
        team.bench.file(&format!("{LAPTOP}/build/app"), code);
        push_from_laptop(&team).exits(0);
        assert_eq!(running(&team), format!("{code} v2 v1"));
    }
    merge(&team, "side", "v2");
    team.push().exits(0);
}

#[test]
fn a_hotfix_stops_no_emergency() {
    require!("git");
    let team = with_hotfix();
    team.set_secret(CI, "secret-2").exits(0);
    team.grid(CI, "push --keep-versions").exits(0);
    assert_eq!(team.read("a", "app/key"), "secret-2");
    recover_from_ci(&team);
    team.push().exits(4).prints("--older");
    assert_eq!(running(&team), "hotfix v2 v1");
    team.grid(CI, "rollback app").exits(0);
    assert_eq!(running(&team), "v2 v2 v1");
}

#[test]
fn a_hotfix_in_the_declaration_holds_only_its_service() {
    require!("git");
    let team = deploy(Team::new());
    let hotfix = "[services.app]\nenv.MODE = 'hotfix'";
    team.edit_in(LAPTOP, "[services.app]", hotfix);
    push_from_laptop(&team).exits(0);
    team.edit("[services.side]", "[services.side]\nenv.MODE = 'merged'");
    team.git(CI, "commit -am merged");
    let push = team.push().exits(4);
    push.prints("lena").prints("mesh.toml").prints("--older");
    assert!(team.read("a", "app/app.env").contains("hotfix"));
    assert!(team.read("a", "side/side.env").contains("merged"));

    team.edit("[services.app]", hotfix);
    team.git(CI, "commit -am hotfix");
    team.push().exits(0);
}

#[test]
fn a_service_moves_with_its_hotfix() {
    require!("git");
    let team = with_hotfix();
    team.grid(CI, "move app b --yes").exits(4).prints("--older");
    assert_eq!(team.machines_of("app"), ["b"]);
    let files = ["app/code", "app/uploads/photo"].map(|path| team.read("b", path));
    assert_eq!(files, ["hotfix", "uploaded"]);
    team.push().exits(4).prints("--older");
}

#[test]
fn a_service_with_a_hotfix_starts_on_the_replacement_of_its_machine() {
    require!("git");
    let team = deploy(Team::new());
    team.append("[nodes.c]\nroot = 'BENCH/machines/c'\n[services.api]\nnode = 'c'\nfiles = [{ path = 'code', source = 'api' }]");
    team.write("api", "v1");
    team.commit();
    team.bench.file(&format!("{LAPTOP}/api"), "hotfix");
    push_from_laptop(&team).exits(0);
    team.remove("machines/c");
    team.grid(CI, "forget c --yes").exits(0);
    team.edit("[nodes.c]\nroot = 'BENCH/machines/c'\n", "");
    team.edit("node = 'c'", "node = 'b'");
    team.push().exits(4).prints("--older");
    assert_eq!(team.read("b", "api/code"), "hotfix");
}

#[test]
fn the_changes_of_a_ci_job_are_no_hotfix() {
    require!("git");
    let team = deploy(Team::new());
    team.bench.file(&format!("{LAPTOP}/README"), "build 17");
    let mut job = team.command(LAPTOP, "push --behind");
    job.env("CI", "true");
    team.run(job, LAPTOP, "push --behind").exits(0);
    assert_eq!(team.read("a", "app/README"), "build 17");
    team.push().exits(0);
    assert_eq!(team.read("a", "app/README"), "first");
}

#[test]
fn a_hotfix_does_not_hold_a_rollback_with_flush() {
    require!("git");
    let team = with_hotfix();
    team.grid(CI, "rollback app --to 1 --flush").exits(0);
    assert_eq!(team.read("a", "app/code"), "v1");
}

#[test]
fn an_uncommitted_revert_that_ends_a_rollback_is_a_hotfix() {
    require!("git");
    let team = deploy(Team::new());
    merge(&team, "app", "bug");
    team.push().exits(0);
    team.commit();
    team.grid(LAPTOP, "rollback app").exits(0);
    team.git(LAPTOP, "checkout HEAD~2 -- build/app source/app");
    push_from_laptop(&team).exits(0);
    team.push().exits(4).prints("--older");
    assert_eq!(running(&team), "v2 v2 v1");
}

#[test]
fn an_export_with_the_mesh_in_a_subdirectory_is_held_until_it_has_the_hotfix() {
    require!("git");
    let team = Team::new();
    team.write("deploy/code", "v1");
    team.write(
        "deploy/mesh.toml",
        "mesh.name = 'shop'\nnodes.a = { courier = 'local', root = 'BENCH/machines/a' }\n\
         services.app = { node = 'a', files = [{ path = 'code', source = 'code' }] }",
    );
    team.git(FULL, "add .");
    team.git(FULL, "commit -m first");
    team.bench.copy(FULL, "export");
    team.remove("export/.git");
    team.write("deploy/code", "hotfix");
    team.grid("full/deploy", "push --all").exits(0);
    let push = team.grid("export/deploy", "push --all").exits(4);
    push.prints("changes of code");
    team.bench.file("export/deploy/code", "hotfix");
    team.grid("export/deploy", "push --all").exits(0);
}

#[test]
fn the_remedy_of_a_hold_names_the_environment() {
    let bench = crate::support::one_service("files = [{ path = 'code', content = 'v1' }]");
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    let staging = |line: &[&str]| bench.grid(&[&["--env", "staging"], line].concat());
    staging(&["push", "m"]).exits(0);
    bench.edit("v1", "v2");
    staging(&["push", "m"]).exits(0);
    staging(&["rollback", "app"]).exits(0);
    bench.edit("v2", "v3");
    for command in [&["push", "m"][..], &["plan"], &["status"]] {
        let output = staging(command).all();
        assert!(
            output.contains("`grid rollback app --end --env staging`"),
            "{output}"
        );
        assert!(!output.contains("--end`"), "{output}");
    }
}

#[test]
fn the_rollback_of_a_follower_ends_with_that_of_its_leader() {
    require!("git");
    let team = rolled_back();
    team.grid(CI, "rollback worker --end").exits(2).prints(END);
}

#[test]
fn an_uncommitted_hold_is_no_hotfix() {
    require!("git");
    let team = deploy(Team::new());
    team.grid(LAPTOP, "hold a repair").exits(0);
    push_from_laptop(&team).exits(0);
    merge(&team, "side", "v2");
    team.push().exits(0);
    assert_eq!(running(&team), "v2 v2 v2");
}

/// `app` is frozen, and its job `cleanup` is stopped.
fn frozen() -> Team {
    let team = Team::new().mock("app/*");
    team.add_to_app(
        "run.web = ['/bin/true']\n\
         run.cleanup = { command = ['/bin/true'], schedule = 'daily' }\n\
         run.report = { command = ['/bin/true'], schedule = 'daily' }\n\
         web = { domains = ['shop.example'], https = false, pages = [] }\nstopped = []",
    );
    let team = deploy(team);
    assert_eq!(scheduled(&team), ["cleanup", "report"]);
    team.grid(CI, "maintenance app on --freeze").exits(0);
    commit_stopped(&team, "[]", "['cleanup']");
    team.push().exits(0);
    assert_eq!(scheduled(&team), ["report"]);
    team
}

fn commit_stopped(team: &Team, old: &str, new: &str) {
    team.edit(&format!("stopped = {old}"), &format!("stopped = {new}"));
    team.commit();
}

fn scheduled(team: &Team) -> Vec<&'static str> {
    let timer = |job: &str| team.bench.path(&format!("units/grid.shop.app.{job}.timer"));
    let jobs = ["cleanup", "report"].into_iter();
    jobs.filter(|job| timer(job).exists()).collect()
}

#[test]
fn a_stopped_job_stays_stopped_until_the_freeze_ends() {
    require!("git", "root");
    const THAW: &str = "grid maintenance app on";
    let team = frozen();
    commit_stopped(&team, "['cleanup']", "[]");
    merge(&team, "side", "v2");
    for line in ["push --behind", "push --keep-versions"] {
        team.grid(CI, line).exits(4).prints(THAW);
        assert_eq!(scheduled(&team), ["report"], "{line}");
        assert_eq!(running(&team), "v2 v2 v2");
    }
    team.grid(CI, "status").prints("grid maintenance app");
    paste(&team, THAW).exits(0);
    team.push().exits(0);
    assert_eq!(scheduled(&team), ["cleanup", "report"]);
}

#[test]
fn a_push_adds_to_the_stopped_jobs_of_a_frozen_service() {
    require!("git", "root");
    let team = frozen();
    commit_stopped(&team, "['cleanup']", "['report']");
    team.push().exits(4);
    assert_eq!(scheduled(&team), [""; 0]);
    commit_stopped(&team, "['report']", "['report', 'cleanup']");
    team.push().exits(0);
}

#[test]
fn a_rollback_of_a_frozen_service_works_and_starts_no_stopped_job() {
    require!("git", "root");
    let team = frozen();
    commit_stopped(&team, "['cleanup']", "[]");
    team.grid(LAPTOP, "rollback app").exits(0);
    assert_eq!(running(&team), "v1 v1 v1");
    assert_eq!(scheduled(&team), ["report"]);
}
