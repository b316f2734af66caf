//! `grid connect`, with a client that reports how it was called. The beds `on-call` and `databases` have real servers.

use super::run::on_terminal;
use crate::support::{Bench, one_service};

/// Passes a load and a check, whose sessions have the name `grid`.
const PSQL: &str = r#"[ "${PGAPPNAME-}" != grid ] || { grep -q 'RESET grid.probe' || echo end; exit; }
echo "arguments $*"
echo "password of ${#PGPASSWORD} characters"
printf 'prompt> '; read -r line; echo "read $line"; exit 3"#;

fn with_provider(settings: &str) -> Bench {
    let mut bench = one_service(&format!(
        "consumes.db = {{ database = 'orders', test_login = false }}\n[services.db]\nnode = 'm'\n\
         provides = {{ kind = 'postgresql', host = '127.0.0.1', port = 1, {settings} }}\n\
         [secrets]\nadmin = {{ command = ['cat', 'admin'] }}"
    ));
    bench.file("admin", "Qx7 Zk9'Wm2");
    bench.add_program("psql", PSQL);
    bench
}

fn pushed(bench: Bench) -> Bench {
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

const ADMIN: &str = "admin = { user = 'boss', secret = 'admin' }";

#[test]
fn the_client_gets_the_loaded_account_and_the_input_and_gives_the_exit_code() {
    let bench = pushed(with_provider(ADMIN));
    // The server does not have the new generation yet.
    bench.grid(&["rotate", "db/app"]).exits(0);
    let seen = bench
        .grid_reading(b"a\tb\n", &["connect", "db/app"])
        .exits(3);
    assert_eq!(
        String::from_utf8_lossy(seen.raw()),
        "arguments -p 1 -h 127.0.0.1 -p 1 -U shop.app.1 --no-password --dbname=orders --set=ON_ERROR_STOP=1\n\
         password of 43 characters\nprompt> read a\tb\n"
    );
    bench.grid(&["history"]).prints("connect db/app");
}

#[test]
fn the_admin_connects_although_its_secret_cannot_be_read() {
    let bench = pushed(with_provider(ADMIN));
    std::fs::remove_file(bench.path("admin")).unwrap();
    for (target, database) in [("db", "postgres"), ("db/app", "orders")] {
        let seen = bench.grid(&["connect", target, "--admin"]).exits(3);
        seen.prints(&format!("-U boss --no-password --dbname={database} "))
            .prints("password of 11 characters");
    }
}

#[test]
fn a_terminal_does_not_echo_the_password_and_reaches_into_a_container() {
    require!("python3");
    let mut bench = with_provider(&format!("{ADMIN}, via = ['docker', 'exec', '-i', 'db']"));
    let docker = r#"[ "$2" != --tty ] || { echo "with a terminal"; shift; }; shift 3; exec env -i "PATH=$PATH" "$@""#;
    bench.add_program("docker", docker);
    let bench = pushed(bench);
    let seen = on_terminal(
        &bench,
        &["prompt> ", "hello\r"],
        &["connect", "db", "--admin"],
    );
    assert_eq!(
        String::from_utf8_lossy(seen.exits(3).raw()).replace('\r', ""),
        "with a terminal\narguments -p 1 -h 127.0.0.1 -p 1 -U boss --no-password --dbname=postgres\n\
         password of 11 characters\nprompt> hello\nread hello\n[restored]"
    );
}

#[test]
fn a_mysql_client_that_reads_its_input_on_every_call_gets_the_statements() {
    let mut bench = one_service(&format!(
        "provides = {{ kind = 'mysql', host = '127.0.0.1', port = 1, client = ['wrapper'], {ADMIN} }}\n\
         [secrets]\nadmin = {{ command = ['echo', 'Qx7+Zk9'] }}"
    ));
    let wrapper = r#"input=$(cat)
case $input in *statement*) [ "$1" = --version ] || echo "got $input" ;; *) printf 'version\t11-MariaDB\nend\t1\n' ;; esac"#;
    bench.add_program("wrapper", wrapper);
    let bench = pushed(bench);
    let seen = bench.grid_reading(b"a statement;\n", &["connect", "app", "--admin"]);
    assert_eq!(seen.exits(0).stdout(), "got a statement;\n");
}

#[test]
fn an_account_that_cannot_log_in_is_refused_with_its_remedy() {
    let bench = with_provider(ADMIN);
    let refuses = |line: &str, code, text| {
        let words: Vec<_> = line.split(' ').collect();
        bench.grid(&words).exits(code).prints(text);
    };
    refuses("connect db/app", 2, "has no account yet");
    refuses(
        "connect db --admin",
        4,
        "failed to read the admin password on m",
    );
    bench.grid(&["issue", "db/app"]).exits(0);
    refuses("connect db/app", 1, "run `grid push m`");
    refuses("connect db", 2, "its accounts: db/app");
    refuses(
        "connect app",
        2,
        "app is not a PostgreSQL, MySQL or Redis provider",
    );
    refuses("connect db/ap", 2, "did you mean app?");
    refuses("connect db/*", 2, "invalid name");
    refuses("connect nothing/app", 2, "unknown service nothing");
    refuses("connect db/app --json", 2, "does not support --json");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
    refuses("connect db/app", 2, "db/app is revoked");
}
