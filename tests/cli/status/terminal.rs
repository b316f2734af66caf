//! The layouts in a real terminal, at 80 and 140 columns.

use super::{assert_in_order, json, push_build, shop};
use crate::support::requirements::by_tier;
use crate::support::{Bench, all_current, one_service, with_billing};

/// Checks that the output fits both widths and has the `parts` in this order. Returns the narrow output.
#[track_caller]
fn shows(bench: &Bench, arguments: &[&str], parts: &[&str]) -> String {
    let [narrow, _] = [80, 140].map(|columns| {
        let shown = bench.on_a_terminal(columns, "maria", arguments);
        assert!(
            shown
                .lines()
                .all(|line| line.chars().count() <= columns.into()),
            "{shown}"
        );
        assert_in_order(&shown, parts);
        shown
    });
    narrow
}

/// Returns the hash.
fn commit_all(bench: &Bench) -> String {
    bench.file(".gitignore", "machines\nm\n");
    let script = "git init -q && git add . && git -c user.name=m -c user.email=m@example.org commit -qm x && git rev-parse HEAD";
    let output = bench.around("sh").args(["-c", script]).output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[test]
fn a_healthy_mesh_shows_services_and_their_pushes() {
    require!("script", "git");
    let bench = with_billing();
    let hash = commit_all(&bench);
    let short = &hash[..7];
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("notice.txt", "new");
    // This push only verifies the other machines.
    bench
        .grid_with(("USER", "fred"), &["push", "--all"])
        .exits(0);
    shows(
        &bench,
        &["status"],
        &[
            "NODE STATE SERVICES PUSH SENT COMMIT BY\n",
            &format!("atlas current accounts 1 AGE {short} maria"),
            &format!("borealis current billing 1 AGE {short} maria"),
            &format!("cygnus current notice 2 AGE {short}+ fred"),
            &format!("billing push 1 {short} 1 of 1 accounts\nnotice push 2 {short}+ 1 of 1\n"),
            "3 machines: 3 current",
        ],
    );
    shows(
        &bench,
        &["status", "cygnus"],
        &[
            "state current\n",
            "push 2\n",
            "by fred@",
            &format!("command grid push --all\ncommit {hash}, with changes\n"),
            "notice push 2 AGE",
        ],
    );

    let plain = "NODE      STATE    DETAILS\natlas     current\nborealis  current\ncygnus    current\n3 machines: 3 current\n";
    assert!(bench.grid(&["status"]).stdout().ends_with(plain));
    assert!(
        bench
            .on_a_terminal(80, "maria", &["status", "--format", "plain"])
            .ends_with(plain)
    );
    bench
        .grid(&["status", "atlas"])
        .prints("DETAILS\natlas  current\n1 machine");
    bench
        .grid(&["status", "--format", "plain", "--json"])
        .exits(2);
}

#[test]
fn a_halted_rollout_comes_first_with_both_versions() {
    require!("script");
    let bench = shop(3, "rollout = { waves = [1] }");
    let halted = push_build(&bench, "bad for web2", 4).all();
    assert!(!halted.contains("would have stopped"), "{halted}");
    shows(
        &bench,
        &["status"],
        &[
            "rollout of app halted at web2 in push 2",
            "web2 current app 1 AGE",
            "app halted here\nweb3 current app 1 AGE",
            "because of the halt\nweb1 current app 2 AGE",
            "app push 2 1 of 3\napp push 1 2 of 3\n",
            "`grid push --resume`",
        ],
    );
}

#[test]
fn a_rotation_in_progress_shows_both_generations() {
    require!("script");
    let bench = all_current();
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "atlas", "--max-rounds", "0"]).exits(5);
    shows(
        &bench,
        &["status"],
        &[
            "borealis behind billing 1 AGE",
            "billing gets generation 2 of accounts\natlas current accounts 2 AGE",
            "accounts push 1 1 of 1\nbilling push 1 1 of 1 accounts\n",
        ],
    );
    shows(
        &bench,
        &["status", "atlas"],
        &["GRANTS GENERATION USED ON\naccounts/billing 1 borealis\naccounts/billing 2\n"],
    );
    shows(
        &bench,
        &["status", "borealis"],
        &["USES GENERATION GRANTED ON\naccounts/billing 1 atlas\n"],
    );
    assert_eq!(
        json(&bench, &["atlas"])["accounts"]["grants"][1]["generation"],
        2
    );
}

#[test]
fn machines_of_a_large_mesh_share_rows() {
    require!("script");
    let count = by_tier(14, 14, 200);
    let bench = shop(count, "");
    bench.grid(&["hold", "web7", "new disk"]).exits(0);
    bench.edit(
        "[services.app]",
        "[services.cron]\nnodes = ['web8', 'web9']\napply = ['true']\n[services.app]",
    );
    let shown = shows(
        &bench,
        &["status"],
        &[
            "2 machines behind app 1 AGE",
            "web8, web9\ncron added",
            "web7 on hold app 1 AGE",
            &format!("{} machines current app 1 AGE", count - 3),
            &format!("cron not sent 0 of 2\napp push 1 {count} of {count}\n"),
        ],
    );
    assert!(shown.lines().count() <= 24, "{shown}");
    let verbose = bench.on_a_terminal(80, "maria", &["status", "-v"]);
    assert_eq!(verbose.matches("\nweb").count(), count, "{verbose}");
}

#[test]
fn long_names_and_urls_fit_a_terminal_and_watch() {
    require!("script");
    let services = (1..=3).map(|n| {
        format!(
            "[services.reconciliation-of-payments-and-refunds-{n}]\nnode = 'm'\napply = ['true']\n"
        )
    });
    let bench = one_service(&format!(
        "apply = ['true']\n{}",
        services.collect::<String>()
    ));
    bench
        .grid_with(("USER", "continuous-delivery-runner"), &["push", "--all"])
        .exits(0);
    let web = "run.web = ['server']\nweb = { domains = ['checkout.eu-central.shop.example', 'b.example'], email = 'a@b.example' }";
    bench.edit("apply = ['true']", web);
    let url = "https://checkout.eu-central.shop.example";
    shows(
        &bench,
        &["status"],
        &[
            "refunds-1,",
            "continuous-delivery-runner",
            "app push 1 1 of 1",
            url,
        ],
    );
    shows(&bench, &["status", "m"], &[url, "https://b.example"]);
    let watched = bench
        .grid_with(("COLUMNS", "60"), &["status", "--format", "overview"])
        .prints(url)
        .stdout();
    assert!(watched.lines().all(|line| line.len() <= 60), "{watched}");
}
