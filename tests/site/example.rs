//! `examples/sites` is valid, and pushing it to test machines delivers the files that its README describes.

use std::path::Path;

use crate::support::Bench;

fn read_example(file: &str) -> String {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/sites");
    std::fs::read_to_string(directory.join(file)).unwrap()
}

/// The example, with a new home directory that has no identity.
fn bench() -> Bench {
    let bench = Bench::bare();
    bench.file("mesh.toml", &read_example("mesh.toml"));
    bench
}

/// Runs the README's commands, and returns their output. The bed `example-readmes` has the daemons for `signals get`.
fn follow_readme(bench: &Bench) -> String {
    let mut output = String::new();
    for line in read_example("README.md").lines() {
        let words = line.split_whitespace().take_while(|word| *word != "#");
        if line.starts_with("grid ") && !line.starts_with("grid signals get") {
            let arguments: Vec<&str> = words.skip(1).collect();
            output.push_str(&bench.grid(&arguments).exits(0).all());
        }
    }
    output
}

/// The example on this machine: no sshd, no systemd and no RabbitMQ; what a site is given is the same.
fn on_this_machine(bench: &Bench) {
    for node in ["atlas", "borealis"] {
        let root = bench.path(node);
        bench.edit(
            &format!("[nodes.{node}]\n"),
            &format!("[nodes.{node}]\ncourier = \"local\"\nroot = {root:?}\n"),
        );
    }
    bench.edit(
        "apply = [\"systemctl\", \"enable\", \"--now\", \"grid-site\"]\n",
        "apply = [\"true\"]\ncheck = [\"true\"]\n",
    );
    bench.file("list.j2", "{{ accounts | tojson }}\n");
    bench.edit(
        "provides = { kind = \"rabbitmq\", port = 5672 }",
        "provides = { kind = \"custom\", port = 5672, template = \"list.j2\", load = [\"true\"], check = [\"true\"] }",
    );
}

#[test]
fn sites_example_passes_check() {
    let bench = bench();
    let said = bench.grid(&["check"]).exits(0).all();
    assert!(!said.contains("warning"), "{said}");
    bench.grid(&["push", "--all", "--dry-run"]).exits(0);
}

#[test]
fn pushing_example_delivers_peers_and_broker_scrape() {
    let bench = bench();
    on_this_machine(&bench);
    let pushed = follow_readme(&bench);
    assert!(pushed.contains("next: review mesh.toml"), "{pushed}");
    assert!(pushed.contains("rendered, not observed"), "{pushed}");
    let site = |node: &str, file: &str| bench.read(&format!("{node}/current/services/site/{file}"));
    assert!(site("atlas", "site.toml").contains("mode = \"poll\""));
    assert!(site("atlas", "site.toml").contains("http://127.0.0.1:15692/metrics"));
    assert!(!site("borealis", "site.toml").contains("15692"));
    for (node, peers) in [
        ("atlas", ["borealis", "eridanus"]),
        ("borealis", ["atlas", "eridanus"]),
    ] {
        let text = site(node, "peers.toml");
        for peer in peers {
            assert!(text.contains(&format!("name = {peer:?}")), "{text}");
        }
    }
    let resources = bench.read("gitops/eridanus/resources.yaml");
    assert_eq!(
        resources.matches("kind: GridSite\n").count(),
        3,
        "{resources}"
    );
    assert!(resources.contains("mode: poll"), "{resources}");
    assert!(
        bench
            .read("gitops/eridanus/secrets.yaml")
            .contains("kind: Secret")
    );
    // As the README says: nothing is left to do, and no site would be restarted.
    bench.grid(&["signals", "diff", "--exit-code"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn mistakes_in_the_models_example_are_named() {
    let example = include_str!("../../examples/models/mesh.toml")
        .replace("env = \"LLAMA_API_KEY\"", "generate = 24");
    let bench = Bench::new(&example);
    for file in ["grid", "model.gguf", "llama/bin/llama-server"] {
        bench.file(file, "content");
    }
    bench.grid(&["plan", "--all"]).exits(0);
    let image =
        |keys| format!("[services.other]\nimage = {{ name = 'server', {keys} }}\n[secrets]");
    for (old, new, error) in [
        (
            "binary = \"grid\"",
            "",
            "add `binary = \"grid\"`, and run `install -D",
        ),
        ("\"grid\"", "\"bin/grid\"", "/bin/grid"),
        (
            "managed = true",
            "managed = true\napply = ['true']",
            "your own supervisor",
        ),
        (
            "managed = true",
            "managed = true\nport = 9093",
            "the port of `agent`",
        ),
        ("\nweb = ", "\n# ", "may be a path only with `web`"),
        ("\"/metrics\"", "\"/my metrics\"", "write a path like"),
        ("[secrets]", &image("devices = ['all']"), "invalid device"),
        (
            "[secrets]",
            &image("devices = ['/dev/nvidia*']"),
            "invalid device",
        ),
        ("[secrets]", &image("shm_size = '8'"), "invalid size"),
    ] {
        bench.file("mesh.toml", &example.replace(old, new));
        bench.grid(&["check"]).exits(3).prints(error);
    }
}

#[test]
fn forget_warns_only_of_a_daemon_whose_host_has_left() {
    let bench = Bench::new("mesh.name = 'prod'\n");
    let declare = |nodes: &[(&str, u8)]| {
        let mut text = "mesh.name = 'prod'\nsignals.check = ['true']\n".to_owned();
        for (name, host) in nodes {
            let root = bench.path(&format!("root-{host}"));
            text += &format!(
                "nodes.{name} = {{ courier = 'local', address = '127.0.0.{host}', root = {root:?} }}\n"
            );
        }
        bench.file("mesh.toml", &text);
    };
    declare(&[("atlas", 2), ("borealis", 3)]);
    bench.grid(&["push", "--all"]).exits(0);
    declare(&[("renamed", 2)]);
    let output = bench.grid(&["forget", "atlas", "--yes"]).exits(0).all();
    assert!(!output.contains("site daemon"), "{output}");
    bench
        .grid(&["forget", "borealis", "--yes"])
        .exits(0)
        .prints("warning: the site daemon of borealis remains on 127.0.0.3")
        .prints("disable the daemon in its supervisor")
        .prints("root-3'/releases/*/services/site");
}
