//! A load preserves the settings that an operator made on the broker.

use serde_json::{Value, json};

use super::bed::{Bed, said};

pub fn a_rotation_preserves_vhost_settings_and_user_limits(bed: &Bed<'_>) {
    let name = format!("tuned-{}", bed.way.name);
    let user = format!("{}.{name}.1", bed.mesh);
    let hand = |arguments: &[&str]| bed.broker.by_hand(arguments);
    let tags = format!("--tags={},audited", bed.owner().mark());
    hand(&[
        "add_vhost",
        &name,
        &tags,
        "--description=tuned",
        "--default-queue-type=quorum",
    ]);
    let exported = |collection: &str, name: &str, definitions: &str| {
        let definitions: Value = serde_json::from_str(definitions).unwrap();
        let mut items = definitions[collection].as_array().unwrap().iter();
        items.find(|item| item["name"] == name).unwrap().clone()
    };
    let before = exported("vhosts", &name, &bed.broker.definitions());
    assert_eq!(before["metadata"]["default_queue_type"], "quorum");
    assert!(bed.load(&[(&name, 1, "")]).status.success());
    hand(&["set_user_limits", &user, r#"{"max-connections":7}"#]);

    // The new vhosts sort before and after the existing one, and resemble JSON and shell patterns.
    let (first, last) = (
        format!("vhost = '*}}], {name}'"),
        format!("vhost = '{name} $x'"),
    );
    let output = bed.load(&[
        (&name, 1, ""),
        (&name, 2, ""),
        ("a", 1, &first),
        ("z", 1, &last),
    ]);
    assert_eq!(
        said(&output),
        "users: 3 written, 0 deleted; vhosts: 2 created; permissions: 3 set, 0 cleared\ngrid-verified\n"
    );
    let after = bed.broker.definitions();
    assert_eq!(exported("vhosts", &name, &after), before);
    assert_eq!(
        exported("users", &user, &after)["limits"],
        json!({ "max-connections": 7 })
    );
}
