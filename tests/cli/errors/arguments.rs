//! Errors for unknown, missing and conflicting arguments.

use crate::support::{Bench, Seen, three_machines, told, with_billing};

#[test]
fn compose_prints_modes_in_octal_except_with_json_flag() {
    let bench = three_machines();
    let people = bench.grid(&["compose", "cygnus"]).exits(0);
    let programs = bench.grid(&["compose", "cygnus", "--json"]).exits(0);
    let file = |seen: &Seen, at: &str| {
        let view: serde_json::Value = serde_json::from_slice(seen.raw()).unwrap();
        view.pointer(&format!("{at}/services/notice/files/0/mode"))
            .cloned()
    };
    assert_eq!(file(&people, ""), Some("0644".into()));
    assert_eq!(file(&programs, "/manifest"), Some(0o644.into()));
}

#[test]
fn json_flag_is_rejected_where_unsupported_and_works_for_unlock() {
    let bench = three_machines();
    for arguments in [
        &["init", "x", "--json"][..],
        &["try", "x", "--json"],
        &["completions", "bash", "--json"],
        &["man", "--json"],
    ] {
        let seen = bench.grid(arguments).exits(2);
        assert!(
            seen.stderr().contains("does not support --json"),
            "{}",
            seen.all()
        );
    }
    assert!(!bench.path("x").exists());
    bench.grid(&["push", "--all"]).exits(0);
    let unlock = bench.grid(&["unlock", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(unlock.raw()).unwrap();
    assert_eq!(view["changed"][0]["what"], "lock-free");
}

#[test]
fn unknown_names_get_a_hint_with_valid_ones() {
    let bench = with_billing();
    let untagged = bench.grid(&["push", "@eu"]).exits(2);
    bench.edit("[nodes.cygnus]", "[nodes.cygnus]\ntags = [\"north\"]");
    let seen = [
        untagged,
        bench.grid(&["push", "@eu"]).exits(2),
        bench.grid(&["push", "@all"]).exits(2),
        bench.grid(&["push", "zeus"]).exits(2),
        bench.grid(&["push", "billing", "--dry-run"]).exits(2),
        bench.grid(&["assign", "billing", "zeus"]).exits(2),
        bench
            .grid(&["hold", "cygnus", "moving", "--until", "tomorrow"])
            .exits(2),
        bench.grid(&["trust"]).exits(2),
        bench.grid(&["trust", "borealis"]).exits(2),
        bench.grid(&["trust", "notice", "SHA256:abc"]).exits(2),
        bench.grid(&["trust", "atlass", "SHA256:abc"]).exits(2),
        bench.grid(&["trust", "cygnus", "SHA256:abc"]).exits(2),
        bench.grid(&["history", "99"]).exits(2),
    ];
    insta::assert_snapshot!(told(&seen), @r#"
    $ grid push @eu
    ! error: no machine has the tag @eu
    ! next: no tags are declared; add `tags = ["eu"]` to a machine
    [exit 2]
    $ grid push @eu
    ! error: no machine has the tag @eu
    ! next: declared tags: north
    [exit 2]
    $ grid push @all
    ! error: no machine has the tag @all
    ! next: use `grid push --all` for all machines; patterns are not supported, so use full names or @TAG
    [exit 2]
    $ grid push zeus
    ! error: unknown machine zeus
    ! next: declared machines: atlas, borealis, cygnus; to declare a new one, add `[nodes.zeus]` to mesh.toml
    [exit 2]
    $ grid push billing --dry-run
    ! error: unknown machine billing
    ! next: billing is a service on borealis: run `grid push borealis --dry-run`
    [exit 2]
    $ grid assign billing zeus
    ! error: unknown machine zeus
    ! next: declared machines: atlas, borealis, cygnus; to declare a new one, add `[nodes.zeus]` to mesh.toml
    [exit 2]
    $ grid hold cygnus moving --until tomorrow
    ! error: invalid value 'tomorrow' for '--until <DATE>': expected a date like 2026-12-01
    ! next: see `grid hold --help`
    [exit 2]
    $ grid trust
    ! error: the following required arguments were not provided:
    !   <NODE>
    !   <FINGERPRINT>
    ! 
    ! Usage: grid trust [OPTIONS] <NODE> <FINGERPRINT>
    ! next: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints the fingerprint on the machine
    [exit 2]
    $ grid trust borealis
    ! error: the following required arguments were not provided:
    !   <FINGERPRINT>
    ! 
    ! Usage: grid trust [OPTIONS] <NODE> <FINGERPRINT>
    ! next: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints the fingerprint on borealis: `grid trust borealis SHA256:…`
    [exit 2]
    $ grid trust notice SHA256:abc
    ! error: unknown machine notice
    ! next: notice is a service on cygnus: run `grid trust cygnus SHA256:…`
    ! next: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints the fingerprint on the machine
    [exit 2]
    $ grid trust atlass SHA256:abc
    ! error: unknown machine atlass; did you mean atlas?
    ! next: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints the fingerprint on atlas: `grid trust atlas SHA256:…`
    [exit 2]
    $ grid trust cygnus SHA256:abc
    ! error: invalid fingerprint "SHA256:abc": expected `SHA256:` followed by 43 characters
    ! next: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints the fingerprint on cygnus: `grid trust cygnus SHA256:…`
    [exit 2]
    $ grid history 99
    ! error: the journal has no push 99; there are no pushes yet
    ! next: `grid history` lists recent entries
    [exit 2]
    "#);
}

#[test]
fn conflicting_arguments_show_the_valid_usage() {
    let bench = Bench::bare();
    let typed: &[&[&str]] = &[
        &["push", "--all", "atlas"],
        &["push", "--behind", "--all"],
        &["--mesh", "push", "rotate", "a/b", "--all"],
        &["rotate", "--ca", "--site", "atlas"],
        &["--quiet", "-v", "status"],
        &["history", "3", "--last", "4"],
        &["evidence", "atlas", "--file", "x"],
        &[
            "evidence", "report", "--state", "x", "--config", "y", "--host", "z",
        ],
        &["signals", "render", "--secrets"],
        &["hold"],
    ];
    let seen: Vec<_> = typed
        .iter()
        // $GRID_MESH must not appear as `--mesh` in the usage line.
        .map(|typed| bench.grid_with(("GRID_MESH", "/nowhere"), typed).exits(2))
        .collect();
    let told = crate::support::told(&seen).replace("! For more information, try '--help'.\n", "");
    insta::assert_snapshot!(told.replace("! \n", ""), @r#"
    $ grid push --all atlas
    ! error: the argument '--all' cannot be used with '[NODE]...'
    ! Usage: grid push [OPTIONS] <NODE>...
    !        grid push [OPTIONS] --behind
    !        grid push [OPTIONS] --all
    ! next: see `grid push --help`
    [exit 2]
    $ grid push --behind --all
    ! error: the argument '--behind' cannot be used with '--all'
    ! Usage: grid push [OPTIONS] <NODE>...
    !        grid push [OPTIONS] --behind
    !        grid push [OPTIONS] --all
    ! next: see `grid push --help`
    [exit 2]
    $ grid --mesh push rotate a/b --all
    ! error: the argument '[PROVIDER/CONSUMER]...' cannot be used with '--all'
    ! Usage: grid rotate [OPTIONS] <PROVIDER/CONSUMER>...
    !        grid rotate [OPTIONS] --all
    !        grid rotate [OPTIONS] --older-than <AGE> [PROVIDER/CONSUMER]...
    !        grid rotate [OPTIONS] --secret <NAME>
    !        grid rotate [OPTIONS] --site <NODE>
    !        grid rotate [OPTIONS] --ca
    !        grid rotate [OPTIONS] --swim
    ! next: see `grid rotate --help`
    [exit 2]
    $ grid rotate --ca --site atlas
    ! error: the argument '--ca' cannot be used with '--site <NODE>'
    ! Usage: grid rotate [OPTIONS] <PROVIDER/CONSUMER>...
    !        grid rotate [OPTIONS] --all
    !        grid rotate [OPTIONS] --older-than <AGE> [PROVIDER/CONSUMER]...
    !        grid rotate [OPTIONS] --secret <NAME>
    !        grid rotate [OPTIONS] --site <NODE>
    !        grid rotate [OPTIONS] --ca
    !        grid rotate [OPTIONS] --swim
    ! next: see `grid rotate --help`
    [exit 2]
    $ grid --quiet -v status
    ! error: the argument '--quiet' cannot be used with '--verbose...'
    ! Usage: grid status [OPTIONS] [NODE]...
    ! next: see `grid status --help`
    [exit 2]
    $ grid history 3 --last 4
    ! error: the argument '[PUSH]' cannot be used with '--last <N>'
    ! Usage: grid history [OPTIONS] [PUSH]
    ! next: see `grid history --help`
    [exit 2]
    $ grid evidence atlas --file x
    ! error: the argument '[SITE]...' cannot be used with '--file <FILE>'
    ! Usage: grid evidence [OPTIONS] [SITE]...
    !        grid evidence <COMMAND>
    ! next: see `grid evidence --help`
    [exit 2]
    $ grid evidence report --state x --config y --host z
    ! error: the argument '--config <FILE>' cannot be used with '--host <HOST>'
    ! Usage: grid evidence report [OPTIONS] --state <FILE> <--config <FILE>|--certificate <FILE>>
    ! next: see `grid evidence report --help`
    [exit 2]
    $ grid signals render --secrets
    ! error: the following required arguments were not provided:
    !   --site <NODE>
    ! Usage: grid signals render [OPTIONS]
    ! next: see `grid signals render --help`
    [exit 2]
    $ grid hold
    ! error: the following required arguments were not provided:
    !   <NODE>
    !   <REASON>
    ! Usage: grid hold [OPTIONS] <NODE> <REASON>
    ! next: for example `grid hold eridanus "disk replacement"`; see `grid hold --help`
    [exit 2]
    "#);
}

#[test]
fn only_similar_commands_are_suggested() {
    let bench = Bench::bare();
    let words = ["remove", "pusch", "prov"];
    let seen = words.map(|word| bench.grid(&[word]).exits(2));
    let usage = "! \n! Usage: grid [OPTIONS] <COMMAND>\n";
    insta::assert_snapshot!(told(&seen).replace(usage, "").replace("[exit 2]\n", ""), @"
    $ grid remove
    ! error: unrecognized subcommand 'remove'
    ! next: see `grid --help`
    $ grid pusch
    ! error: unrecognized subcommand 'pusch'
    ! 
    !   tip: a similar subcommand exists: 'push'
    ! next: see `grid --help`
    $ grid prov
    ! error: unrecognized subcommand 'prov'
    ! 
    !   tip: a similar subcommand exists: 'provisions'
    ! next: see `grid --help`
    ");
}

#[test]
fn a_term_or_nested_command_names_the_intended_command() {
    let bench = Bench::bare();
    for (typed, intended) in [
        ("render atlas", "`grid compose NODE`"),
        ("render", "`grid signals render`"),
        ("ingest", "`grid evidence`"),
        ("--env deploy flush", "`grid push --behind --env deploy`"),
        ("--json mint", "`grid issue PROVIDER/CONSUMER`"),
        ("top", "`grid signals top`"),
        ("export file", "`grid store export`"),
        ("app deploy", "`grid push --all`"),
    ] {
        let seen = bench.grid(&typed.split(' ').collect::<Vec<_>>());
        assert_eq!(seen.exits(2).prints(intended).stdout(), "");
    }
}

#[test]
fn an_option_without_dashes_is_corrected_unless_it_names_a_machine() {
    let bench =
        Bench::new("mesh.name = 'try'\n[nodes.atlas]\ncourier = 'local'\nroot = 'machine'\n");
    for (typed, hint) in [
        ("push behind", "`grid push --behind`"),
        ("push atlas dry-run", "`grid push atlas --dry-run`"),
        ("plan all", "`grid plan --all`"),
        ("status probe", "`grid status --probe`"),
        ("push atlas behind", "declared machines: atlas"),
        ("compose behind", "declared machines: atlas"),
    ] {
        bench
            .grid(&typed.split(' ').collect::<Vec<_>>())
            .exits(2)
            .prints(hint);
    }
    bench.edit("atlas", "behind");
    bench.grid(&["push", "behind"]).exits(0);
    assert!(bench.path("machine").exists());
}
