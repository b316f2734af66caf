//! Symbolic links, and releases that are large enough to be handled in batches.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::Path;

use crate::support::delivery::{Bed, Service, Shell, service};

crate::under_every_shell!(
    only_changed_files_are_sent,
    drift_is_repaired,
    owners_are_set_and_verified,
    every_kind_of_change_by_a_build_is_recorded,
);

/// Below and above the thresholds for batches and large plans.
const SIZES: [usize; 2] = [3, 250];

fn name(index: usize) -> String {
    format!("lib/{}/it's *{index}", "long".repeat(30))
}

fn tree(size: usize, version: &str) -> Service {
    (0..size)
        .fold(service("app"), |app, index| app.file(&name(index), "text"))
        .file("version", version)
        .link("bin/first", &format!("../{}", name(0)))
        .link("lib64", "lib")
        .link("dangling", "run/socket")
}

fn only_changed_files_are_sent(shell: Shell) {
    for size in SIZES {
        let mut bed = Bed::new(shell);
        let app = bed.current().join("services/app");
        bed.applied(&[tree(size, "1").link("swapped", "lib")]);
        let inode = || app.join("bin/first").metadata().unwrap().ino();
        let before = inode();
        fs::write(app.join("lib/cache"), "").unwrap();
        bed.accepted = Some("app");
        let applied = bed.applied(&[tree(size, "2").file("swapped/file", "x")]);
        assert_eq!((applied.files, applied.bytes), (2, 2));
        assert_eq!(inode(), before);
        assert_eq!(app.join("lib64").read_link().unwrap(), Path::new("lib"));
        assert!(app.join("dangling").is_symlink());
        assert!(!app.join("lib/file").exists() && !app.join("lib/cache").exists());
        let kept = tree(size, "2").file("swapped/file", "x");
        assert_eq!(
            bed.applied(&[kept, service("other").file("a", "1")]).files,
            1
        );
    }
}

fn drift_is_repaired(shell: Shell) {
    for size in SIZES {
        let mut bed = Bed::new(shell);
        let app = bed.current().join("services/app");
        let (file, link) = (app.join(name(2)), app.join("lib64"));
        let redirect = || fs::remove_file(&link).and_then(|()| symlink("bin", &link));
        let chmod = || fs::set_permissions(&file, Permissions::from_mode(0o666));
        // An unchanged version repairs in place, and a new one must not inherit the damage.
        let block = || {
            fs::remove_file(&file)?;
            std::process::Command::new("mkfifo")
                .arg(&file)
                .status()
                .map(drop)
        };
        let damage: [(&str, &dyn Fn() -> std::io::Result<()>); 5] = [
            ("1", &block),
            ("1", &redirect),
            ("2", &chmod),
            ("3", &|| fs::write(&file, "edit")),
            ("4", &|| fs::remove_file(&file)),
        ];
        bed.applied(&[tree(size, "1")]);
        for (version, damage) in damage {
            damage().unwrap();
            bed.applied(&[tree(size, version)]);
            assert_eq!(fs::read_to_string(&file).unwrap(), "text");
            assert_eq!(bed.mode(&file), 0o644);
            assert_eq!(link.read_link().unwrap(), Path::new("lib"));
        }
    }
}

fn owners_are_set_and_verified(shell: Shell) {
    require!("root");
    let mut bed = Bed::new(shell);
    let app = bed.current().join("services/app");
    let mut owned = [tree(250, "1")];
    owned[0].owner = Some("daemon:daemon");
    bed.applied(&owned);
    let owner = |path: &str| app.join(path).symlink_metadata().unwrap().uid();
    assert_ne!(owner("lib64"), 0);
    chown(app.join(name(2)), Some(0), None).unwrap();
    bed.applied(&owned);
    assert_eq!(owner(&name(2)), owner("lib64"));
}

fn every_kind_of_change_by_a_build_is_recorded(shell: Shell) {
    // The edit keeps the file's inode, size and, with `touch`, its time. The swap changes no file.
    let build = "cp -p edited time && echo new >edited && { touch -r time edited || :; } && rm deleted && \
        chmod 600 closed && mv a c && mv b a && mv c b && ln -sfn bin lib64 && chmod 644 touched";
    let files = ["edited", "deleted", "closed", "touched"];
    for size in SIZES {
        let mut bed = Bed::new(shell);
        // The first version is unpacked, and the second one copied.
        for version in ["1", "2"] {
            let app = (files.iter()).fold(tree(size, version), |app, file| app.file(file, "old\n"));
            let app = app.file("a/file", "a").file("b/file", "b");
            bed.applied(&[app.command("build", build)]);
            let record = bed.read(".service.app.rewritten").unwrap();
            let mut rewritten: Vec<_> = record.lines().collect();
            rewritten.sort_unstable();
            assert_eq!(
                rewritten,
                ["a/file", "b/file", "closed", "deleted", "edited", "lib64"]
            );
        }
    }
}
