//! Every way of naming the node in the declared `rabbitmqctl` leaves standard input connected.

use grid::testing::kinds::Provider;

use super::bed::{Bed, said};
use crate::kinds::load_and_check;
use crate::support::requirements::exhaustive;

pub fn the_declared_command_can_name_the_node(bed: &Bed<'_>) {
    let node = bed.broker.node.as_str();
    let environment = bed.broker.folder.join("env");
    // Like `docker exec -i`, this prefix passes on arguments and standard input, but no variables.
    let enter = ". \"$0\"; unset RABBITMQ_NODENAME RABBITMQ_USE_LONGNAME; exec timeout 120 \"$@\"";
    let prefix = [
        "env",
        "-i",
        "sh",
        "-c",
        enter,
        environment.to_str().unwrap(),
    ];
    let variable = format!("RABBITMQ_NODENAME={node}");
    let joined = format!("--node={node}");
    let forms: &[&[&str]] = if node.contains('.') {
        &[
            &["rabbitmqctl", "-l", "-n", node],
            &["rabbitmqctl", "--node", node, "--longnames"],
            &[
                "env",
                &variable,
                "RABBITMQ_USE_LONGNAME=true",
                "rabbitmqctl",
            ],
        ]
    } else {
        &[
            &["rabbitmqctl", "-n", node],
            &["env", &variable, "rabbitmqctl"],
            &["rabbitmqctl", "--node", node],
            &["rabbitmqctl", "-q", &joined],
            &["sh", "-c", "exec rabbitmqctl -n \"$0\" \"$@\"", node],
        ]
    };
    let count = if exhaustive() { forms.len() } else { 2 };
    let mut entries = Vec::new();
    for (generation, form) in (1..).zip(&forms[..count]) {
        let command = [&prefix, *form].concat();
        let settings = serde_json::json!({ "rabbitmqctl": command });
        let provider = Provider::read("rabbitmq", settings).unwrap().unwrap();
        entries.push(("named", generation, "existing = true\nvhost = '/'"));
        let [load, _] = load_and_check(&provider, bed.owner());
        let output = bed.run(&load, &bed.list(&entries));
        assert_eq!(
            said(&output),
            "users: 1 written, 0 deleted; vhosts: 0 created; permissions: 1 set, 0 cleared\ngrid-verified\n",
            "{form:?}"
        );
    }
    assert_eq!(bed.login(entries[count - 1]), "open\n");
}
