//! A push logs in to the machines of the next round while a round runs, and to no others.

use std::fs;

use crate::support::Bench;
use crate::support::delivery::sshd::Sshd;

/// `app` is on `web`, its provider on the local machine `data`, and nothing on `idle`. A load runs the file `load`.
struct Mesh {
    bench: Bench,
    web: Sshd,
    idle: Sshd,
}

impl Mesh {
    fn pushed() -> Self {
        let (web, idle) = (Sshd::start(), Sshd::start());
        let mut text = "mesh.name = 'try'\n\
            [nodes.data]\ncourier = 'local'\naddress = '127.0.0.1'\nroot = 'machines/data'\n\
            [services.app]\nnode = 'web'\nconsumes = []\n\
            [services.db]\nnode = 'data'\n\
            provides = { kind = 'custom', port = PORT, template = 'list.j2', load = ['sh', 'LOAD'], check = ['true'] }\n"
            .replace("PORT", &web.port.to_string());
        let mut keys = String::new();
        for (name, sshd) in [("web", &web), ("idle", &idle)] {
            text += &format!(
                "[nodes.{name}]\naddress = '127.0.0.2'\nuser = 'root'\nport = {}\n\
                 identity = '{1}/home/.ssh/id_ed25519'\nroot = '{1}/root'\n",
                sshd.port,
                sshd.dir.path().display(),
            );
            keys += &fs::read_to_string(sshd.known_hosts()).unwrap();
        }
        let bench = Bench::new(&text);
        bench.edit("LOAD", bench.path("load").to_str().unwrap());
        bench.file("known_hosts", &keys);
        bench.file(
            "list.j2",
            "{% for a in accounts %}{{ a.username }}\n{% endfor %}",
        );
        bench.file("load", "");
        bench.grid(&["push", "--all"]).exits(0);
        bench.edit("consumes = []", "consumes = ['db']");
        Self { bench, web, idle }
    }

    /// The provider's load ends only after a login to `web`, which must then serve the whole push.
    #[track_caller]
    fn pushes_with_one_early_login(&self, target: &str) {
        let (web, idle) = (self.web.logins(), self.idle.logins());
        let script = format!(
            "until [ $(grep -c 'Accepted publickey' {}/log) -gt {web} ]; do sleep 0.1; done",
            self.web.dir.path().display()
        );
        self.bench.file("load", &script);
        self.bench.grid(&["push", target]).exits(0);
        assert_eq!((self.web.logins(), self.idle.logins()), (web + 1, idle));
    }
}

#[test]
fn the_next_round_uses_a_session_that_opened_during_the_load() {
    require!("root", "sshd");
    let mesh = Mesh::pushed();
    mesh.pushes_with_one_early_login("web");
    mesh.bench.grid(&["rotate", "db/app"]).exits(0);
    mesh.pushes_with_one_early_login("--behind");

    // This machine is only flushed, and waits for no account.
    mesh.bench
        .edit("consumes =", "apply = ['true']\nconsumes =");
    mesh.bench
        .grid(&["issue", "db/report", "--outside"])
        .exits(0);
    mesh.pushes_with_one_early_login("data");
}

#[test]
fn a_machine_that_gets_no_send_is_not_contacted() {
    require!("root", "sshd");
    let Mesh { bench, web, idle } = Mesh::pushed();
    let before = (web.logins(), idle.logins());
    bench.file("load", "sleep 1");
    bench.grid(&["plan"]).exits(0);

    // The consumer also waits for a provider on hold.
    bench.edit(
        "consumes = ['db']",
        "consumes = ['db', 'other']\n[services.other]\nnode = 'idle'\n\
         provides = { kind = 'custom', port = 1, template = 'list.j2', load = ['true'], check = ['true'] }",
    );
    bench.grid(&["hold", "idle", "maintenance"]).exits(0);
    bench.grid(&["push", "--behind"]).prints("loaded db");
    assert_eq!((web.logins(), idle.logins()), before);
}
