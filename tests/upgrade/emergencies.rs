//! Each emergency works as the first command after an upgrade from 0.2.0, whose store has no deployed mesh.
//! `fixtures/upgrade/generate-emergencies.sh` describes the fixture.

use std::fs::{self, File};

use super::Fixture;
use crate::support::Seen;
use crate::support::team::{
    Delivered, assert_no_failure, assert_same_files, delivered, failure_of,
};

/// The directories of the meshes, each named after the state of its `app`.
const STATES: [&str; 5] = ["waiting", "renamed", "lost", "revoked", "rolled-back"];

struct Mesh<'a> {
    fixture: &'a Fixture,
    state: &'a str,
}

fn in_each_state(states: &[&str], case: impl Fn(&Mesh<'_>)) {
    let fixture = &Fixture::unpack_at("538538d8-emergencies", "/tmp/grid-upgrade-emergencies");
    let attempt = |state: &&str| failure_of(state, || case(&Mesh { fixture, state }));
    assert_no_failure(&states.iter().filter_map(attempt).collect::<Vec<_>>());
}

/// `emergency` updates the files that it is meant to change. The checkout has undeployed code of both services.
fn play(emergency: impl Fn(&Mesh<'_>, &mut Delivered)) {
    play_in(&STATES, emergency);
}

fn play_in(states: &[&str], emergency: impl Fn(&Mesh<'_>, &mut Delivered)) {
    in_each_state(states, |mesh| {
        mesh.write("side", "v3");
        let mut expected = mesh.delivered();
        emergency(mesh, &mut expected);
        assert_same_files(&mesh.delivered(), &expected);
        mesh.assert_a_push_keeps_app("push --behind");
    });
}

impl Mesh<'_> {
    fn path(&self, path: &str) -> String {
        format!("{}/{path}", self.state)
    }

    fn read(&self, path: &str) -> String {
        self.fixture.bench.read(&self.path(path))
    }

    fn write(&self, path: &str, content: &str) {
        self.fixture.bench.file(&self.path(path), content);
    }

    fn run(&self, line: &str) -> Seen {
        let line = format!("--mesh {} {line}", self.state);
        self.fixture.run(&line.split(' ').collect::<Vec<_>>())
    }

    #[track_caller]
    fn grid(&self, line: &str) {
        self.run(line).exits(0);
    }

    fn delivered(&self) -> Delivered {
        delivered(&self.fixture.bench.path(&self.path("machines")))
    }

    /// The service that has the emergency, and its machine. That is `app` wherever it runs.
    fn patient(&self) -> (&'static str, &'static str) {
        match self.state {
            "lost" | "revoked" => ("side", "b"),
            _ => ("app", "a"),
        }
    }

    fn file_of(&self, (service, machine): (&str, &str), file: &str) -> String {
        self.read(&format!(
            "machines/{machine}/current/services/{service}/{file}"
        ))
    }

    fn password(&self) -> String {
        self.file_of(self.patient(), "bindings/db/password")
    }

    fn is_granted(&self, password: &str) -> bool {
        assert!(!password.is_empty(), "the service has no password");
        self.file_of(("db", "c"), "grants.txt").contains(password)
    }

    /// Runs a plain push, which must leave the machine of `app` as it is.
    fn assert_a_push_keeps_app(&self, line: &str) {
        let of_app = || {
            let mut files = self.delivered();
            files.retain(|path, _| path.starts_with("a/"));
            files
        };
        let before = of_app();
        let push = self.run(line);
        let codes: &[i32] = match self.state {
            "revoked" => &[0],
            "rolled-back" => &[0, 4],
            _ => &[4],
        };
        assert!(codes.contains(&push.code()), "{}", push.all());
        assert_same_files(&of_app(), &before);
    }

    #[track_caller]
    fn assert_app_is_back(&self) {
        let files = ["code", "uploads/photo"].map(|file| self.file_of(("app", "a"), file));
        assert_eq!(files, ["v2", "uploaded"]);
        assert!(self.is_granted(&self.file_of(("app", "a"), "bindings/db/password")));
    }
}

#[test]
fn the_upgrade_restarts_nothing() {
    require!("faketime");
    in_each_state(&STATES, |mesh| {
        let (files, password) = (mesh.delivered(), mesh.password());
        mesh.assert_a_push_keeps_app("push --all");
        mesh.grid("push --keep-versions");
        assert_eq!(mesh.read("applied"), "");
        assert_eq!(mesh.password(), password);
        assert_same_files(&mesh.delivered(), &files);
    });
}

#[test]
fn a_restart_applies_only_its_service() {
    require!("faketime");
    play(|mesh, _| {
        let (service, _) = mesh.patient();
        mesh.grid(&format!("restart {service}"));
        assert_eq!(mesh.read("applied").trim(), service);
    });
}

#[test]
fn a_rollback_delivers_the_first_version() {
    require!("faketime");
    // In `renamed`, 0.2.0 has dropped the versions of `app`.
    play_in(
        &["waiting", "lost", "revoked", "rolled-back"],
        |mesh, expected| {
            let (service, machine) = mesh.patient();
            mesh.grid(&format!("rollback {service}"));
            expected.insert(format!("{machine}/{service}/code"), "v1".to_owned());
            assert_eq!(mesh.read("applied").trim(), service);
            // A plain push would now wait for this rollback.
            if mesh.state == "revoked" {
                mesh.write("side", "v1");
            }
        },
    );
}

#[test]
fn a_cut_replaces_the_account() {
    require!("faketime");
    play(|mesh, _| {
        let ((service, _), leaked) = (mesh.patient(), mesh.password());
        mesh.grid(&format!("rotate db/{service} --cut"));
        mesh.grid("push --keep-versions");
        assert!(!mesh.is_granted(&leaked), "the leaked account is open");
        assert!(mesh.is_granted(&mesh.password()), "{service} is locked out");
        assert_eq!(mesh.read("applied").trim(), service);
    });
}

#[test]
fn a_new_secret_arrives() {
    require!("faketime");
    play(|mesh, _| {
        let bench = &mesh.fixture.bench;
        bench.file("input", "secret-2");
        let arguments = ["--mesh", mesh.state, "secret", "set", "pay"];
        let mut set = mesh.fixture.command(&arguments);
        set.stdin(File::open(bench.path("input")).unwrap());
        bench.seen(set.output().unwrap(), &arguments).exits(0);
        let push = mesh.run("push --keep-versions");
        assert_eq!(mesh.file_of(("side", "b"), "key"), "secret-2");
        if mesh.state == "renamed" {
            // 0.2.0 has dropped the version, and the new secret hides whether the checkout's template is the deployed one.
            push.exits(4).prints("cannot take the current value of pay");
        } else {
            push.exits(0);
            assert_eq!(mesh.file_of(mesh.patient(), "key"), "secret-2");
        }
    });
}

#[test]
fn a_service_returns_from_a_revocation_as_it_ran() {
    require!("faketime");
    play(|mesh, _| {
        let ((service, _), revoked) = (mesh.patient(), mesh.password());
        mesh.grid(&format!("revoke db/{service} --yes"));
        mesh.grid("push --keep-versions");
        assert!(!mesh.is_granted(&revoked), "the revoked account is open");
        assert_eq!(mesh.file_of(mesh.patient(), "code"), "");
        mesh.grid(&format!("issue db/{service}"));
        mesh.grid("push --keep-versions");
        assert!(mesh.is_granted(&mesh.password()), "{service} is locked out");
    });
}

#[test]
fn a_backup_and_a_recovery_start_what_ran() {
    require!("faketime");
    in_each_state(&["waiting", "renamed", "revoked", "rolled-back"], |mesh| {
        mesh.write("side", "v3");
        let (files, backups) = (mesh.delivered(), mesh.path("backups"));
        mesh.grid(&format!("backup --all {backups}"));
        let lost = mesh.path(&format!("machines/{}", mesh.patient().1));
        fs::remove_dir_all(mesh.fixture.bench.path(&lost)).unwrap();
        mesh.grid(&format!("restore --all {backups} --yes"));
        assert_same_files(&mesh.delivered(), &files);
        assert!(mesh.is_granted(&mesh.password()), "the account is closed");
        mesh.assert_a_push_keeps_app("push --behind");
    });
}

#[test]
fn a_neighbour_moves() {
    require!("faketime");
    in_each_state(&STATES, |mesh| {
        mesh.assert_a_push_keeps_app("move side c --yes");
        assert_eq!(mesh.file_of(("side", "c"), "uploads/photo"), "uploaded");
    });
}

#[test]
fn the_lost_service_is_recovered_in_the_version_that_ran() {
    require!("faketime");
    for has_lost_the_store in [false, true] {
        in_each_state(&["lost"], |mesh| {
            if has_lost_the_store {
                fs::remove_dir_all(mesh.fixture.bench.path("lost/.grid")).unwrap();
            }
            mesh.write("side", "v3");
            mesh.grid("restore --all lost/backups --yes");
            mesh.assert_app_is_back();
            assert_eq!(mesh.read("applied"), "app\n");
        });
    }
}

#[test]
fn the_revoked_service_returns_in_the_version_that_ran() {
    require!("faketime");
    in_each_state(&["revoked"], |mesh| {
        mesh.write("side", "v3");
        mesh.grid("issue db/app");
        mesh.grid("push --keep-versions");
        mesh.assert_app_is_back();
        assert_eq!(mesh.read("applied"), "app\n");
    });
}

/// Only `established` tells that `app` is not new.
#[test]
fn the_revoked_service_is_not_taken_for_the_successor_of_a_removed_one() {
    require!("faketime");
    in_each_state(&["revoked"], |mesh| {
        let declaration = mesh.read("mesh.toml");
        let (without_side, _) = declaration.split_once("[services.side]").unwrap();
        mesh.write("mesh.toml", without_side);
        mesh.write("app", "v2");
        mesh.grid("issue db/app");
        mesh.grid("push --all");
        mesh.assert_app_is_back();
        assert_eq!(mesh.file_of(("side", "b"), "code"), "");
    });
}

#[test]
fn a_discarded_edit_of_a_providers_template_is_not_adopted() {
    require!("faketime");
    for edit in ["{% if", "UNDEPLOYED"] {
        in_each_state(&["waiting"], |mesh| {
            let (template, leaked) = (mesh.read("list.j2"), mesh.password());
            mesh.write("list.j2", &format!("{template}{edit}"));
            mesh.grid("restart side");
            mesh.write("list.j2", &template);
            mesh.grid("revoke db/app --yes");
            mesh.grid("push --keep-versions");
            assert!(!mesh.is_granted(&leaked), "the revoked account is open");
            assert!(mesh.delivered().values().all(|text| !text.contains(edit)));
        });
    }
}
