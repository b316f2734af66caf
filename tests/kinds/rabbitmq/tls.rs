//! `tls` and `ca` in the declaration. The bed `rabbitmq-tls` covers a real connection.

use std::fs;

use camino::Utf8Path;
use grid::testing::kinds::{Account, Owner};
use grid::testing::types::{Era, Generation, Salt, Secret, ServiceName};

const WITH_CA: &str = "kind = 'rabbitmq', tls = true, ca = 'ca.pem'";

/// A consumer's binding as `name=value` lines, or the errors in the declaration.
fn binding(provides: &str, ca: &str) -> Result<String, String> {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    let text = format!(
        "[mesh]\nname = 'prod'\n[nodes.atlas]\n[services.broker]\nnode = 'atlas'\nprovides = {{ {provides} }}\n"
    );
    fs::write(directory.join("mesh.toml"), text).unwrap();
    fs::write(directory.join("ca.pem"), ca).unwrap();
    let mesh = grid::testing::mesh::load(directory)
        .map_err(|error| error.to_string())?
        .mesh;
    let broker = ServiceName::new("broker").unwrap();
    let provides = mesh.services[&broker].provides.as_ref().unwrap();
    let provider = &provides.provider;
    assert_eq!(
        serde_json::to_string(provider).unwrap(),
        r#"{"kind":"rabbitmq"}"#
    );
    let account = Account {
        owner: Owner {
            mesh: &mesh.name,
            provider: &broker,
        },
        consumer: &ServiceName::new("shop").unwrap(),
        generation: Generation {
            number: 1,
            era: Era(1),
        },
        secret: &Secret::new("pw".to_owned()),
        salt: Salt([0; 16]),
        wants: &provider.default_wants(),
    };
    let connection = provides.connection(mesh.endpoint(&broker).unwrap());
    let binding = provider.kind().binding(&connection, &account).unwrap();
    let entries = binding.entries.iter().chain(&binding.env);
    Ok(entries
        .map(|entry| format!("{}={}\n", entry.name, entry.value.expose()))
        .collect())
}

fn certificate_and_key() -> (String, String) {
    let pair = rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap();
    (pair.cert.pem(), pair.signing_key.serialize_pem())
}

#[test]
fn tls_selects_the_scheme_and_the_default_port() {
    for (settings, scheme, port) in [
        ("tls = false", "amqp", 5672),
        ("tls = true", "amqps", 5671),
        ("tls = true, port = 443", "amqps", 443),
    ] {
        let text = binding(&format!("kind = 'rabbitmq', {settings}"), "").unwrap();
        let uri = format!("{scheme}://prod.shop.1:pw@atlas:{port}/shop");
        assert!(
            text.ends_with(&format!("uri={uri}\nAMQP_URL={uri}\n")),
            "{text}"
        );
        assert!(text.contains(&format!("\nport={port}\n")), "{text}");
        assert!(!text.contains("certificates"), "{text}");
    }
}

#[test]
fn ca_adds_every_certificate_without_comments() {
    let (first, second) = (certificate_and_key().0, certificate_and_key().0);
    let file = format!("# Büro\n{first}\n# Next\n{}", second.replace('\n', "\r\n"));
    let text = binding(WITH_CA, &file).unwrap();
    assert!(
        text.contains(&format!("\ncertificates={first}{second}AMQP_URL=")),
        "{text}"
    );
}

#[test]
fn an_invalid_ca_file_is_rejected_without_being_quoted() {
    let (certificate, key) = certificate_and_key();
    for (file, expected) in [
        (String::new(), "contains no PEM certificate"),
        (format!("{certificate}{key}"), "contains a private key"),
        (format!("{certificate}{}", &certificate[..99]), "truncated"),
        (
            key.replace("PRIVATE KEY", "CERTIFICATE"),
            "not an X.509 certificate",
        ),
        (certificate.repeat(4000), "larger than 1 MiB"),
    ] {
        let error = binding(WITH_CA, &file).unwrap_err();
        assert!(
            error.contains("mesh.toml:6:") && error.contains(expected),
            "{error}"
        );
        assert!(!error.contains(key.lines().nth(1).unwrap()), "{error}");
    }
}

#[test]
fn invalid_tls_settings_are_rejected() {
    for (provides, expected) in [
        (
            "kind = 'rabbitmq', ca = 'ca.pem'",
            "`ca` requires `tls = true`",
        ),
        (
            "kind = 'rabbitmq', tls = false, ca = 'ca.pem'",
            "`ca` requires `tls = true`",
        ),
        (
            "kind = 'rabbitmq', tls = true, ca = 'gone.pem'",
            "file \"gone.pem\" not found",
        ),
        ("kind = 'rabbitmq', tls = 'yes'", "`tls` must be"),
        (
            "kind = 'custom', tls = true",
            "this key belongs to provider kind \"rabbitmq\"",
        ),
    ] {
        let error = binding(provides, "").unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
