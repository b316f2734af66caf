//! Template variables.

use crate::support::{Bench, one_service};

fn tagged(tables: &str, template: &str) -> Bench {
    let bench = one_service(&format!(
        "files = [{{ path = 'conf', template = 'conf.j2' }}]\n{tables}"
    ));
    bench.edit("[nodes.m]", "[nodes.m]\ntags = ['eu', 'web']");
    bench.file("conf.j2", template);
    bench
}

fn deployed(bench: &Bench) -> String {
    bench.grid(&["check"]).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    bench.read("m/current/services/app/conf")
}

#[test]
fn a_machine_overrides_its_tags_which_override_the_mesh() {
    let bench = tagged(
        "[vars]\na = 1\nb = 1\nc = 1\n[tags.web.vars]\nb = 2\nc = 2\n[tags.db.vars]\na = 9\n[nodes.m.vars]\nc = 3",
        "{{ vars.a }}{{ vars.b }}{{ vars.c }} {{ mesh.nodes.m.vars.c + 1 }} {{ vars.pool.sizes[1] }} {{ vars.day }}",
    );
    bench.file(
        "mesh.d/more.toml",
        "[vars]\npool = { sizes = [1, 2.5] }\nday = 2027-01-02",
    );
    assert_eq!(deployed(&bench), "123 4 2.5 2027-01-02");
    bench.grid(&["check"]).prints("no machine has the tag @db");
}

#[test]
fn tags_that_disagree_are_an_error_unless_the_machine_decides() {
    let bench = tagged(
        "[tags.eu.vars]\nport = 1\n[tags.web.vars]\nport = 2",
        "{{ vars.port }}",
    );
    bench
        .grid(&["push", "m"])
        .exits(3)
        .prints("@eu and @web of m disagree on the variable `port`");
    bench.edit("[nodes.m]", "[nodes.m]\nvars.port = 3");
    assert_eq!(deployed(&bench), "3");
}

#[test]
fn a_mesh_without_variables_renders_machines_as_before() {
    let bench = tagged("", "{{ node | join(' ') }}");
    assert_eq!(deployed(&bench), "name address tags");
}

#[test]
fn invalid_variables_are_reported() {
    for (tables, error) in [
        ("[vars]\nports = 1", "ports"),
        ("[vars]\nport = inf", "must be finite"),
        ("[tags.web]\nport = 1", "unknown key `port`"),
        ("[defaults.vars]\nport = 1", "in `[vars]`"),
    ] {
        tagged(tables, "{{ vars.port }}")
            .grid(&["check"])
            .exits(3)
            .prints(error);
    }
}

#[test]
fn check_finds_a_variable_that_only_the_last_of_many_machines_lacks() {
    let mut text = "[mesh]\nname = 'shop'\n[services.app]\nnodes = ['@web']\nfiles = [{ path = 'conf', template = 'conf.j2' }]\n".to_owned();
    for n in 100..=200 {
        text += &format!("[nodes.m{n}]\naddress = '10.0.0.{n}'\ntags = ['web']\nvars.port = {n}\n");
    }
    let bench = Bench::new(&text);
    bench.file("conf.j2", "{{ vars.port }}");
    bench.grid(&["check"]).exits(0);
    bench.edit("vars.port = 200", "");
    bench.grid(&["check"]).exits(3).prints("port");
}
