//! One test for each wait and hold. Beds cover the edits that need a database server or a broker to inspect.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use super::table::{Wait, end_rollback, has_third_version, play};
use crate::support::Seen;
use crate::support::team::{FULL, OUTDATED, Team, UNBUILT};

const WEB: &str =
    "web = { domains = ['shop.example'], https = false, port = 8080, on = 'b', pages = [] }";
const SEARCH: &str = "provides = { kind = 'custom', port = 9000, template = 'search.j2', load = ['true'], check = ['true'] }";

fn on_two_machines() -> Team {
    let team = Team::new();
    team.add_machine("c");
    team.edit("nodes = [\"a\"]", "nodes = ['a', 'c']");
    team
}

fn with_web() -> Team {
    let team = Team::new().mock("");
    team.add_to_app(WEB);
    team
}

/// Adds the provider `search` on a machine with a public address, and makes `app` its consumer.
fn add_public_search(team: &Team) {
    team.add_machine("d");
    team.append("address = 'search.invalid'");
    team.append(&format!("[services.search]\nnode = 'd'\n{SEARCH}"));
    team.write("search.j2", "");
    team.add_to_app("consumes.search.test_login = false");
}

fn accept_clear_text(team: &Team) -> Seen {
    team.edit("[mesh]", "[mesh]\nencrypt = false");
    team.push()
}

#[test]
fn a_path_that_leaves_persist() {
    require!("git");
    const ADVICE: &str = r#"persist = ["media/", "uploads/"]"#;
    let wait = Wait {
        begin: |team| team.edit(r#"persist = ["uploads/"]"#, "persist = ['media/']"),
        advice: Some(ADVICE),
        remedy: |team| {
            team.edit("persist = ['media/']", ADVICE);
            team.push()
        },
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_rename_without_renamed_from() {
    require!("git");
    const ADVICE: &str = r#"renamed_from = "app""#;
    let wait = Wait {
        begin: |team| team.edit("[services.app]", "[services.store]"),
        advice: Some(ADVICE),
        remedy: |team| {
            team.edit("[services.store]", &format!("[services.store]\n{ADVICE}"));
            team.grid(FULL, "move --yes")
        },
        has_arrived: |team| team.has("a", "store"),
        ..Wait::default()
    };
    play(&Team::new(), UNBUILT, &wait);
}

#[test]
fn a_service_that_waits_for_its_files_on_another_machine() {
    require!("git");
    let team = Team::new();
    team.add_machine("c");
    let wait = Wait {
        begin: |team| team.edit("nodes = [\"a\"]", "nodes = ['c']"),
        advice: Some("grid move"),
        remedy: |team| team.grid(FULL, "move --yes"),
        has_arrived: |team| team.has("c", "app"),
        was_pushed: true,
        ..Wait::default()
    };
    play(&team, OUTDATED, &wait);
}

#[test]
fn a_service_that_would_leave_its_written_files_behind() {
    require!("git");
    const ADVICE: &str = r#"persist = ["uploads/", "files/"]"#;
    let team = Team::new();
    team.add_machine("c");
    let wait = Wait {
        begin: |team| {
            team.bench
                .file("machines/a/current/services/app/files/a", "");
            team.edit("nodes = [\"a\"]", "nodes = ['c']");
        },
        advice: Some(ADVICE),
        remedy: |team| {
            team.edit(r#"persist = ["uploads/"]"#, ADVICE);
            team.push().exits(4);
            team.grid(FULL, "move --yes")
        },
        has_arrived: |team| team.has("c", "app"),
        has_unsaved_files: true,
        ..Wait::default()
    };
    play(&team, FULL, &wait);
}

#[test]
fn a_persistent_directory_without_its_slash() {
    require!("git");
    let wait = Wait {
        begin: |team| {
            fs::create_dir(team.bench.path("full/media")).unwrap();
            team.edit(r#"["uploads/"]"#, r#"["uploads/", "media"]"#);
        },
        advice: Some(r#"write "media/""#),
        remedy: |team| {
            team.edit(r#""media""#, r#""media/""#);
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_secret_that_a_command_would_get_as_literal_text() {
    require!("git");
    let wait = Wait {
        begin: |team| team.add_to_app("env.PAY = '{{ secrets.pay }}'\ntest = ['test', '$PAY']"),
        advice: Some(r#"["sh", "-c", 'exec PROGRAM "${PAY:?}"']"#),
        remedy: |team| {
            team.edit(
                "['test', '$PAY']",
                r#"["sh", "-c", 'exec test "${PAY:?}"']"#,
            );
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_second_machine_that_would_split_the_uploads() {
    require!("git", "root");
    let team = with_web();
    team.add_machine("c");
    let wait = Wait {
        begin: |team| team.edit("nodes = [\"a\"]", "nodes = ['a', 'c']"),
        advice: Some("--accept-data app"),
        remedy: |team| team.grid(FULL, "push --behind --accept-data app"),
        has_arrived: |team| team.has("c", "app"),
        was_pushed: true,
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, FULL, &wait);
}

#[test]
fn a_file_that_the_checkout_has_not_fetched() {
    require!("git");
    let wait = Wait {
        begin: |team| {
            let oid = "0".repeat(64);
            let pointer = "version https://git-lfs.github.com/spec/v1";
            team.write(
                "build/app",
                &format!("{pointer}\noid sha256:{oid}\nsize 2\n"),
            );
        },
        advice: Some("git lfs"),
        remedy: |team| {
            team.write("build/app", "v3");
            team.push()
        },
        has_arrived: |team| !["v1", "v2"].contains(&&*team.read("a", "app/code")),
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), UNBUILT, &wait);
}

#[test]
fn the_first_load_of_a_server_that_another_environment_may_use() {
    require!("git");
    const ADVICE: &str = r#"mesh.name = "shop""#;
    let mut team = Team::new();
    team.write("env/staging.toml", "");
    let variables = &mut team.bench.variables;
    variables.insert("GRID_ENV".to_owned(), "staging".to_owned());
    let wait = Wait {
        begin: |team| {
            team.append(&format!("[services.search]\nnode = 'b'\n{SEARCH}"));
            team.edit("port = 9000", "host = 'search.invalid', port = 9000");
            team.write("search.j2", "");
            team.add_to_app("consumes.search.test_login = false");
        },
        advice: Some(ADVICE),
        remedy: |team| {
            team.write("env/staging.toml", ADVICE);
            team.push()
        },
        has_arrived: |team| team.has("b", "search"),
        is_sampled: true,
        was_pushed: true,
        ..Wait::default()
    };
    play(&team, OUTDATED, &wait);
}

#[test]
fn a_variable_that_grid_does_not_expand() {
    require!("git");
    let wait = Wait {
        begin: |team| team.add_to_app("env.TOKEN = '${TOKEN}'"),
        advice: Some("{% raw %}"),
        remedy: |team| {
            team.edit("${TOKEN}", "{% raw %}${TOKEN}{% endraw %}");
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_source_that_is_private_in_the_checkout() {
    require!("git");
    const ADVICE: &str = r#"mode = "0600""#;
    let wait = Wait {
        begin: |team| {
            team.write("tls.key", "private");
            let mode = Permissions::from_mode(0o600);
            fs::set_permissions(team.bench.path("full/tls.key"), mode).unwrap();
            team.edit(
                "files = [",
                "files = [{ path = 'tls.key', source = 'tls.key' }, ",
            );
        },
        advice: Some(ADVICE),
        remedy: |team| {
            team.edit(
                "source = 'tls.key'",
                &format!("source = 'tls.key', {ADVICE}"),
            );
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_second_provider_that_would_rename_a_variable() {
    require!("git");
    const URL: &str = "env.URL = '{{ host }}'";
    let team = Team::new();
    team.edit("port = 7000", &format!("port = 7000, {URL}"));
    team.append(&format!("[services.search]\nnode = 'b'\n{SEARCH}"));
    team.edit("port = 9000", &format!("{URL}, port = 9000"));
    team.write("search.j2", "");
    let wait = Wait {
        begin: |team| team.add_to_app("consumes.search.test_login = false"),
        advice: Some("`provides.env` of search"),
        remedy: |team| {
            team.edit(
                &format!("{URL}, port = 9000"),
                "env.SEARCH_URL = '{{ host }}', port = 9000",
            );
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, UNBUILT, &wait);
}

#[test]
fn a_managed_database_without_tls() {
    require!("git", "root");
    let wait = Wait {
        begin: |team| {
            team.append("[services.cache]\nnode = 'b'\nprovides = { kind = 'redis', host = 'cache.invalid' }");
            team.add_to_app("consumes.cache.test_login = false");
        },
        advice: Some("provides.tls = false"),
        remedy: |team| {
            team.edit("kind = 'redis'", "kind = 'redis', tls = false");
            team.push()
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new().mock("cache/*"), OUTDATED, &wait);
}

#[test]
fn a_new_connection_in_clear() {
    require!("git");
    let wait = Wait {
        begin: add_public_search,
        advice: Some("encrypt = false"),
        remedy: accept_clear_text,
        is_sampled: true,
        ..Wait::default()
    };
    play(&Team::new(), UNBUILT, &wait);
}

#[test]
fn a_provider_that_gets_a_public_address() {
    require!("git");
    let team = Team::new();
    add_public_search(&team);
    team.edit("search.invalid", "search");
    let wait = Wait {
        begin: |team| team.edit("address = 'search'", "address = 'search.invalid'"),
        advice: Some("encrypt = false"),
        remedy: accept_clear_text,
        has_arrived: |team| team.read("a", "app/bindings/search/host") != "search",
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, OUTDATED, &wait);
}

#[test]
fn the_job_queue_of_another_application() {
    require!("git", "root");
    let team = Team::new().mock("queue/*");
    team.append(
        "[services.queue]\nnode = 'b'\nprovides = { kind = 'redis', data = false }\n\
         [services.mailer]\nnode = 'b'\nconsumes.queue = { client = 'rq', test_login = false }",
    );
    team.add_to_app("consumes.queue = { database = 1, client = 'rq', test_login = false }");
    let wait = Wait {
        begin: |team| team.edit("database = 1", "database = 0"),
        advice: Some("shared = true"),
        remedy: |team| {
            team.edit("data = false", "data = false, shared = true");
            team.push()
        },
        has_arrived: |team| !team.read("a", "app/bindings/queue/uri").ends_with("/1"),
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, FULL, &wait);
}

#[test]
fn a_document_root_that_would_publish_the_credentials() {
    require!("git", "root");
    const SAFE: &str = "{{ service.directory }}/public";
    let team = Team::new();
    team.add_to_app("owner = 'www-data'");
    let file = "{ path = 'BENCH/site.conf', template = 'site.j2' }";
    team.edit("files = [", &format!("files = [{file}, "));
    team.write("site.j2", &format!("root {SAFE};"));
    let wait = Wait {
        begin: |team| team.write("site.j2", "root {{ service.directory }};"),
        advice: Some(SAFE),
        remedy: |team| {
            team.write("site.j2", &format!("root {SAFE};"));
            team.push()
        },
        has_arrived: |team| {
            has_third_version(team, "a") || !team.bench.read("site.conf").contains("/public")
        },
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, UNBUILT, &wait);
}

#[test]
fn a_path_that_loses_the_access_rules_of_its_parent() {
    require!("git", "root");
    const RULE: &str = "haproxy = ['http-request deny']";
    let team = Team::new().mock("");
    team.append(&format!("[services.front]\nnode = 'b'\n{WEB}"));
    team.edit("pages = []", &format!("pages = [], {RULE}"));
    team.add_to_app(&format!(
        "web = {{ under = 'front', paths = ['/app'], port = 8081, pages = [], {RULE} }}"
    ));
    let wait = Wait {
        begin: |team| team.edit(RULE, "haproxy = []"),
        advice: Some("make those paths public by ending that list with \"http-request allow\""),
        remedy: |team| {
            team.edit("haproxy = []", "haproxy = ['http-request allow']");
            team.push()
        },
        has_arrived: |team| {
            let backend = team
                .bench
                .read("machines/b/current/commands/app-web/backend");
            !backend.is_empty() && !backend.lines().any(|line| line == "http-request deny")
        },
        was_pushed: true,
        is_sampled: true,
        ..Wait::default()
    };
    play(&team, OUTDATED, &wait);
}

#[test]
fn a_freeze() {
    require!("git", "root");
    let wait = Wait {
        begin: |team| _ = team.grid(FULL, "maintenance app on --freeze").exits(0),
        advice: Some("grid maintenance app on"),
        remedy: |team| {
            team.grid(FULL, "maintenance app on").exits(0);
            team.push()
        },
        ..Wait::default()
    };
    play(&with_web(), FULL, &wait);
}

fn halted() -> Wait {
    Wait {
        advice: Some("--resume"),
        remedy: |team| {
            team.bench.file("broken", "");
            team.grid(FULL, "push --resume")
        },
        was_pushed: true,
        ..Wait::default()
    }
}

#[test]
fn a_rollout_that_halts_in_its_second_wave() {
    require!("git");
    let team = on_two_machines();
    team.add_to_app("rollout.waves = [1]");
    let wait = Wait {
        begin: |team| team.bench.file("broken", "v3 app@c\nv3, corrected app@c\n"),
        has_arrived: |team| has_third_version(team, "c"),
        ..halted()
    };
    play(&team, UNBUILT, &wait);
}

#[test]
fn a_failed_migration() {
    require!("git");
    let team = Team::new();
    team.add_to_app("migrate = ['sh', '-c', '! grep -qsf BENCH/broken code']");
    let wait = Wait {
        begin: |team| team.bench.file("broken", "v3"),
        is_sampled: true,
        ..halted()
    };
    play(&team, OUTDATED, &wait);
}

#[test]
fn a_failed_version() {
    require!("git");
    let wait = Wait {
        begin: |team| team.bench.file("broken", "v3 app@a\nv3, corrected app@a\n"),
        advice: Some("grid rollback app"),
        remedy: |team| {
            team.build("app", "v3, working");
            team.push()
        },
        was_pushed: true,
        ..Wait::default()
    };
    play(&Team::new(), FULL, &wait);
}

#[test]
fn a_machine_on_hold() {
    require!("git");
    let wait = Wait {
        begin: |team| _ = team.grid(FULL, "hold c repair").exits(0),
        remedy: |team| {
            team.grid(FULL, "unhold c").exits(0);
            team.push()
        },
        has_arrived: |team| has_third_version(team, "c"),
        was_pushed: true,
        machine_on_hold: Some("c"),
        ..Wait::default()
    };
    play(&on_two_machines(), UNBUILT, &wait);
}

#[test]
fn a_rollback() {
    require!("git");
    let wait = Wait {
        begin: |team| {
            team.commit();
            team.push().exits(0);
            team.grid(FULL, "rollback app").exits(0);
        },
        remedy: |team| {
            end_rollback(team);
            team.push()
        },
        is_rollback: true,
        ..Wait::default()
    };
    play(&Team::new(), OUTDATED, &wait);
}
