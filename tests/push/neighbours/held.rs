//! The services that a failure holds, and their versions in `status`.

use super::{Host, push_after};

#[test]
fn a_failed_setup_holds_followers_and_freezes_no_other_service() {
    let key = "setup = ['false']";
    let mut host = Host::declared("follows = 'audit'\nmigrate = ['cp', 'version', 'DIR/schema']");
    host.give_key(&["billing"]);
    host.push().exits(0);
    host.0
        .edit("[services.audit]", &format!("[services.audit]\n{key}"));
    host.release("billing", "2");
    host.release("shop", "2");
    host.0.variables.insert("KEY".into(), "second-key".into());
    push_after(&host, "rotate --all")
        .exits(4)
        .prints("setup of audit");
    assert_eq!(host.running("billing"), "1 prod.billing.2");
    assert_eq!(host.0.read("schema"), "1\n");
    assert_eq!(host.0.read("m/current/services/billing/key"), "second-key");
    assert_eq!(host.running("shop"), "2 prod.shop.2");
    host.0.edit(key, "");
    host.push().exits(0);
    assert_eq!(host.0.read("schema"), "2\n");
}

#[test]
fn status_names_the_held_version_and_a_rollback_accepts_its_number() {
    let host = Host::deployed();
    host.release("billing", "bad");
    host.release("audit", "2");
    host.push().exits(4);
    host.release("shop", "3");
    host.push().exits(4);
    assert_eq!(host.versions(["audit", "billing", "shop"]), [1, 1, 3]);
    host.grid("rollback billing --to 1").exits(0);
    assert_eq!(host.versions(["audit", "billing", "shop"]), [4, 1, 3]);
}

#[test]
fn a_secret_with_a_computed_name_counts_as_shared() {
    for template in [
        "{{ secrets[vars.name] }}",
        "{% set all = secrets %}{{ all.get('k' ~ 'ey') }}",
    ] {
        let mut host = Host::declared("");
        host.append("[vars]\nname = 'key'\n");
        host.0.file("key.j2", template);
        host.give_key(&["audit", "billing"]);
        host.push().exits(0);
        host.0.file("billing.key", "first-key");
        host.0.variables.insert("KEY".into(), "second-key".into());
        host.release("shop", "2");
        host.push().exits(4);
        assert_eq!(host.0.read("m/current/services/audit/key"), "first-key");
        assert_eq!(host.running("shop"), "2 prod.shop.1");
    }
}

#[test]
fn a_failed_return_to_a_later_version_holds_the_earlier_one() {
    let host = Host::declared("test = ['test', '!', '-e', 'DIR/outage']");
    host.push().exits(0);
    host.release("billing", "2");
    host.push().exits(0);
    host.grid("rollback billing").exits(0);
    host.0.file("outage", "");
    host.grid("rotate queue/shop").exits(0);
    host.grid("rollback billing --to 2").exits(4);
    assert_eq!(host.running("shop"), "1 prod.shop.2");
    assert_eq!(host.versions(["billing"]), [1]);
}

/// Whether `audit` gets its new secret, while `billing` rejects its own. `template` is a further file of `audit`.
fn replaces_its_secret_beside_a_rejected_one(template: &str) -> bool {
    let mut host = Host::declared("");
    host.give_key(&["billing"]);
    host.0.edit(
        "secrets.key.env",
        "secrets.own.env = 'OWN'\nsecrets.key.env",
    );
    host.append("[vars]\nsecrets = 'none'\n");
    host.0.file("own.j2", "{{ secrets.own }}");
    host.0.file("other.j2", template);
    for name in ["own", "other"] {
        host.append(&format!(
            "[[services.audit.files]]\npath = '{name}'\ntemplate = '{name}.j2'\n"
        ));
    }
    host.0.variables.insert("OWN".into(), "leaked-value".into());
    host.push().exits(0);
    host.0.file("billing.key", "first-key");
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.0.variables.insert("OWN".into(), "new-value".into());
    host.push().exits(4);
    host.0.read("m/current/services/audit/own") == "new-value"
}

#[test]
fn the_word_secrets_outside_an_expression_reads_no_secret() {
    for template in [
        "{{ vars.directory | default(\"/run/secrets\") }}",
        "{{ 'secrets.key' }} {# secrets.key #} secrets.key {% raw %}{{ secrets.key }}{% endraw %}\n\
         {{ vars.secrets }} {{ dict(secrets=1).secrets }}",
        "#jinja2: variable_start_string: '[%', variable_end_string: '%]'\nsecrets: [% secrets.own %] {{ secrets.key }}",
    ] {
        assert!(
            replaces_its_secret_beside_a_rejected_one(template),
            "{template}"
        );
    }
}

#[test]
fn every_spelling_of_a_key_shares_its_secret() {
    for template in [
        "{{ '}}' ~ secrets [ 'k\\x65y' ] }}",
        "{{ secrets.get('key', '') }}",
        "#jinja2: variable_start_string: '[%', variable_end_string: '%]'\n[% secrets . key %]",
    ] {
        assert!(
            !replaces_its_secret_beside_a_rejected_one(template),
            "{template}"
        );
    }
}
