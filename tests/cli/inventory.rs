//! `grid init --inventory`. The expected values are those of `ansible-inventory` 2.19, which also wrote list.json.

use std::fs;

use serde_json::{Value, json};

use crate::support::{Bench, Seen};

const SAMPLES: [(&str, &str); 3] = [
    ("hosts.ini", include_str!("../fixtures/inventory/hosts.ini")),
    ("hosts.yml", include_str!("../fixtures/inventory/hosts.yml")),
    ("list.json", include_str!("../fixtures/inventory/list.json")),
];

fn convert(bench: &Bench, text: impl AsRef<[u8]>) -> Seen {
    fs::write(bench.path("hosts"), text).unwrap();
    bench.grid(&["init", "--inventory", "hosts"])
}

/// The settings and the effective variables of each machine.
fn machines(bench: &Bench) -> Value {
    let loaded = grid::testing::mesh::load(bench.mesh.as_path().try_into().unwrap()).unwrap();
    let machine = |node: &grid::testing::mesh::Node| {
        let sudo = if node.become_root.is_some() {
            " sudo"
        } else {
            ""
        };
        let login = format!(
            "{}@{}:{}{sudo}",
            node.user.as_deref().unwrap_or(""),
            node.host(),
            node.port.unwrap_or(22)
        );
        (
            node.name.to_string(),
            json!({"login": login, "tags": node.tags, "vars": loaded.mesh.variables.of(node)}),
        )
    };
    Value::Object(loaded.mesh.nodes.values().map(machine).collect())
}

#[test]
fn all_formats_give_each_machine_the_settings_and_variables_of_its_host() {
    let mut results = Vec::new();
    for (name, text) in SAMPLES {
        let bench = Bench::bare();
        let seen = convert(&bench, text)
            .exits(0)
            .prints("7 machines, 4 tags")
            .prints("group web_servers to @web-servers");
        seen.prints("skipped url: a template")
            .prints("skipped ansible_python_interpreter");
        let written = bench.read("mesh.d/inventory.toml");
        assert!(
            written.contains("become_password = \"prompt\"") && !written.contains("hunter2"),
            "{name}: {written}"
        );
        assert_eq!(bench.grid(&["check"]).exits(0).stderr(), "", "{name}");
        results.push(machines(&bench));
    }
    let [ini, yaml, listing] = &results[..] else {
        unreachable!()
    };
    assert_eq!((ini, yaml), (listing, listing));
    let vars = json!({
        "workers": 8, "mode": "0644", "debug": false, "enabled": "yes", "ports": [80, 443],
        "limits": {"soft": 1.5, "names": ["a"]}, "track": "early # bird",
    });
    assert_eq!(
        ini["web01"],
        json!({"login": "deploy@web01.example.com:22 sudo", "tags": ["canary", "eu", "web-servers"], "vars": vars})
    );
    let logins = ["bastion", "db-b", "2001-db8-1"].map(|name| &ini[name]["login"]);
    assert_eq!(
        logins,
        [
            "admin@bastion.example.com:2222",
            "deploy@10.0.0.5:22 sudo",
            "deploy@2001:db8::1:2200"
        ]
    );
    assert_eq!(
        ["bastion", "db-a", "web03"].map(|name| &ini[name]["vars"]["workers"]),
        [2, 4, 16]
    );
}

#[test]
fn files_from_windows_and_standard_input_give_the_same_result() {
    for (name, text) in SAMPLES {
        let (piped, windows) = (Bench::bare(), Bench::bare());
        piped.file(name, text);
        let mut command = piped.command(&["init", "--inventory", "-"]);
        let output = command
            .stdin(fs::File::open(piped.path(name)).unwrap())
            .output();
        piped.seen(output.unwrap(), &[name]).exits(0);
        let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        convert(
            &windows,
            text.encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect::<Vec<_>>(),
        )
        .exits(0);
        assert_eq!(machines(&piped), machines(&windows), "{name}");
    }
}

#[test]
fn variable_files_are_read_and_secrets_are_left_out() {
    let bench = Bench::bare();
    bench.file(
        "group_vars/all.yml",
        "a: all\nb: all\nc: all\nanswers: [y, on, 1e3, 010, 1:30, 1_0]\nraw: !unsafe '{{ x }}'\n",
    );
    bench.file("group_vars/web/main.yml", "b: web\nkey: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  00\nusers: [{ password: hunter2 }]\n");
    bench.file(
        "group_vars/web/vault.yml",
        "$ANSIBLE_VAULT;1.1;AES256\n00\n",
    );
    bench.file(
        "host_vars/one.example.com",
        "c: host\ndb_password: hunter2\nnothing:\n",
    );
    let text = "[web]\none.example.com c=line\nwin ansible_connection=winrm\nvia ansible_host='{{ ip }}'\n[web:vars]\na=inline\n[idle]\n";
    let printed = convert(&bench, text).exits(0).stderr();
    for skipped in [
        "key: encrypted",
        "group_vars/web/vault.yml",
        "db_password: looks",
        "users: looks",
        "nothing:",
        "host win",
        "host via",
        "group idle",
    ] {
        assert!(
            printed.contains(&format!("skipped {skipped}")),
            "{skipped}: {printed}"
        );
    }
    let vars = json!({"a": "all", "b": "web", "c": "host", "answers": ["y", true, "1e3", 8, 90, 10], "raw": "{{ x }}"});
    assert_eq!(
        machines(&bench),
        json!({"one": {"login": "@one.example.com:22", "tags": ["web"], "vars": vars}})
    );
}

#[test]
fn ranges_expand_and_similar_names_stay_distinct() {
    let bench = Bench::bare();
    convert(
        &bench,
        "a.eu.example\na.us.example\nDB_1\ndb-1\nn[8:12:2]-[x:y]\n10.0.0.[1:2]:2222\n",
    )
    .exits(0);
    let machines = machines(&bench);
    let names: Vec<_> = machines
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    assert_eq!(
        names.join(" "),
        "10-0-0-1 10-0-0-2 a-eu-example a-us-example db-1 db-1-2 n10-x n10-y n12-x n12-y n8-x n8-y"
    );
    assert_eq!(
        ["db-1-2", "10-0-0-2"].map(|name| &machines[name]["login"]),
        ["@DB_1:22", "@10.0.0.2:2222"]
    );
    convert(&bench, "other\n").exits(2).prints("already exists");
}

#[test]
fn an_invalid_inventory_is_explained_and_nothing_is_written() {
    let bomb: String = (0..40)
        .map(|n| format!("a{}: &a{} [*a{n}, *a{n}]\n", n + 1, n + 1))
        .collect();
    for (text, error) in [
        ("", "has no hosts"),
        (
            "[web]\na ansible_password=my hunter2\n",
            "line 2: expected NAME=VALUE",
        ),
        ("a x='hunter2\n", "not closed"),
        ("[web servers]\n", "line 1: expected [GROUP]"),
        ("a\n[wbe:vars]\nx=1\n", "line 2: group wbe has no"),
        ("h\n[a:children]\nb\n[b:children]\na\n", "form a cycle"),
        ("web[3:1]\n", "ascending order"),
        ("web[1:99999999999]\n", "too many hosts"),
        ("web:70000\n", "port must be"),
        ("all:\n  hosts: [a\n", "invalid YAML"),
        ("all:\n  vars: hunter2\n", "must be a map"),
        (&format!("a0: &a0 x\n{bomb}"), "too large"),
        ("plugin: amazon.aws.aws_ec2\n", "ansible-inventory -i"),
        ("#!/usr/bin/python3\n", "is a script"),
    ] {
        let bench = Bench::bare();
        let printed = convert(&bench, text).exits(2).prints(error).all();
        assert!(
            !printed.contains("hunter2") && !bench.path("mesh.toml").exists(),
            "{printed}"
        );
    }
}
