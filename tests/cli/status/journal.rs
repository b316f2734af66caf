//! The parts of the journal that `grid status` and `grid history --node` search.

use grid::testing::store::{
    Change, Entry, Holder, Identity, MeshLock, MeshStore, Store as _, StoreDir,
};

use super::{assert_in_order, push_build, shop};
use crate::support::Bench;

/// Journals `count` commands that concern no machine.
fn lengthen_journal(bench: &Bench, count: usize) {
    let config = bench.path("../config");
    let identity = Identity::read(
        &grid::testing::store::default_path(Some(config.as_os_str()), None).unwrap(),
    )
    .unwrap();
    let holder = Holder::here("maria", "test", jiff::Timestamp::now());
    let lock = MeshLock::take(
        &StoreDir::beside(&bench.mesh),
        holder,
        std::time::Duration::ZERO,
    )
    .unwrap();
    let mut store = MeshStore::under(lock.into(), identity, &[]);
    let entry = Entry {
        push: None,
        machines: Default::default(),
        ..store.journal(1).unwrap().remove(0).entry
    };
    store.commit(&vec![Change::Journal(entry); count]).unwrap();
}

#[test]
fn only_one_named_machine_is_searched_in_older_entries() {
    let bench = shop(1, "");
    let status = |node| {
        bench
            .grid(&["status", "--format", "overview", node])
            .exits(0)
            .stdout()
    };
    let history = || bench.grid(&["history", "--node", "web1"]).exits(0);
    lengthen_journal(&bench, 999);
    assert_in_order(
        &status("@web"),
        &["web1 current app 1 earlier\n", "app push 1 1 of 1"],
    );
    assert_in_order(
        &status("web1"),
        &["push 1\nsent [WHEN] (AGE)\nby maria@lap3"],
    );
    history().prints("push 1  sent");
    lengthen_journal(&bench, 1);
    assert_in_order(&status("web1"), &["push 1\nsent earlier\n"]);
    history()
        .prints("found no push that sent to web1")
        .prints("only the newest 1000");
}

#[test]
fn history_of_a_machine_lists_its_sends_and_repairs() {
    let bench = shop(2, "");
    bench.file("machines/web1/current/services/app/build", "drifted");
    bench.grid(&["push", "--all"]).exits(0);
    push_build(&bench, "bad for web2", 4);
    let history = |node| bench.grid(&["history", "--node", node]);
    assert_in_order(
        &history("web1").stdout(),
        &["ok push 1 sent", "push 2 repaired", "exit 4 push 3 sent"],
    );
    history("web3").exits(2).prints("web3");
    history("@web").exits(2).prints("one machine");

    bench.file("mesh.toml", "invalid");
    let listed = history("web2")
        .exits(0)
        .prints("push 3  rolled back")
        .stdout();
    assert!(!listed.contains("push 2"), "{listed}");
    let last = bench.grid(&["history", "--node", "web2", "--last", "1", "--json"]);
    let last: serde_json::Value = serde_json::from_slice(last.raw()).unwrap();
    assert_eq!(last["entries"][0]["push"], 3);
}

#[test]
fn a_failed_repair_names_the_restored_file_and_is_in_the_history() {
    let bench = shop(
        1,
        "persist = ['data/']\ncheck = ['test', '!', '-e', 'data/broken']\nlimits.check = '2s'",
    );
    for path in ["build", "data/broken"] {
        bench.file(
            &format!("machines/web1/current/services/app/{path}"),
            "edited",
        );
    }
    bench
        .grid(&["push", "web1"])
        .exits(4)
        .prints("had already restored services/app/build");
    bench
        .grid(&["history", "--node", "web1"])
        .prints("push 2  unhealthy");
}
