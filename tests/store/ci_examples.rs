//! Runs the scripts of the CI examples. `tests/run` also checks the workflow with actionlint.

use serde_yaml_ng::Value;

use super::contract::{Fixture, PASSWORD};
use super::s3::proxy::{self, Proxy};
use super::s3::server::{Minio, minio};

#[test]
fn the_examples_plan_push_and_back_up_from_an_empty_home() {
    require!(minio(), "curl");
    let github: Value =
        serde_yaml_ng::from_str(include_str!("../../examples/ci/github-actions.yml")).unwrap();
    let gitlab: Value =
        serde_yaml_ng::from_str(include_str!("../../examples/ci/gitlab-ci.yml")).unwrap();
    let steps = github["jobs"]["grid"]["steps"].as_sequence().unwrap();
    let step = |name: &str| {
        let step = steps.iter().find(|step| step["name"] == name).unwrap();
        step["run"].as_str().unwrap().to_owned()
    };
    let nightly: Value =
        serde_yaml_ng::from_str(include_str!("../../examples/ci/github-backup.yml")).unwrap();
    let last_step = nightly["jobs"]["backup"]["steps"]
        .as_sequence()
        .unwrap()
        .last();
    let backup = last_step.unwrap()["run"].as_str().unwrap();
    let lines = |list: &Value| serde_yaml_ng::from_value::<Vec<String>>(list.clone()).unwrap();
    let job = |name: &str| {
        let mut script = lines(&gitlab["default"]["before_script"]);
        script.retain(|line| !line.contains("/usr/local/bin/grid"));
        script.extend(lines(&gitlab[name]["script"]));
        script.join("\n")
    };
    let server = Minio::start();
    let reader = server.assume_role(r#"["s3:GetObject","s3:ListBucket"]"#);
    let writer =
        server.assume_role(r#"["s3:GetObject","s3:ListBucket","s3:PutObject","s3:DeleteObject"]"#);
    // The variables that GitHub's configure-aws-credentials action exports.
    let exports = |response: &str| {
        let value = |name: &str| {
            response
                .split(&format!("<{name}>"))
                .nth(1)
                .unwrap()
                .split('<')
                .next()
                .unwrap()
                .to_owned()
        };
        let [id, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(value);
        format!(
            "export AWS_ACCESS_KEY_ID='{id}' AWS_SECRET_ACCESS_KEY='{secret}' AWS_SESSION_TOKEN='{token}'"
        )
    };
    let github_plan = format!("{}\n{}", exports(&reader), step("Plan"));
    let github_push = format!("{}\n{}", exports(&writer), step("Push"));
    let github_backup = format!("{}\n{backup}", exports(&writer));
    let sts = Proxy::new(&server, move |request| match &request.line {
        line if !line.ends_with("WebIdentityToken=jwt") => {
            proxy::error(400, "InvalidIdentityToken")
        }
        line if line.contains("RoleArn=writer") => proxy::response(200, &writer),
        _ => proxy::response(200, &reader),
    });
    for (system, plan, push, backup) in [
        ("github", github_plan, github_push, github_backup),
        ("gitlab", job("plan"), job("push"), job("backup")),
    ] {
        let f = Fixture::on_s3(&server, system);
        for (script, role) in [(plan, "reader"), (push, "writer"), (backup, "writer")] {
            let home = tempfile::tempdir().unwrap();
            let output = std::process::Command::new("sh")
                .args([
                    "-ec",
                    &format!("grid() {{ \"$0\" \"$@\"; }}\n{script}"),
                    env!("CARGO_BIN_EXE_grid"),
                ])
                .current_dir(&f.bench.mesh)
                .env_clear()
                .env("PATH", std::env::var_os("PATH").unwrap())
                .envs(["HOME", "TMPDIR"].map(|name| (name, home.path())))
                .env("GRID_IDENTITY", f.bench.read("../config/grid/identity.txt"))
                .envs([
                    ("AWS_EC2_METADATA_DISABLED", "true"),
                    ("AWS_ENDPOINT_URL", server.endpoint.as_str()),
                    ("AWS_ENDPOINT_URL_STS", sts.endpoint.as_str()),
                    ("AWS_ROLE_ARN", role),
                    ("BACKUP_URL", &format!("s3://grid/backups/{system}")),
                    ("OIDC_TOKEN", "jwt"),
                    ("SSH_PRIVATE_KEY", "unused"),
                    ("SSH_KNOWN_HOSTS", "unused"),
                ])
                .output();
            f.bench.seen(output.unwrap(), &[]).exits(0);
            assert_eq!(
                f.bench.path(PASSWORD).exists(),
                role == "writer",
                "{system}"
            );
        }
        let backups = server.path(&format!("backups/{system}")).read_dir();
        assert_eq!(backups.unwrap().count(), 1);
    }
}

#[test]
fn the_weekly_push_runs_the_deploy_job_once_it_is_uncommented() {
    let parse = |text: &str| serde_yaml_ng::from_str::<Value>(text).unwrap();
    let text = include_str!("../../examples/ci/github-actions.yml");
    assert!(parse(text)["on"]["schedule"].is_null());
    let github = parse(&text.replace("# schedule:\n  # ", "schedule:\n  "));
    assert_eq!(github["on"]["schedule"][0]["cron"], "17 9 * * 2");
    // No condition tells a schedule from a merge, so both have the same steps, environment and concurrency group.
    for comparison in text.split("github.event_name ").skip(1) {
        assert!(
            comparison[1..].starts_with("= 'pull_request'"),
            "{comparison}"
        );
    }

    let text = include_str!("../../examples/ci/gitlab-ci.yml");
    assert!(parse(text)["push"]["rules"][1].is_null());
    let gitlab = parse(&text.replace("# - if:", "- if:"));
    let rule = |index: usize| gitlab["push"]["rules"][index]["if"].as_str().unwrap();
    let weekly = rule(0).replace("push", "schedule");
    assert_eq!(rule(1), format!("{weekly} && $GRID_TASK != \"backup\""));
}

#[test]
fn the_nightly_backup_never_deploys() {
    let parse = |text: &str| serde_yaml_ng::from_str::<Value>(text).unwrap();
    let text = include_str!("../../examples/ci/github-backup.yml");
    assert!(parse(text)["on"]["schedule"][0]["cron"].is_string());
    assert_eq!(text.matches("  grid ").count(), 1);
    assert!(text.contains("  grid backup "));

    let text = include_str!("../../examples/ci/gitlab-ci.yml");
    let gitlab = parse(&text.replace("# - if:", "- if:"));
    let conditions = |job: &str| {
        let rules = gitlab[job]["rules"].as_sequence().unwrap().iter();
        rules
            .map(|rule| rule["if"].as_str().unwrap())
            .collect::<Vec<_>>()
    };
    assert!(conditions("backup")[0].ends_with(r#"$GRID_TASK == "backup""#));
    for condition in conditions("push") {
        assert!(
            !condition.contains("schedule") || condition.ends_with(r#"$GRID_TASK != "backup""#)
        );
    }
    let script = serde_yaml_ng::to_string(&gitlab["backup"]["script"]).unwrap();
    assert_eq!(script.matches("grid ").count(), 1);
    assert!(script.contains("grid backup "));
}

#[test]
fn the_examples_fetch_submodules_and_lfs_files() {
    let parse = |text: &str| serde_yaml_ng::from_str::<Value>(text).unwrap();
    let github = parse(include_str!("../../examples/ci/github-actions.yml"));
    let checkout = &github["jobs"]["grid"]["steps"][0]["with"];
    assert_eq!(checkout["submodules"], "recursive");
    assert_eq!(checkout["lfs"], true);
    let gitlab = parse(include_str!("../../examples/ci/gitlab-ci.yml"));
    assert_eq!(gitlab["variables"]["GIT_SUBMODULE_STRATEGY"], "recursive");
    assert_eq!(gitlab["variables"]["GIT_LFS_SKIP_SMUDGE"], "0");
}

#[test]
fn no_job_needs_what_its_trigger_lacks() {
    let parse = |text: &str| serde_yaml_ng::from_str::<Value>(text).unwrap();
    let github = parse(include_str!("../../examples/ci/github-actions.yml"));
    for step in github["jobs"]["grid"]["steps"].as_sequence().unwrap() {
        let text = serde_yaml_ng::to_string(step).unwrap();
        let condition = step["if"].as_str().unwrap_or_default();
        let is_trusted = condition == "github.event_name != 'pull_request'"
            || condition.contains("== github.repository && github.actor != 'dependabot[bot]'");
        assert!(
            is_trusted || !(text.contains("vars.") || text.contains("secrets.")),
            "{text}"
        );
    }
    let nightly = parse(include_str!("../../examples/ci/github-backup.yml"));
    assert_eq!(nightly["jobs"]["backup"]["environment"], "backup");
    assert_eq!(nightly["env"], github["env"]);
    let gitlab = parse(include_str!("../../examples/ci/gitlab-ci.yml"));
    let (backup, push) = (&gitlab["backup"], &gitlab["push"]);
    assert_ne!(backup["environment"]["name"], push["environment"]);
    assert_ne!(backup["resource_group"], push["resource_group"]);
}
