//! Services with unchanged files are reapplied when their running state is unknown.

use crate::support::{Bench, told};

/// A machine with two services, each of which notes when it is applied.
fn pushed() -> Bench {
    let service = |name: &str| {
        format!(
            "\n[services.{name}]\nnode = \"atlas\"\napply = [\"sh\", \"-c\", \"echo {name} >>{{log}}\"]\nremove = [\"true\"]\n\n\
             [[services.{name}.files]]\npath = \"a\"\ncontent = \"x\"\n"
        )
    };
    let text = format!(
        "[mesh]\nname = \"try\"\n\n[nodes.atlas]\ncourier = \"local\"\nroot = \"m\"\n{}{}",
        service("api"),
        service("web")
    );
    let bench = Bench::new("[mesh]\nname = \"any\"\n");
    let log = bench.path("applied");
    bench.file("mesh.toml", &text.replace("{log}", log.to_str().unwrap()));
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(applied(&bench), ["api", "web"]);
    bench
}

/// What was applied since this was asked last.
fn applied(bench: &Bench) -> Vec<String> {
    let log = bench.path("applied");
    let lines = std::fs::read_to_string(&log).unwrap_or_default();
    std::fs::write(&log, "").unwrap();
    lines.lines().map(str::to_owned).collect()
}

/// The machine is current, and stays so.
fn nothing_is_left(bench: &Bench) {
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(applied(bench), [""; 0]);
}

#[test]
fn forgotten_service_that_is_still_declared_is_reapplied() {
    let bench = pushed();
    bench
        .grid(&["forget", "atlas", "--service", "web", "--yes"])
        .exits(0);
    let sent = bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(applied(&bench), ["web"]);
    nothing_is_left(&bench);
    // And another time.
    bench
        .grid(&["forget", "atlas", "--service", "web", "--yes"])
        .exits(0);
    bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(applied(&bench), ["web"]);
    nothing_is_left(&bench);
    insta::assert_snapshot!(told(&[sent]), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas  flushed  web added, 3 files                    sent [TIME] s, applied web
    done: 1 machine sent, 0 failed, 0 already current
    ");
}

#[test]
fn missing_token_reapplies_all_services() {
    for named in ["atlas", "--behind"] {
        let bench = pushed();
        std::fs::remove_file(bench.path("m/token")).unwrap();
        if named == "--behind" {
            // It is behind for another reason, and found without its token on the way.
            let log = bench.path("applied");
            let more = format!(
                "\n[services.more]\nnode = \"atlas\"\napply = [\"sh\", \"-c\", \"echo more >>{}\"]\n",
                log.display()
            );
            let text = bench.read("mesh.toml");
            bench.file("mesh.toml", &format!("{text}{more}"));
        }
        let sent = bench.grid(&["push", named]).exits(0).all();
        assert!(sent.contains("emptied: full resend"), "{sent}");
        let all = match named {
            "atlas" => vec!["api", "web"],
            _ => vec!["api", "more", "web"],
        };
        assert_eq!(applied(&bench), all, "{sent}");
        nothing_is_left(&bench);
    }
}

#[test]
fn missing_token_on_uncertain_machine_reapplies_all_services() {
    slow!();
    let bench = pushed();
    // A send of which nobody knows: its attempt stands in the store, and the machine never heard of it.
    let text = bench.read("mesh.toml");
    bench.file("mesh.toml", &format!("{text}\n[services.slow]\nnode = \"atlas\"\napply = [\"sh\", \"-c\", \"touch {}; sleep 2\"]\n", bench.path("slow").display()));
    let mut push = bench.command(&["push", "atlas"]).spawn().unwrap();
    while !bench.path("slow").exists() {
        std::thread::sleep(std::time::Duration::from_millis(20));
        assert!(push.try_wait().unwrap().is_none(), "the push ended early");
    }
    push.kill().unwrap();
    push.wait().unwrap();
    bench.file("mesh.toml", &text);
    std::fs::remove_file(bench.path("m/token")).unwrap();
    applied(&bench);
    let sent = bench.grid(&["push", "--behind"]).exits(0).all();
    assert_eq!(applied(&bench), ["api", "web"], "{sent}");
    nothing_is_left(&bench);
}

#[test]
fn changing_root_and_back_reapplies_all_services_each_time() {
    slow!();
    let bench = pushed();
    bench.edit("root = \"m\"", "root = \"n\"");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(applied(&bench), ["api", "web"]);
    bench.edit("root = \"n\"", "root = \"m\"");
    let dry = bench.grid(&["push", "atlas", "--dry-run"]).exits(0);
    let back = bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(applied(&bench), ["api", "web"]);
    nothing_is_left(&bench);
    insta::assert_snapshot!(told(&[dry, back]), @"
    $ grid push atlas --dry-run
    try  dry run of push 3  maria@lap3
    to query atlas  state unknown; a real push queries the machine first and may do less than shown
    round 0  atlas  named    state unknown                         would be sent 6 files, 140 bytes
    dry run: 1 machine to send, 0 failed, 0 already current
    ! nothing was minted, sent or written, and no machine was contacted
    $ grid push atlas
    try  push 3  maria@lap3
    settled  atlas  state refreshed from the machine's new location
    round 0  atlas  named    api needs reapplying; web needs reapplying  sent [TIME] s, applied api, web
    done: 1 machine sent, 0 failed, 0 already current
    moved       atlas  old files, including any secrets, remain at atlas:[DIR]/mesh/n
    ! next: atlas:[DIR]/mesh/n may have the only copy of files that services wrote: copy any that you need, then run `grid forget atlas --left-behind` to clear this warning
    ");
}

#[test]
fn corrected_root_typo_reapplies_nothing() {
    slow!();
    let bench = pushed();
    bench.edit("root = \"m\"", "root = \"/proc/grid\"");
    bench.grid(&["push", "--behind"]).exits(4);
    bench.edit("root = \"/proc/grid\"", "root = \"m\"");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(applied(&bench), [""; 0]);
    nothing_is_left(&bench);
}

#[test]
fn uncertain_machine_with_damaged_manifest_gets_full_resend() {
    slow!();
    for damage in ["empty", "gone"] {
        let bench = pushed();
        let text = std::fs::read_to_string(bench.path("mesh.toml")).unwrap();
        let fails = bench.path("fails");
        // The check kills the receiver, which is the parent of its `timeout`.
        let check = format!(
            "check = ['sh', '-c', 'test ! -e {fails:?} || kill -9 $(cut -d\" \" -f4 /proc/$PPID/stat)']\nremove"
        );
        let text = text.replacen("remove", &check, 1);
        bench.file("mesh.toml", &text);
        bench.grid(&["push", "--all"]).exits(0);
        std::fs::write(&fails, "").unwrap();
        bench.file("mesh.toml", &text.replace("\"x\"", "\"y\""));
        bench.grid(&["push", "--all"]).exits(4);
        std::fs::remove_file(&fails).unwrap();
        let manifest = bench.path("m/current/manifest.json");
        match damage {
            "empty" => std::fs::write(&manifest, "").unwrap(),
            _ => std::fs::remove_file(&manifest).unwrap(),
        }
        applied(&bench);
        bench.grid(&["push", "--behind"]).exits(0);
        // First the machine itself finishes the interrupted send.
        assert_eq!(applied(&bench), ["api", "web", "api", "web"], "{damage}");
        nothing_is_left(&bench);
        // The same where it is to be taken over.
        std::fs::write(&manifest, "").unwrap();
        bench.grid(&["push", "atlas", "--take-over"]).exits(0);
        assert_eq!(applied(&bench), ["api", "web"], "{damage}");
        nothing_is_left(&bench);
    }
}

#[test]
fn a_push_by_name_repairs_a_service_whose_check_changes_while_it_is_down() {
    let bench = crate::support::one_service(
        "apply = ['touch', 'up']\ncheck = ['test', '-e', 'up']\nlimits.check = '1s'",
    );
    let marker = "m/current/services/app/up";
    bench.grid(&["push", "m"]).exits(0);
    std::fs::remove_file(bench.path(marker)).unwrap();
    bench.edit("'-e'", "'-f'");
    bench.grid(&["push", "--behind"]).exits(4);
    assert!(!bench.path(marker).exists());
    bench.grid(&["push", "m"]).exits(0).prints("applied app");
    assert!(bench.path(marker).exists());

    // A faulty check restarts no healthy service.
    std::fs::write(bench.path(marker), "").unwrap();
    let modified = || bench.path(marker).metadata().unwrap().modified().unwrap();
    let before = modified();
    bench.edit("'-f'", "'-d'");
    bench.grid(&["push", "m"]).exits(4);
    assert_eq!(modified(), before);
}
