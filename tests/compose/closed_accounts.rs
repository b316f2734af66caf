//! A service with a closed account keeps running until it gets a new one or is removed. It neither blocks other
//! services on its machine nor fails the push.

use crate::support::Bench;

/// `svc.sh STEP SERVICE`: accounts are lines of a file for each provider, and a check logs in with all that the service was given.
const SCRIPT: &str = r#"
there=$(cd -P "$GRID_RELEASE/../../../../../.." && pwd)
[ ! -e "$there/fails.$2.$1" ] || { echo "it is to fail"; exit 1; }
case $1 in
# Atomic, because a check on another machine may read the list meanwhile.
load) cat >"$there/$2.$$" && mv "$there/$2.$$" "$there/$2.accounts" ;;
verify) cmp -s - "$there/$2.accounts" ;;
check)
	for given in "$GRID_RELEASE"/bindings/*/; do
		[ -d "$given" ] || continue
		provider=$(basename "$given") user=$(cat "$given/username")
		grep -q "^$user " "$there/$provider.accounts" || { echo "$provider does not know $user"; exit 1; }
	done ;;
esac
"#;

/// Services, each as `name@machine` with the providers that it consumes; `*` stands behind the name of one that provides.
fn mesh(services: &[(&str, &[&str])]) -> Bench {
    let mut text = "[mesh]\nname = \"try\"\n[defaults]\ncourier = \"local\"\n".to_owned();
    for machine in ["atlas", "borealis", "cygnus"] {
        text += &format!("[nodes.{machine}]\nroot = \"machines/{machine}/grid\"\n");
    }
    for (service, consumes) in services {
        let (name, machine) = service.split_once('@').unwrap();
        let (name, provides) = match name.strip_suffix('*') {
            Some(name) => (name, true),
            None => (name, false),
        };
        text += &format!(
            "[services.{name}]\nnode = \"{machine}\"\nconsumes = {consumes:?}\ncheck = [\"sh\", \"{{release}}/svc.sh\", \"check\", \"{name}\"]\n\
             limits = {{ check = \"1s\" }}\n[[services.{name}.files]]\npath = \"svc.sh\"\nsource = \"svc.sh\"\n"
        );
        if provides {
            let run =
                |step: &str| format!("[\"sh\", \"{{release}}/svc.sh\", \"{step}\", \"{name}\"]");
            text += &format!(
                "[services.{name}.provides]\nkind = \"custom\"\nport = 7000\ntemplate = \"list.j2\"\nload = {}\ncheck = {}\n",
                run("load"),
                run("verify")
            );
        }
    }
    let bench = Bench::new(&text);
    bench.file("svc.sh", SCRIPT);
    bench.file(
        "list.j2",
        "{% for one in accounts %}{{ one.username }} {{ one.sha256 }}\n{% endfor %}",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

/// A provider that is also a consumer is updated before it has its own new account.
#[test]
fn one_push_completes_cut_of_all_accounts_in_provider_chain() {
    let bench = mesh(&[
        ("identities*@atlas", &[]),
        ("broker*@borealis", &["identities"]),
        ("billing@atlas", &["broker"]),
    ]);
    bench.grid(&["rotate", "--all", "--cut"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    let told = "skipped the check of broker: one of its accounts is closed";
    assert!(pushed.contains(told), "{pushed}");
    let next = bench.grid(&["push", "--all"]).exits(0).all();
    assert!(next.contains("0 machines sent"), "{next}");
}

#[test]
fn one_push_recovers_failed_rollback_after_account_was_closed() {
    let bench = mesh(&[
        ("broker*@atlas", &[]),
        ("billing@borealis", &["broker"]),
        ("notice@borealis", &[]),
    ]);
    let declared = bench.read("mesh.toml");
    let more = ["billing", "notice"].map(|service| {
        format!("[[services.{service}.files]]\npath = \"new\"\ncontent = \"new\"\n")
    });
    bench.file("mesh.toml", &(declared + &more.concat()));
    bench.file("machines/fails.notice.check", "");
    bench.grid(&["push", "--behind"]).exits(4);
    std::fs::remove_file(bench.path("machines/fails.notice.check")).unwrap();
    bench.grid(&["revoke", "broker/billing"]).exits(0);
    bench.grid(&["issue", "broker/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn locked_out_service_does_not_block_others_on_its_machine() {
    let bench = mesh(&[
        ("identities*@borealis", &[]),
        ("broker*@borealis", &["identities"]),
        ("billing@cygnus", &["broker"]),
        ("notice@borealis", &[]),
    ]);
    bench.grid(&["hold", "cygnus", "in the rack"]).exits(0);
    bench
        .grid(&["rotate", "identities/broker", "--cut"])
        .exits(0);
    // On borealis it stays for now, with the closed account, since billing uses it there.
    bench.grid(&["assign", "broker", "atlas"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    let told = "borealis  keeps broker, which billing uses";
    assert!(pushed.contains(told), "{pushed}");
    let declared = bench.read("mesh.toml");
    bench.file(
        "mesh.toml",
        &(declared + "[[services.notice.files]]\npath = \"new\"\ncontent = \"new\"\n"),
    );
    bench.grid(&["push", "borealis"]).exits(0);
    assert_eq!(
        bench.read("machines/borealis/grid/current/services/notice/new"),
        "new"
    );
    let contact = bench.grid(&["push", "borealis"]).exits(0).all();
    assert!(contact.contains("verified, nothing to repair"), "{contact}");
    // Whoever takes the machine for retired is told what may run there.
    for service in ["identities", "notice"] {
        bench.grid(&["assign", service, "atlas"]).exits(0);
    }
    bench.edit("[nodes.borealis]\nroot = \"machines/borealis/grid\"\n", "");
    let forgot = bench.grid(&["forget", "borealis", "--yes"]).exits(0).all();
    assert!(
        forgot.contains("which may still be running there"),
        "{forgot}"
    );
}
