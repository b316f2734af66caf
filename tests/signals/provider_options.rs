//! Scrape and routing options, from the declaration to a site's files.

use std::os::unix::fs::PermissionsExt as _;

use crate::support::Bench;

fn bench(signals: &str) -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let declaration = format!(
        "[mesh]\nname = 'prod'\n[signals]\ncheck = ['true']\n[secrets.token]\ncommand = ['cat', {:?}]\n\
         [defaults]\ncourier = 'local'\n[nodes.atlas]\nroot = {:?}\n[nodes.borealis]\nroot = {:?}\n\
         [services.llm]\nnode = 'atlas'\nmetrics = 'http://127.0.0.1:8000/metrics'\n[services.llm.signals]\n{signals}\n",
        bench.path("token"),
        bench.path("atlas"),
        bench.path("borealis"),
    );
    bench.file("mesh.toml", &declaration);
    bench.file("token", "hunter2-hunter2\n");
    bench
}

#[test]
fn only_new_keys_add_a_file_and_diff_predicts_their_effect() {
    let bench = bench("score = { by = 'kv-cache-pressure' }");
    bench.grid(&["push", "--all"]).exits(0);
    assert!(
        !bench
            .path("atlas/current/services/site/providers.toml")
            .exists()
    );
    let diff = || bench.grid(&["signals", "diff"]).all();
    bench.edit("score =", "labels.name = 'a'\nscore =");
    assert!(diff().contains("scrape and routing settings"), "{}", diff());
    bench.edit(
        "[signals]\n",
        "[signals]\nrouting.agent = '127.0.0.1:9093'\n",
    );
    assert!(diff().contains("routing.agent changed"), "{}", diff());
    bench.grid(&["push", "--all"]).exits(0);
    assert!(!diff().contains("routing"), "{}", diff());
}

#[test]
fn a_secret_is_private_to_the_scraping_site() {
    let bench = bench("auth.bearer = 'token'");
    bench.grid(&["push", "--all"]).exits(0);
    let secret = "atlas/current/services/site/providers/llm/secret";
    assert_eq!(bench.read(secret), "hunter2-hunter2");
    assert_eq!(
        bench.path(secret).metadata().unwrap().permissions().mode() & 0o077,
        0
    );
    assert!(!bench.path(&secret.replace("atlas", "borealis")).exists());

    bench.file("token", "hunter2\r\nX-Other: 1\n");
    let output = bench.grid(&["push", "--all"]).all();
    assert!(
        output.contains("secret token: a bearer token must be printable ASCII"),
        "{output}"
    );
    assert!(!output.contains("hunter2"), "{output}");
    assert_eq!(bench.read(secret), "hunter2-hunter2");
}

#[test]
fn invalid_options_are_reported_without_credentials() {
    for (options, message) in [
        ("auth.bearer = 'hunter2'", "not in `[secrets]`"),
        ("auth.bearer = 'tokne'", "did you mean"),
        ("auth.bearer = 'hunter2!'", "not the secret itself"),
        ("auth = 'hunter2'", "`auth`"),
        ("auth = { token = 'hunter2' }", "unknown key `token`"),
        (
            "auth = { password = 'hunter2' }",
            "both `username` and `password`",
        ),
        (
            "auth = { username = 'a:b', password = 'token' }",
            "cannot contain a colon",
        ),
        ("server_name = 'llm.example'", "requires an https:// URL"),
        ("ca = 'token'", "one or more certificates"),
        ("labels = { 'a b' = 'c' }", "a label name must"),
        ("models = ['']", "1 to 256 bytes"),
        ("cluster = '{node}'", "only the placeholder `{site}`"),
        ("[signals.routing]\nagent = '127.0.0.1:9092'", "must differ"),
        ("[signals.routing]\nagent = '9093'", "socket address"),
        ("[signals.routing]\npolicy = 'scoreFirst'", "score-first"),
    ] {
        let output = bench(options).grid(&["check"]).exits(3).all();
        assert!(
            output.contains(message) && !output.contains("hunter2"),
            "{output}"
        );
    }
}
