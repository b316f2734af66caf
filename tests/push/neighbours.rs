//! A broken service beside healthy ones and their provider.

mod held;
pub mod mocked;
mod output;
mod random;
mod retries;

use crate::support::{Bench, Seen};

/// A service fails to start with the version "bad", with a file `NAME.dead`, or with an account that is not loaded.
const START: &str = r#"echo "$1" >>DIR/starts
rm -f DIR/$1.running
[ "$(cat version)" != bad ] && [ ! -e DIR/$1.dead ] || exit
[ ! -e DIR/$1.key ] || cmp key DIR/$1.key || exit
[ ! -d bindings ] || grep -qx "$(cat bindings/queue/username)" DIR/accounts || exit
echo $(cat version bindings/queue/username 2>/dev/null) >DIR/$1.running
"#;

fn service(name: &str, rest: &str) -> String {
    format!(
        "[services.{name}]\nnode = 'm'\napply = ['sh', 'DIR/start', '{name}']\n{rest}\n\
         [[services.{name}.files]]\npath = 'version'\nsource = '{name}.version'\n"
    )
}

struct Host(Bench);

impl Host {
    /// `audit` precedes the provider `queue`. `billing` and `shop` are its consumers.
    fn declared(billing: &str) -> Self {
        let host = Self(Bench::new(
            "mesh.name = 'prod'\nsecrets.key.env = 'KEY'\ndefaults.courier = 'local'\nnodes.m.root = 'm'\nnodes.n.root = 'n'\n",
        ));
        host.0.file("start", &host.expand(START));
        host.0.file(
            "list.j2",
            "{% for a in accounts %}{{ a.username }}\n{% endfor %}",
        );
        host.0.file("key.j2", "{{ secrets.key }}");
        let provides = "provides = { kind = 'custom', port = 1, template = 'list.j2', check = ['cmp', '-', 'DIR/accounts'], \
                        load = ['sh', '-c', 'test ! -e DIR/queue.dead && cat >DIR/accounts'] }";
        host.add("queue", provides);
        host.add("audit", "");
        host.add("idle", "");
        host.add("billing", &format!("consumes = ['queue']\n{billing}"));
        host.add("shop", "consumes = ['queue']");
        host
    }

    fn deployed() -> Self {
        let host = Self::declared("");
        host.push().exits(0);
        host
    }

    fn expand(&self, text: &str) -> String {
        text.replace("DIR", self.0.mesh.to_str().unwrap())
    }

    fn append(&self, text: &str) {
        self.0.file(
            "mesh.toml",
            &(self.0.read("mesh.toml") + &self.expand(text)),
        );
    }

    fn add(&self, name: &str, rest: &str) {
        self.append(&service(name, rest));
        self.release(name, "1");
    }

    fn give_key(&mut self, names: &[&str]) {
        self.0.variables.insert("KEY".into(), "first-key".into());
        for name in names {
            self.append(&format!(
                "[[services.{name}.files]]\npath = 'key'\ntemplate = 'key.j2'\n"
            ));
        }
    }

    fn release(&self, name: &str, version: &str) {
        self.0
            .file(&format!("{name}.version"), &format!("{version}\n"));
    }

    fn remove(&self, path: &str) {
        std::fs::remove_file(self.0.path(path)).unwrap();
    }

    fn grid(&self, command: &str) -> Seen {
        self.0.grid(&command.split(' ').collect::<Vec<_>>())
    }

    fn push(&self) -> Seen {
        self.0.file("starts", "");
        self.grid("push --behind")
    }

    /// The version and the account.
    fn running(&self, name: &str) -> String {
        self.0.read(&format!("{name}.running")).trim().to_owned()
    }

    /// The push that `status` gives as the version of each service.
    fn versions<const N: usize>(&self, names: [&str; N]) -> [u64; N] {
        let status: serde_json::Value =
            serde_json::from_slice(self.grid("status --json").raw()).unwrap();
        names.map(|name| {
            status["releases"]["m"]["services"][name]["push"]
                .as_u64()
                .unwrap_or(0)
        })
    }

    fn starts(&self) -> String {
        self.0.read("starts").trim().replace('\n', " ")
    }

    fn is_open(&self, account: &str) -> bool {
        self.0.read("accounts").lines().any(|line| line == account)
    }
}

/// A name, further keys of `billing`, the fault, and the exit code of every push beside it.
type Fault = (&'static str, &'static str, fn(&mut Host), i32);

const FAULTS: [Fault; 11] = [
    // This service starts after `shop`, so its rollback would include `shop`.
    (
        "bad version",
        "",
        |host| {
            host.add("worker", "consumes = ['queue']");
            host.push().exits(0);
            host.release("worker", "bad");
        },
        4,
    ),
    (
        "dead, then edited",
        "",
        |host| {
            host.0.file("audit.dead", "");
            host.release("audit", "2");
        },
        4,
    ),
    ("missing secret", "", |host| host.0.variables.clear(), 4),
    (
        "bad version that starts first",
        "",
        |host| host.release("billing", "bad"),
        4,
    ),
    (
        "bad version of the provider",
        "",
        |host| host.release("queue", "bad"),
        4,
    ),
    (
        "new and failing",
        "",
        |host| {
            host.add("added", "consumes = ['queue']");
            host.release("added", "bad");
        },
        4,
    ),
    (
        "failed build",
        "build = ['grep', '-v', 'bad', 'version']",
        |host| host.release("billing", "bad"),
        4,
    ),
    (
        "failed migration",
        "migrate = ['grep', '-v', 'bad', 'version']",
        |host| host.release("billing", "bad"),
        4,
    ),
    (
        "halted rollout",
        "rollout = { waves = [1] }",
        |host| host.release("billing", "bad"),
        4,
    ),
    (
        "dead, untouched",
        "",
        |host| host.0.file("billing.dead", ""),
        0,
    ),
    (
        "dead, then rotated",
        "",
        |host| {
            host.0.file("billing.dead", "");
            host.grid("rotate queue/billing").exits(0);
        },
        4,
    ),
];

/// A name, the action with its push, and the test of its result.
type Action = (&'static str, fn(&Host) -> Seen, fn(&Host) -> bool);

fn push_after(host: &Host, command: &str) -> Seen {
    host.grid(command).exits(0);
    host.push()
}

const ACTIONS: [Action; 6] = [
    (
        "deploy",
        |host| {
            host.release("shop", "2");
            host.push()
        },
        |host| host.running("shop") == "2 prod.shop.1",
    ),
    (
        "rotate",
        |host| push_after(host, "rotate queue/shop"),
        |host| host.running("shop") == "2 prod.shop.2" && !host.is_open("prod.shop.1"),
    ),
    (
        "rollback",
        |host| host.grid("rollback shop"),
        |host| host.running("shop") == "1 prod.shop.2",
    ),
    (
        "cut",
        |host| push_after(host, "rotate queue/shop --cut"),
        |host| host.running("shop") == "1 prod.shop.3" && !host.is_open("prod.shop.2"),
    ),
    (
        "new consumer elsewhere",
        |host| {
            host.append(&service("remote", "consumes = ['queue']").replace("'m'", "'n'"));
            host.release("remote", "1");
            host.push()
        },
        |host| host.running("remote") == "1 prod.remote.1",
    ),
    (
        "revoke",
        |host| push_after(host, "revoke queue/shop"),
        |host| !host.is_open("prod.shop.3") && !host.0.path("m/current/services/shop").exists(),
    ),
];

fn assert_actions_are_delivered(faults: &[Fault]) {
    for (fault, billing, begin, code) in faults {
        let mut host = Host::declared(billing);
        host.give_key(&["billing"]);
        host.push().exits(0);
        begin(&mut host);
        host.push().exits(*code);
        for (action, act, is_delivered) in ACTIONS {
            host.0.file("starts", "");
            let seen = act(&host);
            // A rollback tries no neighbour's version, but it starts a service that is down.
            let is_unaffected = action == "rollback" && !fault.starts_with("dead");
            let code = if is_unaffected { 0 } else { *code };
            let is_right =
                seen.code() == code && is_delivered(&host) && !host.starts().contains("idle");
            assert!(
                is_right,
                "{action} beside \"{fault}\" started {}:\n{}",
                host.starts(),
                seen.all()
            );
        }
        host.grid("backup --all ../backups").exits(0);
    }
}

#[test]
fn every_action_is_delivered_beside_the_main_faults() {
    assert_actions_are_delivered(&FAULTS[..3]);
}

#[test]
fn every_action_is_delivered_beside_their_variants() {
    slow!();
    assert_actions_are_delivered(&FAULTS[3..]);
}

#[test]
fn a_missing_source_is_an_invalid_declaration() {
    let host = Host::declared("");
    host.remove("billing.version");
    host.push().exits(3);
}

#[test]
fn versions_that_first_failed_together_stay_together_and_get_new_accounts() {
    let host = Host::deployed();
    host.release("billing", "bad");
    host.release("shop", "2");
    host.push()
        .exits(4)
        .prints("shop on m runs the version of push 1: its change did not arrive, because it changed together with billing");
    host.release("shop", "3");
    host.release("audit", "2");
    push_after(&host, "rotate --all --cut").exits(4);
    assert_eq!(
        ["audit", "billing", "shop"].map(|name| host.running(name)),
        ["2", "1 prod.billing.2", "1 prod.shop.2"]
    );
    host.grid("status").prints("failed at apply of billing");

    host.0.file("starts", "");
    host.grid("push n").exits(4);
    assert_eq!(host.starts(), "");

    host.release("billing", "1");
    host.push().exits(0);
    assert_eq!(host.starts(), "shop");
}

#[test]
fn a_dead_consumer_on_a_cut_account_is_a_fault_until_it_starts() {
    let host = Host::deployed();
    host.0.file("billing.dead", "");
    let fault = "billing on m is locked out";
    push_after(&host, "rotate --all --cut")
        .exits(4)
        .prints(fault)
        .prints("billing on m is down");
    assert_eq!(host.running("shop"), "1 prod.shop.2");
    host.grid("status").prints(fault);
    host.remove("billing.dead");
    host.push().exits(0);
    assert_eq!(host.starts(), "billing");
    assert!(!host.grid("status").all().contains(fault));
}

#[test]
fn a_rollback_restarts_no_neighbour_on_its_cut_account() {
    let host = Host::deployed();
    host.release("shop", "bad");
    push_after(&host, "rotate queue/billing --cut").exits(4);
    assert_eq!(host.starts(), "billing shop shop billing");
    assert_eq!(host.running("billing"), "1 prod.billing.2");
}

#[test]
fn a_dead_provider_blocks_only_its_accounts() {
    let host = Host::deployed();
    host.0.file("queue.dead", "");
    host.release("shop", "2");
    host.grid("rotate queue/shop").exits(0);
    push_after(&host, "revoke queue/billing")
        .exits(4)
        .prints("queue/billing (generation 1) may still be open");
    assert_eq!(host.running("shop"), "2 prod.shop.1");
    host.remove("queue.dead");
    host.push().exits(0);
    assert_eq!(host.0.read("accounts"), "prod.shop.2\n");
}

#[test]
fn a_secret_that_one_running_reader_rejects_reaches_no_other() {
    let mut host = Host::declared("");
    host.give_key(&["audit", "billing"]);
    host.push().exits(0);
    host.0.file("billing.key", "first-key");
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.release("shop", "2");
    host.push()
        .exits(4)
        .prints("audit on m runs the version of push 1: its change did not arrive, because it shares a secret with billing");
    assert_eq!(host.0.read("m/current/services/audit/key"), "first-key");
    assert_eq!(host.running("shop"), "2 prod.shop.1");
}

#[test]
fn consumers_keep_the_address_of_a_provider_whose_change_fails() {
    let host = Host::deployed();
    host.0.edit("port = 1", "port = 2");
    host.release("queue", "bad");
    host.push()
        .exits(4)
        .prints("shop on m runs the version of push 1: its change did not arrive, because it depends on the change of queue");
    assert_eq!(
        host.0.read("m/current/services/shop/bindings/queue/port"),
        "1"
    );
}

#[test]
fn a_release_that_an_earlier_grid_marked_broken_recovers_beside_a_dead_service() {
    let host = Host::deployed();
    host.remove("m/current/.applied");
    host.0.file("m/current/.broken", "");
    host.0.file("audit.dead", "");
    push_after(&host, "revoke queue/shop").exits(4);
    assert!(!host.is_open("prod.shop.1"));
    host.remove("audit.dead");
    host.push().exits(0);
    assert_eq!(host.starts(), "audit");
}

#[test]
fn a_repair_continues_past_a_dead_service() {
    let host = Host::deployed();
    host.0.file("audit.dead", "");
    host.0.file("m/current/services/audit/version", "edited");
    host.0.file("accounts", "");
    host.grid("push m").exits(4).prints("apply of audit");
    assert!(host.is_open("prod.shop.1"));
}

#[test]
fn a_leader_restarts_before_its_follower_for_a_secret() {
    let mut host = Host::declared("follows = 'shop'");
    host.give_key(&["billing", "shop"]);
    host.push().exits(0);
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.push().exits(0);
    assert_eq!(host.starts(), "shop billing");
}

#[test]
fn only_builds_and_tests_are_killed_first_when_memory_runs_out() {
    let steps = ["build", "test", "migrate", "check"];
    let keys = steps
        .map(|step| format!("{step} = ['sh', '-c', 'cat /proc/self/oom_score_adj >>DIR/ranks']\n"));
    let host = Host::declared(&keys.concat());
    host.push().exits(0);
    let own = std::fs::read_to_string("/proc/self/oom_score_adj").unwrap();
    assert_eq!(host.0.read("ranks"), format!("1000\n1000\n{own}{own}"));
}
