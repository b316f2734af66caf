//! Input that would exhaust the memory or the disk, or lead out of the data.

use std::io::{self, Read as _, Write};
use std::process::Stdio;

use super::{assert_data, with_data};
use crate::support::Bench;

const INDEX: &str = r#"{"format": 1, "mesh": "shop", "service": "app", "kind": "files", "time": "2026-01-01T00:00:00Z",
    "entries": [{"name": "media/", "node": "m", "consumers": [], "has_writers": false, "description": "files"}]}"#;

fn header(name: &str, kind: tar::EntryType, size: usize) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.set_path(name).unwrap();
    header.set_entry_type(kind);
    header.set_size(size as u64);
    header.set_cksum();
    header.as_bytes().to_vec()
}

pub(super) fn member(name: &str, content: &[u8]) -> Vec<u8> {
    let mut bytes = header(name, tar::EntryType::Regular, content.len());
    bytes.extend(content);
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

pub(super) fn identity(bench: &Bench) -> age::x25519::Identity {
    let text = bench.read("../config/grid/identity.txt");
    text.lines().find_map(|line| line.parse().ok()).unwrap()
}

fn encrypt<W: Write>(bench: &Bench, output: W) -> age::stream::StreamWriter<W> {
    let recipient: &dyn age::Recipient = &identity(bench).to_public();
    age::Encryptor::with_recipients([recipient].into_iter())
        .unwrap()
        .wrap_output(output)
        .unwrap()
}

#[test]
fn endless_input_and_huge_names_are_refused_at_their_start() {
    let bench = with_data("");
    let index = member("backup.json", INDEX.as_bytes());
    let huge_name = header("name", tar::EntryType::GNULongName, 1 << 30);
    let whole = [
        index.clone(),
        member("0/00000000", &[0; 1024]),
        member("end", b""),
    ]
    .concat();
    for (is_encrypted, start, cause) in [
        (false, Vec::new(), "no backup"),
        (false, b"age-encryption.org/v1\n-> ".to_vec(), "no backup"),
        (true, huge_name.clone(), "does not start with backup.json"),
        (
            true,
            [index, member("0/00000000", &huge_name)].concat(),
            "name or attributes exceed",
        ),
        (true, whole, "data follows its end"),
    ] {
        let arguments = ["restore", "app", "-", "--yes"];
        let mut child = bench
            .command(&arguments)
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut input: Box<dyn Write> = Box::new(child.stdin.take().unwrap());
        if is_encrypted {
            input = Box::new(encrypt(&bench, input));
        }
        let sent = io::copy(&mut start.chain(io::repeat(0).take(8 << 20)), &mut input);
        drop(input);
        bench
            .seen(child.wait_with_output().unwrap(), &arguments)
            .exits(1)
            .prints(cause);
        assert_eq!(sent.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
    assert_data(&bench, "m", "first");
}

#[test]
fn only_a_plain_path_counts_as_part_of_a_persistent_directory() {
    let bench = with_data("");
    for name in [
        "media/../x/",
        "media//",
        "media/./",
        r"media/a\nb",
        r"media/a\tb",
        "media2/",
        "var/my db/x",
    ] {
        let index = INDEX.replace("media/", name);
        let members = [
            member("backup.json", index.as_bytes()),
            member("0/00000000", &[0; 1024]),
            member("end", b""),
        ];
        let mut archive = encrypt(
            &bench,
            std::fs::File::create(bench.path("app.age")).unwrap(),
        );
        archive.write_all(&members.concat()).unwrap();
        archive.finish().unwrap();
        bench
            .grid(&["restore", "app", "app.age", "--yes"])
            .exits(1)
            .prints("does not persist that path");
    }
}

#[test]
fn only_databases_are_restored_beside_the_live_data() {
    let bench = with_data("");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench
        .grid(&["restore", "app", "app.age", "--beside", "--yes"])
        .exits(2)
        .prints("--beside needs a PostgreSQL or MySQL provider, which app is not");
    // An unverified upload asks for --force.
    bench
        .grid(&["restore", "app", "app.age", "--beside", "--force"])
        .exits(2)
        .prints("--beside needs a PostgreSQL or MySQL provider");
    bench
        .grid(&["restore", "--all", "backups", "--beside"])
        .exits(2)
        .prints("cannot be used with");
    assert_data(&bench, "m", "first");
}
