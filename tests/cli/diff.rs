//! `grid diff`.

use crate::support::schema::hold;
use crate::support::{one_service, with_billing};

#[test]
fn changes_are_shown_without_the_machine() {
    let bench = one_service("files = [{ path = '.', source = 'app' }]");
    bench.file("app/conf", "a\n\n\tb\n");
    bench.file("app/old", "old\n");
    bench.grid(&["push", "m"]).exits(0);
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    assert_eq!(bench.grid(&["diff", "--exit-code"]).exits(0).stdout(), "");
    bench.file("app/conf", "a\n\n\tc\x1b\n");
    bench.file("app/image", "\0");
    bench.file("app/large", &"x".repeat(70_000));
    std::fs::remove_file(bench.path("app/old")).unwrap();
    assert_eq!(
        bench.grid(&["diff"]).exits(0).stdout(),
        "diff m services/app/conf\n--- a/m/services/app/conf\n+++ b/m/services/app/conf\n\
         @@ -1,3 +1,3 @@\n a\n \n-\tb\n+\tc\u{fffd}\n\
         diff m services/app/image (added, 0644)\nnot shown: binary file\n\
         diff m services/app/large (added, 0644)\nnot shown: larger than 64 KiB\n\
         diff m services/app/old (removed)\n--- a/m/services/app/old\n+++ /dev/null\n@@ -1 +0,0 @@\n-old\n"
    );
    let json = bench.grid(&["diff", "m", "--json", "--exit-code"]).exits(6);
    hold("diff", &[serde_json::from_slice(json.raw()).unwrap()]);
    bench.grid(&["diff", "nowhere"]).exits(2);
}

#[test]
fn former_and_derived_secrets_are_masked_in_a_public_file() {
    let bench = one_service(
        "files = [{ path = 'conf', template = 'conf.j2', mode = '0644' }]\n[secrets.key]\nenv = 'KEY'",
    );
    let template = "{{ secrets.key }}\n{{ secrets.key | upper }}\n";
    bench.file("conf.j2", template);
    bench
        .grid_with(("KEY", "hunter-old"), &["push", "m"])
        .exits(0);
    let diff = |expected: &str| {
        let run = |arguments: &[&str]| bench.grid_with(("KEY", "hunter-new"), arguments).exits(0);
        let all = run(&["diff"]).prints(expected).all() + &run(&["diff", "--json"]).all();
        assert!(!all.to_lowercase().contains("hunter"), "{all}");
    };
    diff("only secret values differ");
    bench.file("conf.j2", &format!("{template}port\n"));
    diff(" [secret key]\n [SECRET KEY]\n+port\n");
    bench.file("conf.j2", "{{ secrets.key.split('-')[1] }}");
    diff("cannot be masked");
    bench.edit("files =", "# files =");
    bench.edit("[secrets.key]\nenv = 'KEY'", "");
    diff("-[secret key]\n-[SECRET KEY]\n");
}

#[test]
fn later_rounds_are_included_and_credentials_are_withheld() {
    let bench = with_billing();
    bench
        .grid(&["diff", "borealis"])
        .exits(0)
        .prints("services/billing/bindings/accounts/password (added, 0600)\nnot shown");
    assert!(!bench.path(".grid").exists());
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["rotate", "--all"]).exits(0);
    bench
        .grid(&["diff"])
        .exits(0)
        .prints("accounts/password\nnot shown")
        .prints("diff atlas services/accounts/grants.");
}
