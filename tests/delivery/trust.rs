//! `grid trust` for machines that have one address behind different proxies, or in different environments.

use crate::support::delivery::sshd::{Sshd, runs};
use crate::support::{Bench, Seen};

fn host(name: &str, sshd: &Sshd, more: &str) -> String {
    let (port, key) = (sshd.port, sshd.home().join(".ssh/id_ed25519"));
    format!(
        "Host {name}\n HostName 127.0.0.9\n User root\n IdentityFile {key:?}\n \
         ProxyCommand busybox nc 127.0.0.1 {port}\n {more}\n"
    )
}

fn bench(config: &str) -> Bench {
    let bench = Bench::new("");
    let root = bench.path("machine");
    let mesh =
        format!("mesh.name = 'shop'\n[nodes.box]\naddress = 'live.invalid'\nroot = {root:?}\n");
    bench.file("mesh.toml", &mesh);
    bench.file("env/staging.toml", "nodes.box.address = 'test.invalid'");
    bench.file("../home/.ssh/config", config);
    bench
}

/// `words` has the machine and any options.
fn trust(bench: &Bench, environment: &str, words: &str, sshd: &Sshd) -> Seen {
    let file = sshd.dir.path().join("host_key.pub");
    let listed = runs("ssh-keygen", &["-lf", file.to_str().unwrap()]);
    let fingerprint = listed.split(' ').nth(1).unwrap();
    let line = format!("trust {words} {fingerprint}");
    let arguments: Vec<_> = line.split(' ').collect();
    bench.grid_with(("GRID_ENV", environment), &arguments)
}

#[test]
fn the_key_of_a_machine_behind_another_proxy_is_not_replaced() {
    require!("root", "sshd", "busybox");
    let (live, test) = (Sshd::start(), Sshd::start());
    let config = |more| host("live.invalid", &live, "") + &host("test.invalid", &test, more);
    let bench = bench(&config(""));
    trust(&bench, "", "box", &live).exits(0);
    trust(&bench, "", "box", &live).exits(0);
    let trusted = bench.read("known_hosts");
    trust(&bench, "staging", "box", &test)
        .exits(4)
        .prints("box of the base declaration")
        .prints("`HostKeyAlias`");
    bench.edit(
        "[nodes.box]",
        "[nodes.twin]\naddress = 'test.invalid'\nroot = '/nonexistent'\n[nodes.box]",
    );
    trust(&bench, "", "twin --shared", &test)
        .exits(4)
        .prints("also serves box,");
    assert_eq!(bench.read("known_hosts"), trusted);

    bench.file("../home/.ssh/config", &config("HostKeyAlias staging-box"));
    trust(&bench, "", "twin", &test).exits(0);
    bench.grid(&["exec", "box", "--", "true"]).exits(0);
    assert!(bench.read("known_hosts").contains(&trusted));
}

#[test]
fn a_proxy_in_a_match_block_tells_machines_apart_too() {
    require!("root", "sshd", "busybox");
    let (live, test) = (Sshd::start(), Sshd::start());
    let config = host("live.invalid", &live, "") + &host("test.invalid", &test, "");
    let bench = bench(&config.replace("Host ", "Match originalhost "));
    trust(&bench, "", "box", &live).exits(0);
    trust(&bench, "", "box", &live).exits(0);
    let trusted = bench.read("known_hosts");
    bench.edit(
        "[nodes.box]",
        "[nodes.twin]\naddress = 'test.invalid'\nroot = '/nonexistent'\n[nodes.box]",
    );
    trust(&bench, "", "twin", &test)
        .exits(4)
        .prints("also serves box,");
    assert_eq!(bench.read("known_hosts"), trusted);
}

#[test]
fn a_reinstalled_machine_that_environments_share_gets_its_new_key() {
    require!("root", "sshd", "busybox");
    let sshd = Sshd::start();
    let bench = bench(&host("live.invalid test.invalid", &sshd, ""));
    trust(&bench, "", "box", &sshd).exits(0);
    let former = bench.read("known_hosts");
    sshd.set_up_anew();
    trust(&bench, "staging", "box", &sshd)
        .exits(4)
        .prints("`--shared`");
    trust(&bench, "staging", "box --shared", &sshd).exits(0);
    assert!(!bench.read("known_hosts").contains(&former));
    bench.grid(&["exec", "box", "--", "true"]).exits(0);
}

#[test]
fn the_key_of_another_environment_stays_when_the_network_leads_to_another_machine() {
    require!("root", "sshd", "busybox");
    let (live, test) = (Sshd::start(), Sshd::start());
    let bench = bench(&host("live.invalid test.invalid", &live, ""));
    trust(&bench, "", "box", &live).exits(0);
    let trusted = bench.read("known_hosts");
    let config = host("live.invalid test.invalid", &test, "");
    bench.file("../home/.ssh/config", &config);
    let is_refused = || {
        trust(&bench, "staging", "box", &test)
            .exits(4)
            .prints("box of the base declaration")
            .prints("`HostKeyAlias`");
        bench.grid(&["exec", "box", "--", "true"]).exits(4);
    };
    is_refused();
    bench.file("known_hosts", "");
    bench.file("../home/.ssh/known_hosts", &trusted);
    is_refused();
    bench.file(
        "../home/.ssh/config",
        &format!("{config} HostKeyAlias both"),
    );
    is_refused();

    let alias = "Host test.invalid\n HostKeyAlias staging-box\n";
    bench.file("../home/.ssh/config", &format!("{alias}{config}"));
    trust(&bench, "staging", "box", &test).exits(0);
    bench.grid(&["exec", "box", "--", "true"]).exits(4);
    test.set_up_anew();
    trust(&bench, "staging", "box", &test).exits(0);
}
