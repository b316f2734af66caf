//! `docker_env = true`.

use std::os::unix::fs::MetadataExt as _;

use crate::support::{one_service, with_billing};

#[test]
fn values_are_written_literally_and_follow_a_rotation() {
    let bench = with_billing();
    bench.edit(
        "port = 7000",
        "port = 7000\nenv = { LOGIN = 'a b&{{ password }}' }",
    );
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\ndocker_env = true\nenv = { EMPTY = '', TEXT = ' \"$a\\=`b` # ' }\n",
    );
    let directory = "machines/borealis/grid/current/services/billing";
    let file = format!("{directory}/billing.docker.env");
    let mut passwords = Vec::new();
    for command in [["push", "--all"], ["rotate", "accounts/billing"]] {
        bench.grid(&command).exits(0);
        bench.grid(&["push", "--all"]).exits(0);
        let password = bench.read(&format!("{directory}/bindings/accounts/password"));
        let expected = format!("LOGIN=a b&{password}\nEMPTY=\nTEXT= \"$a\\=`b` # \n");
        assert!(
            bench.read(&file).ends_with(&expected),
            "{}",
            bench.read(&file)
        );
        assert_eq!(bench.path(&file).metadata().unwrap().mode() & 0o777, 0o600);
        passwords.push(password);
    }
    assert_ne!(passwords[0], passwords[1]);
    bench.edit("docker_env = true\n", "");
    let diff = bench.grid(&["diff"]).prints("billing.docker.env").all();
    assert!(!diff.contains(&passwords[1]), "{diff}");
    bench.grid(&["push", "--all"]).exits(0);
    assert!(!bench.path(&file).exists());
}

#[test]
fn a_line_break_is_refused_and_the_file_name_is_reserved() {
    let bench = one_service("docker_env = true\nenv.KEY = \"hunter2\\nINJECTED=1\"");
    let printed = bench
        .grid(&["compose", "m"])
        .exits(3)
        .prints("env.KEY")
        .prints("line break")
        .all();
    assert!(!printed.contains("hunter2"), "{printed}");
    let bench =
        one_service("docker_env = true\nfiles = [{ path = 'app.docker.env', content = '' }]");
    bench.grid(&["check"]).exits(3).prints("is reserved");
}
