//! `build`, `test` and `migrate` log in to a provider on their own machine.

use crate::support::{Bench, one_service};

/// The service's `steps` succeed only while the provider has loaded their account, and the code is not broken.
fn with_local_provider(steps: &[&str]) -> Bench {
    let keys: String = steps
        .iter()
        .map(|step| format!("{step} = ['sh', 'login']\n"))
        .collect();
    let bench = one_service(&format!(
        "consumes.db = {{ role = 'reader' }}\nfiles = [{{ path = 'login', source = 'login' }}]\n{keys}\
         [services.db]\nnode = 'm'\n\
         provides = {{ kind = 'custom', port = 1, check = ['true'], template = 'list.j2', load = ['sh', '-c', 'cat >LOADED'] }}"
    ));
    bench.edit("LOADED", bench.path("loaded").to_str().unwrap());
    bench.file(
        "list.j2",
        "{% for a in accounts %}{{ a.username }} {{ a.wants.role }}\n{% endfor %}",
    );
    write_version(&bench, "v1", "reader");
    bench
}

fn write_version(bench: &Bench, version: &str, role: &str) {
    let script = format!(
        "user=$(cat bindings/db/username)\ncd '{}'\n\
         [ ! -f broken-{version} ] && grep -qx \"$user {role}\" loaded && echo {version} >>logins\n",
        bench.path("").display()
    );
    bench.file("login", &script);
}

#[test]
fn each_step_has_its_account_in_the_first_push_and_after_a_cut() {
    for step in ["build", "test", "migrate"] {
        let bench = with_local_provider(&[step]);
        bench.grid(&["push", "m"]).exits(0);
        bench.grid(&["rotate", "db/app", "--cut", "--yes"]).exits(0);
        write_version(&bench, "v2", "reader");
        bench.grid(&["push", "m"]).exits(0);
        assert_eq!(bench.read("logins"), "v1\nv2\n", "{step}");
    }
}

#[test]
fn a_pending_rotation_does_not_block_the_fix_of_a_failing_test() {
    let bench = with_local_provider(&["test", "migrate"]);
    bench.grid(&["push", "m"]).exits(0);
    let old_account = bench.read("loaded");
    bench.file("broken-v1", "");
    bench.grid(&["rotate", "db/app"]).exits(0);
    write_version(&bench, "v2", "reader");
    bench.grid(&["push", "m"]).exits(0);
    assert!(bench.read("logins").ends_with("v2\n"));
    assert!(!bench.read("loaded").contains(&old_account));
}

#[test]
fn a_migration_waits_for_the_new_settings_of_its_account() {
    let bench = with_local_provider(&["migrate"]);
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("reader", "owner");
    write_version(&bench, "v2", "owner");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("logins"), "v1\nv2\n");
}

#[test]
fn a_step_waits_until_its_provider_has_left_the_loopback_address() {
    let bench = with_local_provider(&["test"]);
    bench.edit("port = 1,", "host = '127.0.0.1', port = 1,");
    let closed = bench.path("broken-v1");
    let apply = format!("apply = ['rm', '-f', '{}', 'loopback']", closed.display());
    bench.edit("[services.db]", &format!("[services.db]\n{apply}"));
    bench.grid(&["push", "m"]).exits(0);
    bench.file("broken-v1", "");
    bench.edit("host = '127.0.0.1', ", "");
    bench.edit("'loopback'", "'network'");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("logins"), "v1\nv1\n");
}
