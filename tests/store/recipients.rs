//! Adding and removing store recipients through the command line.

use std::path::PathBuf;

use crate::support::{Bench, Seen, all_current, told};

/// Somebody with an identity of their own.
struct Person {
    _home: Bench,
    identity: PathBuf,
    key: String,
}

impl Person {
    fn new() -> Self {
        let home = Bench::new("[mesh]\nname = \"other\"\n");
        let identity = home.path("../config/grid/identity.txt");
        let key = public_key(&identity);
        Self {
            _home: home,
            identity,
            key,
        }
    }

    fn grid(&self, bench: &Bench, arguments: &[&str]) -> Seen {
        bench.grid_with(
            ("GRID_IDENTITY", self.identity.to_str().unwrap()),
            arguments,
        )
    }
}

fn public_key(identity: &std::path::Path) -> String {
    let text = std::fs::read_to_string(identity).unwrap();
    let line = text.lines().find_map(|l| l.strip_prefix("# public key: "));
    line.unwrap().to_owned()
}

fn name_them(bench: &Bench, people: &[(&str, &str)]) {
    let all: Vec<String> = people
        .iter()
        .map(|(name, key)| format!("{{ name = \"{name}\", key = \"{key}\" }}"))
        .collect();
    let text = bench.read("mesh.toml");
    let mut lines: Vec<String> = text
        .lines()
        .filter(|line| !line.starts_with("recipients"))
        .map(str::to_owned)
        .collect();
    let head = lines.iter().position(|line| line == "[mesh]").unwrap();
    lines.insert(head + 1, format!("recipients = [{}]", all.join(", ")));
    bench.file("mesh.toml", &(lines.join("\n") + "\n"));
}

/// Puts a declaration back as an old clone has it: nobody touched it since.
fn put_back(bench: &Bench, declared: &str) {
    bench.file("mesh.toml", declared);
    let long_ago = std::time::SystemTime::now() - std::time::Duration::from_secs(3600);
    for path in ["mesh.toml", ""] {
        let file = std::fs::File::open(bench.path(path)).unwrap();
        file.set_modified(long_ago).unwrap();
    }
}

#[test]
fn old_clone_does_not_revert_recipient_changes() {
    let bench = all_current();
    let (carol, otto) = (Person::new(), Person::new());
    name_them(&bench, &[("otto", &otto.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    let without_carol = bench.read("mesh.toml");
    name_them(&bench, &[("otto", &otto.key), ("carol", &carol.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    let with_carol = bench.read("mesh.toml");

    put_back(&bench, &without_carol);
    let refused = bench.grid(&["push", "--behind"]).exits(7).all();
    assert!(!refused.contains("carol"), "{refused}");
    carol.grid(&bench, &["provisions"]).exits(0);

    bench.file("mesh.toml", &without_carol);
    bench.grid(&["push", "--behind"]).exits(0);
    put_back(&bench, &with_carol);
    bench.grid(&["rotate", "--all"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(7);
    carol.grid(&bench, &["provisions"]).exits(8);
    otto.grid(&bench, &["provisions"]).exits(0);
}

#[test]
fn removed_recipient_loses_access_after_next_push() {
    let bench = all_current();
    let (carol, otto) = (Person::new(), Person::new());
    name_them(&bench, &[("otto", &otto.key), ("carol", &carol.key)]);
    let before = carol.grid(&bench, &["provisions"]);
    assert_eq!(before.code(), 8, "{}", before.all());
    // With nothing to send, too.
    bench.grid(&["push", "--behind"]).exits(0);
    carol
        .grid(&bench, &["provisions", "--show-secrets"])
        .exits(0);

    name_them(&bench, &[("otto", &otto.key)]);
    let status = bench.grid(&["status"]).exits(0);
    let json = bench.grid(&["status", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["to_be_taken_out"], serde_json::json!([carol.key]));
    let planned = bench.grid(&["push", "--behind", "--dry-run"]).exits(0);
    carol.grid(&bench, &["provisions"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    let hers = carol.grid(&bench, &["provisions"]).exits(8);
    otto.grid(&bench, &["provisions"]).exits(0);
    // Said once; and it is in the journal.
    let again = bench.grid(&["push", "--behind"]).exits(0);
    assert!(!again.all().contains("carol"), "{}", again.all());
    let history = bench.grid(&["history", "--last", "3"]).exits(0);
    carol.grid(&bench, &["provisions"]).exits(8);
    insta::assert_snapshot!(told(&[status, planned, pushed, hers, history]), @"
    $ grid status
    try  last push 2
    NODE      STATE    DETAILS
    atlas     current
    borealis  current
    cygnus    current
    3 machines: 3 current
    ! note: carol can still decrypt the store without being in `recipients` in mesh.toml: the next push revokes that access
    $ grid push --behind --dry-run
    try  dry run of push 3  maria@lap3
    dry run: 0 machines to send, 0 failed, 3 already current
    ! note: carol can still decrypt the store without being in `recipients` in mesh.toml: the next push revokes that access
    ! nothing was minted, sent or written, and no machine was contacted
    $ grid push --behind
    try  push 3  maria@lap3
    done: 0 machines sent, 0 failed, 3 already current
    ! note: carol can no longer decrypt the store, which was re-encrypted with a new key, but may know its secrets and can still decrypt older copies: run `grid rotate --all` and push to rotate the accounts
    $ grid provisions
    ! error: the store at ./.grid is encrypted for other recipients (maria@lap3 [KEY], otto [KEY]); your identity is [KEY]
    ! next: change or unset $GRID_IDENTITY to use a listed identity, or ask a listed operator to add your key to `recipients` in mesh.toml and push
    [exit 8]
    $ grid history --last 3
    STARTED               RESULT  PUSH    USER      COMMAND
    [WHEN]  ok              maria@lap3  store re-encrypted before `grid push --behind`
          recipient removed: carol [KEY]
    [WHEN]  ok      push 3  maria@lap3  grid push --behind
    [WHEN]  ok      push 4  maria@lap3  grid push --behind
    ");
}

#[test]
fn any_writing_command_removes_undeclared_recipients() {
    slow!();
    let bench = all_current();
    let carol = Person::new();
    let all = [
        (&["rotate", "accounts/billing"][..], 0),
        (&["hold", "atlas", "in the rack"], 0),
        // Refused after it, and told by the journal all the same.
        (&["rotate", "accounts/biling"], 2),
    ];
    for (nth, (arguments, code)) in all.into_iter().enumerate() {
        name_them(&bench, &[("carol", &carol.key)]);
        bench.grid(&["store", "readmit", "carol"]).exits(0);
        bench.grid(&["push", "--behind"]);
        carol.grid(&bench, &["provisions"]).exits(0);
        name_them(&bench, &[]);
        let seen = bench.grid(arguments).exits(code);
        let told = seen
            .stderr()
            .contains("carol can no longer decrypt the store");
        assert!(told, "{}", seen.all());
        let history = bench.grid(&["history"]).exits(0);
        let told = history.all().matches("recipient removed: carol").count();
        assert_eq!(told, nth + 1, "{}", history.all());
        carol.grid(&bench, &["provisions"]).exits(8);
    }
}

#[test]
fn creator_keeps_access_and_undeclared_writer_is_warned() {
    let bench = all_current();
    let otto = Person::new();
    let maria = public_key(&bench.path("../config/grid/identity.txt"));
    name_them(&bench, &[("otto", &otto.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    let his = otto.grid(&bench, &["push", "--behind"]).exits(0);
    assert!(!his.all().contains("store"), "{}", his.all());
    bench.grid(&["status"]).exits(0);
    // He takes himself out, and is told that it is not done yet.
    name_them(&bench, &[]);
    let his = otto.grid(&bench, &["push", "--behind"]).exits(0);
    otto.grid(&bench, &["status"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    otto.grid(&bench, &["status"]).exits(8);
    // Once she is named like the others, she goes like the others.
    name_them(&bench, &[("otto", &otto.key), ("maria", &maria)]);
    bench.grid(&["store", "readmit", "otto"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    name_them(&bench, &[("otto", &otto.key)]);
    let hers = otto.grid(&bench, &["push", "--behind"]).exits(0);
    assert!(
        hers.stderr()
            .contains("maria can no longer decrypt the store"),
        "{}",
        hers.all()
    );
    bench.grid(&["status"]).exits(8);
    insta::assert_snapshot!(his.all(), @"
    $ grid push --behind
    try  push 4  maria@lap3
    done: 0 machines sent, 0 failed, 3 already current
    ! note: your identity, [KEY], is not in `recipients` in mesh.toml and loses access when another operator writes to the store
    ");
}

#[test]
fn secret_encryption_hint_includes_store_creator() {
    slow!();
    let bench = all_current();
    let maker = public_key(&bench.path("../config/grid/identity.txt"));
    let (carol, otto) = (Person::new(), Person::new());
    name_them(&bench, &[("otto", &otto.key), ("carol", &carol.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    // Also by the command that takes somebody out.
    name_them(&bench, &[("otto", &otto.key)]);
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit(
        "[services.notice]\n",
        "[secrets.api]\nfile = \"api.age\"\n\n[services.notice]\n",
    );
    bench.file("api.age", "hunter2\n");
    bench.file("notice.j2", "{{ secrets.api }}\n");
    let raw = |seen: &Seen| String::from_utf8(seen.bytes()).unwrap();
    let seal = format!(
        "next: encrypt it with `age -r {maker} -r {} -o NEW api.age` and replace the file with NEW",
        otto.key
    );
    for pushed in [
        otto.grid(&bench, &["push", "cygnus"]),
        bench.grid(&["push", "cygnus"]),
    ] {
        let next = format!("{seal}, then run `grid push --behind`");
        assert!(raw(&pushed).contains(&next), "{}", pushed.all());
    }
    let status = otto.grid(&bench, &["status"]);
    assert!(raw(&status).contains(&seal), "{}", status.all());
    let composed = otto.grid(&bench, &["compose", "cygnus"]);
    assert!(raw(&composed).contains(&seal), "{}", composed.all());
    let planned = otto.grid(&bench, &["push", "cygnus", "--dry-run"]);
    assert!(raw(&planned).contains(&seal), "{}", planned.all());
}

#[test]
fn identity_file_with_new_and_old_key_keeps_access_during_key_change() {
    let bench = all_current();
    let file = bench.path("../config/grid/identity.txt");
    let old = public_key(&file);
    let (otto, hers) = (Person::new(), Person::new());
    name_them(&bench, &[("otto", &otto.key), ("maria", &old)]);
    bench.grid(&["push", "--behind"]).exits(0);
    let read = |path: &PathBuf| std::fs::read_to_string(path).unwrap();
    std::fs::write(&file, read(&hers.identity) + &read(&file)).unwrap();
    let raw = |seen: &Seen| String::from_utf8(seen.bytes()).unwrap();
    let is_not_named = format!("your identity, {old}, is not in `recipients`");

    // Whom the declaration names no more, and then nobody at all.
    for named in [&[("otto", otto.key.as_str())][..], &[]] {
        name_them(&bench, named);
        for _ in 0..2 {
            let pushed = bench.grid(&["push", "--behind"]).exits(0);
            assert!(raw(&pushed).contains(&is_not_named), "{}", pushed.all());
            assert!(!pushed.all().contains("maria can "), "{}", pushed.all());
        }
    }
    let history = bench.grid(&["history", "--last", "1", "--json"]).exits(0);
    assert!(raw(&history).contains(&old), "{}", history.all());

    // The new one is let in by the old one, and takes its place.
    name_them(&bench, &[("maria", &hers.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert!(
        raw(&pushed).contains("maria can no longer decrypt the store"),
        "{}",
        pushed.all()
    );
    hers.grid(&bench, &["status"]).exits(0);
}

fn json(seen: Seen) -> serde_json::Value {
    serde_json::from_slice(seen.raw()).unwrap()
}

#[test]
fn an_addition_is_shown_before_and_after_it_happens() {
    let bench = all_current();
    let (old, new) = (Person::new(), Person::new());
    name_them(&bench, &[("carol", &old.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    // The name stays, so only the key reveals the change.
    name_them(&bench, &[("carol", &new.key)]);
    for command in [&["status"][..], &["diff"], &["push", "--all", "--dry-run"]] {
        bench
            .grid(command)
            .exits(0)
            .prints("carol can still decrypt")
            .prints("carol ([KEY]) is new in `recipients`");
    }
    bench.grid(&["diff", "--exit-code"]).exits(6);
    let plan = bench.grid(&["plan"]).exits(0).stdout();
    let steps = "revoke store access of carol ([KEY])\ngrant store access to carol ([KEY])\n";
    assert!(plan.starts_with(steps), "{plan}");
    for command in ["status", "diff", "plan"] {
        let access = &json(bench.grid(&[command, "--json"]))["access"];
        assert_eq!(access["added"][0]["key"], *new.key, "{command}");
        assert_eq!(access["removed"][0]["key"], *old.key, "{command}");
    }
    new.grid(&bench, &["status"]).exits(8);

    let pushed = bench.grid(&["push", "--behind", "--quiet"]).exits(0);
    pushed.prints("carol ([KEY]) can now decrypt the store");
    new.grid(&bench, &["diff", "--exit-code"]).exits(0);
    let history = bench.grid(&["history"]).exits(0).stdout();
    assert_eq!(
        history.matches("recipient added: carol").count(),
        2,
        "{history}"
    );
    let history = json(bench.grid(&["history", "--json"]));
    assert_eq!(history["recipients_added"][1]["key"], *new.key);
}

#[test]
fn the_recipients_of_a_new_store_are_shown() {
    let bench = crate::support::with_billing();
    name_them(&bench, &[("carol", &Person::new().key)]);
    bench.grid(&["plan"]).prints("grant store access to carol");
    bench
        .grid(&["push", "--all"])
        .prints("carol ([KEY]) can now decrypt");
    bench.grid(&["history"]).prints("recipient added: carol");
}

/// A mesh from which carol was removed, an export from before that, and the declaration that listed her.
fn after_removal(carol: &Person) -> (Bench, String) {
    let bench = all_current();
    name_them(&bench, &[("carol", &carol.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["store", "export", "backup"]).exits(0);
    let with_carol = bench.read("mesh.toml");
    name_them(&bench, &[]);
    bench.grid(&["push", "--behind"]).exits(0);
    (bench, with_carol)
}

#[test]
fn a_removed_key_returns_only_by_readmission() {
    let carol = Person::new();
    let (bench, with_carol) = after_removal(&carol);
    put_back(&bench, &with_carol);
    bench.grid(&["store", "readmit", "carol"]).exits(7);
    for command in [
        &["push", "--all", "--older"][..],
        &["push", "--all"],
        &["rotate", "--all"],
        &["status"],
        &["plan"],
    ] {
        let seen = bench.grid(command).exits(0);
        seen.prints("`grid store readmit carol`");
        carol.grid(&bench, &["provisions"]).exits(8);
    }
    bench.grid(&["store", "readmit", "karol"]).exits(2);
    bench.grid(&["store", "readmit", "carol"]).exits(0);
    let status = carol.grid(&bench, &["status"]).exits(0).all();
    assert!(!status.contains("readmit"), "{status}");
}

#[test]
fn a_removal_that_only_the_journal_records_counts_too() {
    slow!();
    use grid::testing::store::{Change, Store as _};
    let carol = Person::new();
    let f = super::contract::Fixture::new(None);
    f.grid("push --all").exits(0);
    let mut writer = f.writer();
    let mut entry = writer.journal(1).unwrap().remove(0).entry;
    entry.taken_out = vec![format!("Carol Smith {}", carol.key)];
    writer.commit(&[Change::Journal(entry)]).unwrap();
    drop(writer);
    name_them(&f.bench, &[("carol", &carol.key)]);
    f.grid("push --behind").exits(0).prints("readmit carol");
    carol.grid(&f.bench, &["provisions"]).exits(8);
}

#[test]
fn an_older_export_brings_back_no_removed_key() {
    let carol = Person::new();
    let (bench, with_carol) = after_removal(&carol);
    let import = ["store", "import", "backup", "--force"];
    bench.grid(&import).exits(0).prints("stays removed");
    carol.grid(&bench, &["provisions"]).exits(8);
    bench.grid(&["store", "check"]).exits(0);
    let without_carol = bench.read("mesh.toml");
    bench.file("mesh.toml", &with_carol);
    bench.grid(&["rotate", "--all"]).exits(0).prints("readmit");
    carol.grid(&bench, &["provisions"]).exits(8);

    // Without the store, only the declaration knows of the removal.
    bench.file("mesh.toml", &without_carol);
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench
        .grid(&import)
        .exits(0)
        .prints("carol can still decrypt");
}

/// The encrypted row of an account in a new export.
fn exported_account_row(bench: &Bench) -> Vec<u8> {
    use std::io::Read as _;
    bench.grid(&["store", "export", "rows", "--yes"]).exits(0);
    let identity = std::fs::read_to_string(bench.path("../config/grid/identity.txt")).unwrap();
    let identity = identity.lines().find(|line| line.starts_with("AGE-"));
    let identity: age::x25519::Identity = identity.unwrap().parse().unwrap();
    let export = std::fs::read(bench.path("rows")).unwrap();
    let stream = export.strip_prefix(b"grid-store-export 1\n").unwrap();
    let keys = std::iter::once(&identity as &dyn age::Identity);
    let mut stream = age::Decryptor::new(stream).unwrap().decrypt(keys).unwrap();
    let mut field = || {
        let mut length = [0; 4];
        stream.read_exact(&mut length).unwrap();
        let mut bytes = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut bytes).unwrap();
        bytes
    };
    loop {
        let (name, row) = (field(), field());
        if name.starts_with(b"provision/") {
            return row;
        }
    }
}

#[test]
fn an_import_replaces_a_data_key_that_a_later_recipient_knows() {
    let bench = all_current();
    bench.grid(&["store", "export", "backup"]).exits(0);
    let before = exported_account_row(&bench);
    name_them(&bench, &[("carol", &Person::new().key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(exported_account_row(&bench), before);
    name_them(&bench, &[]);
    bench.grid(&["push", "--behind"]).exits(0);
    let import = ["store", "import", "backup", "--force"];
    bench.grid(&import).exits(0);
    assert_ne!(exported_account_row(&bench), before);
}

#[test]
fn a_damaged_journal_does_not_let_an_import_bring_back_a_removed_key() {
    let carol = Person::new();
    let (bench, _) = after_removal(&carol);
    let database = ::sled::open(bench.path(".grid/db")).unwrap();
    let first = format!("journal/{:020}", 1);
    assert!(database.insert(first, "damaged").unwrap().is_some());
    database.flush().unwrap();
    drop(database);
    bench.grid(&["store", "check"]).exits(8);
    let import = ["store", "import", "backup", "--force"];
    bench.grid(&import).exits(0).prints("stays removed");
    carol.grid(&bench, &["provisions"]).exits(8);
}

#[test]
fn a_removal_names_the_other_environments() {
    slow!();
    let bench = all_current();
    let carol = Person::new();
    bench.file("env/staging.toml", "");
    let listed = format!(
        "mesh.recipients = [{{ name = 'carol', key = '{}' }}]",
        carol.key
    );
    bench.file("env/qa.toml", &listed);
    name_them(&bench, &[("carol", &carol.key)]);
    bench.grid(&["push", "--behind"]).exits(0);
    name_them(&bench, &[]);
    bench.grid(&["push", "--behind"]).exits(0).prints(
        "carol may still have access in environment qa (whose `recipients` still has the key), environment staging",
    );
}
