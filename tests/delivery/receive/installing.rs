//! Files installed outside the release, and files that become directories.

use std::fs;
use std::path::Path;

use grid::testing::delivery::{Outcome, StepKind};
use grid::testing::types::AbsolutePath;

use crate::support::delivery::{Bed, Service, Shell, bundle, service};
use crate::under_every_shell;

under_every_shell!(
    switch_between_file_and_directory_is_delivered_and_rolled_back,
    installed_files_are_saved_restored_and_removed,
    root_change_does_not_mistake_installed_file_for_original,
    send_with_many_services_and_files_does_not_time_out,
    original_file_is_restored_after_remove_deletes_its_directory,
);

fn original_file_is_restored_after_remove_deletes_its_directory(shell: Shell) {
    let mut bed = Bed::new(shell);
    let folder = bed.dir.path().join("etc");
    fs::create_dir(&folder).unwrap();
    let file = folder.join("conf");
    fs::write(&file, "before grid").unwrap();
    let purge = format!("rm -rf '{}'", folder.display());
    bed.applied(&[service("app").install(&file, "1").command("remove", purge)]);
    bed.applied(&[]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "before grid");
}

fn switch_between_file_and_directory_is_delivered_and_rolled_back(shell: Shell) {
    let mut bed = Bed::new(shell);
    let etc = bed.dir.path().join("the etc");
    let (x, part, other) = (etc.join("x"), etc.join("x/a/part"), etc.join("x/other"));
    // Before grid there was a file.
    fs::create_dir(&etc).unwrap();
    fs::write(&x, "theirs").unwrap();
    let file = || service("app").install(&x, "file");
    let folder = || {
        service("app")
            .install(&part, "part")
            .install(&other, "other")
    };
    let text = |path: &Path| fs::read_to_string(path).unwrap();
    bed.applied(&[file()]);
    // What was there before stands in the way, and is nobody's to take away.
    let (failure, _) = bed.rolled_back(&[folder()]);
    assert_eq!(failure.step.kind, StepKind::Install);
    assert_eq!(text(&x), "file");
    bed.applied(&[service("app").file("a", "1")]);
    assert_eq!(text(&x), "theirs");
    fs::remove_file(&x).unwrap();
    bed.applied(&[file()]);
    let ill = |service: Service| service.command("apply", "exit 1");
    bed.rolled_back(&[ill(folder())]);
    assert_eq!(text(&x), "file");
    bed.applied(&[folder()]);
    assert_eq!((text(&part), text(&other)), ("part".into(), "other".into()));
    bed.rolled_back(&[ill(file())]);
    assert_eq!((text(&part), text(&other)), ("part".into(), "other".into()));
    bed.applied(&[file()]);
    assert_eq!(text(&x), "file");
    bed.applied(&[]);
    assert!(!x.exists());
}

fn installed_files_are_saved_restored_and_removed(shell: Shell) {
    let mut bed = Bed::new(shell);
    let etc = bed.dir.path().join("etc dir");
    fs::create_dir(&etc).unwrap();
    let (old, fresh, link) = (
        etc.join("it's old"),
        etc.join("deep/fresh"),
        etc.join("link"),
    );
    fs::write(&old, "before grid").unwrap();
    std::os::unix::fs::symlink("/nowhere", &link).unwrap();
    let app = |text| {
        service("app")
            .install(&old, text)
            .install(&fresh, text)
            .install(&link, text)
    };
    bed.applied(&[app("1")]);
    let read = |path: &Path| fs::read_to_string(path).ok();
    for path in [&old, &fresh, &link] {
        assert_eq!(read(path).as_deref(), Some("1"));
        assert_eq!(bed.mode(path), 0o640);
    }
    bed.applied(&[app("2")]);
    assert_eq!(read(&old).as_deref(), Some("2"));
    // Edited ones are put back at a contact.
    fs::write(&fresh, "edited").unwrap();
    let applied = bed.applied(&[app("2")]);
    assert_eq!(
        applied.mended,
        [format!("installed file {} had drifted", fresh.display())]
    );
    assert_eq!(read(&fresh).as_deref(), Some("2"));
    // A failing send takes its own away again, and puts the others back.
    let more = etc.join("more");
    let bad = service("app")
        .install(&old, "3")
        .install(&more, "3")
        .command("apply", "grep -q 3 services/app/x; exit 1");
    bed.rolled_back(&[bad]);
    assert_eq!(read(&old).as_deref(), Some("2"));
    assert_eq!(read(&fresh).as_deref(), Some("2"));
    assert!(!more.exists());
    // What left gives way to what stood there before.
    bed.applied(&[service("app").install(&fresh, "2")]);
    assert_eq!(read(&old).as_deref(), Some("before grid"));
    assert_eq!(fs::read_link(&link).unwrap(), Path::new("/nowhere"));
    bed.applied(&[service("other")]);
    assert!(!fresh.exists());
    // A folder is in the way.
    let (failure, _) = bed.rolled_back(&[service("app").install(&etc, "x")]);
    assert_eq!(failure.step.kind, StepKind::Install);
    assert!(failure.cause.contains("is a directory"), "{failure:?}");
}

/// Hundreds of services with absolute paths must not make a busy machine appear unresponsive.
fn send_with_many_services_and_files_does_not_time_out(shell: Shell) {
    slow!();
    let mut bed = Bed::new(shell);
    let etc = bed.dir.path().join("etc");
    let many = |text: &str| -> Vec<Service> {
        let one = |n: usize| {
            let name: &'static str = format!("s{n}").leak();
            let parts = (0..10).map(|part| format!("part-{part}"));
            parts
                .fold(service(name), |service, part| service.file(&part, text))
                .install(&etc.join(name), text)
        };
        (0..120).map(one).collect()
    };
    // A script that took the square of the length of its plan said nothing for a minute.
    bed.applied(&many("1"));
    let applied = bed.applied(&many("2"));
    assert_eq!(applied.applied.len(), 120);
    assert_eq!(fs::read_to_string(etc.join("s119")).unwrap(), "2");
    let applied = bed.applied(&many("2")[..1]);
    assert_eq!(applied.removed.len(), 119);
    assert_eq!(fs::read_dir(&etc).unwrap().count(), 1);
}

fn root_change_does_not_mistake_installed_file_for_original(shell: Shell) {
    let mut bed = Bed::new(shell);
    let etc = bed.dir.path().join("etc");
    fs::create_dir(&etc).unwrap();
    let [theirs, ours, lost] = ["theirs", "ours", "lost"].map(|name| etc.join(name));
    for path in [&theirs, &lost] {
        fs::write(path, "before grid").unwrap();
    }
    let app = |text| {
        service("app")
            .install(&theirs, text)
            .install(&ours, text)
            .install(&lost, text)
    };
    bed.applied(&[app("password 1")]);
    let former = AbsolutePath::new(bed.root.to_str().unwrap()).unwrap();
    bed.root = bed.dir.path().join("another root");
    (bed.base, bed.held) = (None, None);
    let mut send = |services: &[Service]| {
        let mut bundle = bundle(services);
        bundle.former_roots = [former.clone()].into();
        let parcel = bed.parcel(bundle);
        bed.held = Some(parcel.token);
        bed.deliver(parcel)
    };
    let read = |path: &Path| fs::read_to_string(path).ok();
    // What is put back is what stood there before this send.
    let outcome = send(&[app("password 2").command("apply", "exit 1")]);
    assert!(matches!(outcome, Outcome::RolledBack { .. }), "{outcome:?}");
    assert_eq!(read(&ours).as_deref(), Some("password 1"));
    fs::remove_file(&lost).unwrap();
    let outcome = send(&[app("password 2")]);
    assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
    assert_eq!(read(&ours).as_deref(), Some("password 2"));
    fs::remove_dir_all(former.as_str()).unwrap();
    bed.applied(&[]);
    assert_eq!(read(&theirs).as_deref(), Some("before grid"));
    assert_eq!(read(&lost).as_deref(), Some("before grid"));
    assert_eq!(read(&ours), None);
}
