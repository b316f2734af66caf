//! Repairing drift from manual edits or from another store's sends.

use std::fs;

use grid::testing::delivery::{Outcome, StepKind};

use crate::support::delivery::{Bed, Shell, bundle, name, service};
use crate::under_every_shell;

under_every_shell!(
    verification_repairs_edited_files,
    verification_reloads_lost_grant_list,
    receipt_distinguishes_loaded_from_applied_services,
    send_reapplies_service_with_edited_file,
    directory_in_place_of_current_symlink_is_left_alone,
    verification_repairs_missing_release_metadata_and_files,
    take_over_reapplies_release_that_is_still_on_disk,
    take_over_verifies_services_unchanged_by_other_store,
    damaged_plan_does_not_lose_original_of_installed_file,
    interrupted_and_damaged_release_does_not_block_next_send,
    empty_release_is_not_reported_as_damaged,
    rollback_to_damaged_release_is_reapplied_by_next_verification,
);

fn empty_release_is_not_reported_as_damaged(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = [service("app").file("a", "1")];
    bed.applied(&app);
    bed.applied(&[]);
    fs::remove_file(bed.current().join(".applied")).unwrap();
    let holding = bed.ask();
    assert_eq!(holding.manifest, bed.base);
    let applied = bed.applied(&app);
    assert!(!format!("{applied:?}").contains("damaged"), "{applied:?}");
}

fn damaged_plan_does_not_lose_original_of_installed_file(shell: Shell) {
    let mut bed = Bed::new(shell);
    let etc = bed.dir.path().join("etc");
    fs::write(&etc, "before grid").unwrap();
    let app = |text: &str| service("app").file("a", text);
    bed.applied(&[app("1").install(&etc, "1")]);
    fs::write(bed.current().join("plan"), "").unwrap();
    bed.applied(&[app("2").install(&etc, "2")]);
    assert_eq!(fs::read_to_string(&etc).unwrap(), "2");
    bed.applied(&[app("3")]);
    assert_eq!(fs::read_to_string(&etc).unwrap(), "before grid");
}

fn rollback_to_damaged_release_is_reapplied_by_next_verification(shell: Shell) {
    let mut bed = Bed::new(shell);
    let old = [service("app").file("a", "1").logged(&bed)];
    bed.applied(&old);
    fs::write(bed.current().join("plan"), "").unwrap();
    bed.rolled_back(&[service("app").file("a", "2").command("check", "false")]);
    bed.log();
    bed.applied(&old);
    assert_eq!(bed.log(), ["apply app", "check app"]);
    bed.applied(&old);
    assert_eq!(bed.log(), ["check app"]);
}

fn interrupted_and_damaged_release_does_not_block_next_send(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |text: &str| service("app").file("a", text).logged(&bed);
    let (first, second) = ([app("1")], [app("2")]);
    bed.applied(&first);
    fs::remove_file(bed.current().join(".applied")).unwrap();
    for name in ["plan", "manifest.json", "sums", ".previous"] {
        fs::write(bed.current().join(name), "").unwrap();
    }
    bed.ask();
    bed.applied(&second);
    assert_eq!(bed.read("services/app/a").unwrap(), "2");
}

fn verification_repairs_edited_files(shell: Shell) {
    let mut bed = Bed::new(shell);
    let services = [
        service("app").file("a", "1").file("b", "2").logged(&bed),
        service("other").file("a", "1").logged(&bed),
    ];
    bed.applied(&services);
    bed.log();
    let folder = bed.current().join("services/app");
    fs::write(folder.join("a"), "edited").unwrap();
    let open = std::os::unix::fs::PermissionsExt::from_mode(0o666);
    fs::set_permissions(folder.join("b"), open).unwrap();
    let applied = bed.applied(&services);
    assert_eq!(
        applied.mended,
        ["services/app/a had drifted", "services/app/b had drifted"]
    );
    assert_eq!(bed.read("services/app/a").unwrap(), "1");
    assert_eq!(bed.mode(folder.join("b")), 0o644);
    assert_eq!(bed.log(), ["apply app", "check app", "check other"]);
    let applied = bed.applied(&services);
    assert!(applied.mended.is_empty(), "{:?}", applied.mended);
}

fn verification_repairs_missing_release_metadata_and_files(shell: Shell) {
    for gone in [
        &["sums"][..],
        &["plan"],
        &["sums", "plan", "manifest.json", "services", "commands"],
    ] {
        let mut bed = Bed::new(shell);
        let services = [service("app").file("a", "1").logged(&bed)];
        bed.applied(&services);
        for name in gone {
            let path = bed.current().join(name);
            fs::remove_file(&path)
                .or_else(|_| fs::remove_dir_all(&path))
                .unwrap();
        }
        let applied = bed.applied(&services);
        for name in gone
            .iter()
            .filter(|name| !name.ends_with("s") || **name == "sums")
        {
            let told = format!("{name} had drifted");
            assert!(
                applied.mended.contains(&told),
                "{name}: {:?}",
                applied.mended
            );
        }
        assert_eq!(bed.read("services/app/a").unwrap(), "1");
        let applied = bed.applied(&services);
        assert!(applied.mended.is_empty(), "{:?}", applied.mended);
    }
    // One that is there and is another is put right as well.
    let mut bed = Bed::new(shell);
    let services = [service("app").file("a", "1").logged(&bed)];
    bed.applied(&services);
    fs::write(bed.current().join("sums"), "").unwrap();
    let applied = bed.applied(&services);
    assert_eq!(applied.mended, ["sums had drifted"]);
}

fn verification_reloads_lost_grant_list(shell: Shell) {
    let mut bed = Bed::new(shell);
    let services = [service("broker").grants(&["app"], &bed)];
    bed.applied(&services);
    fs::write(bed.state().join("broker.list"), "somebody else").unwrap();
    bed.log();
    let applied = bed.applied(&services);
    assert_eq!(
        applied.mended,
        ["broker: its accounts differed from its grant list"]
    );
    assert_eq!(bed.log(), ["load broker"]);
    let loaded = fs::read_to_string(bed.state().join("broker.list")).unwrap();
    assert_eq!(loaded, "app");
}

fn receipt_distinguishes_loaded_from_applied_services(shell: Shell) {
    let mut bed = Bed::new(shell);
    let broker = |consumers, a| service("broker").grants(consumers, &bed).file("a", a);
    let (first, listed, edited) = (
        broker(&["app"], "1"),
        broker(&["app", "more"], "1"),
        broker(&["app", "more"], "2"),
    );
    let told =
        |applied: grid::testing::delivery::Applied| (applied.loaded.len(), applied.applied.len());
    assert_eq!(told(bed.applied(&[first])), (1, 1));
    assert_eq!(told(bed.applied(&[listed])), (1, 0));
    assert_eq!(told(bed.applied(std::slice::from_ref(&edited))), (1, 1));
    fs::write(bed.state().join("broker.list"), "somebody else").unwrap();
    let applied = bed.applied(&[edited]);
    assert_eq!(applied.loaded, [name("broker")]);
    assert!(applied.applied.is_empty(), "{:?}", applied.applied);
}

fn send_reapplies_service_with_edited_file(shell: Shell) {
    let mut bed = Bed::new(shell);
    let at = bed.dir.path().join("etc/app.conf");
    let log = &bed.state().join("log").display().to_string();
    let services = |other: &str| {
        let app = service("app").file("a", "1").file("b", "2");
        let installs = service("installs").install(&at, "1");
        let logs = |name: &str| format!("echo apply {name} >>'{log}'");
        [
            app.command("apply", logs("app")),
            installs.command("apply", logs("installs")),
            service("other")
                .file("a", other)
                .command("apply", logs("other")),
        ]
    };
    bed.applied(&services("1"));
    bed.log();
    bed.applied(&services("2"));
    assert_eq!(bed.log(), ["apply other"]);
    fs::write(bed.current().join("services/app/a"), "edited").unwrap();
    fs::write(&at, "edited").unwrap();
    let applied = bed.applied(&services("3"));
    assert_eq!(
        applied.mended,
        [
            "app: one of its files had drifted",
            "installs: one of its files had drifted"
        ]
    );
    assert_eq!(bed.log(), ["apply app", "apply installs", "apply other"]);
    assert_eq!(bed.read("services/app/a").unwrap(), "1");
    assert_eq!(fs::read_to_string(&at).unwrap(), "1");
    let applied = bed.applied(&services("4"));
    assert!(applied.mended.is_empty(), "{:?}", applied.mended);
    assert_eq!(bed.log(), ["apply other"]);
}

fn directory_in_place_of_current_symlink_is_left_alone(shell: Shell) {
    let mut bed = Bed::new(shell);
    fs::create_dir_all(bed.current().join("somebody's")).unwrap();
    let failure = bed.refused(&[service("app").file("a", "1")]);
    assert_eq!(failure.step.kind, StepKind::Switch);
    assert!(
        failure.cause.ends_with("current is not a symbolic link"),
        "{failure:?}"
    );
    assert!(bed.current().join("somebody's").exists());
    assert!(matches!(
        bed.answer(),
        grid::testing::delivery::Answer::Unknown(_)
    ));
}

fn take_over_reapplies_release_that_is_still_on_disk(shell: Shell) {
    let mut bed = Bed::new(shell);
    let app = |a: &str, bed: &Bed| [service("app").file("a", a).logged(bed)];
    let (first, second) = (bundle(&app("1", &bed)), bundle(&app("2", &bed)));
    bed.applied(&app("1", &bed));
    let base = bed.base.clone();
    let mut take_over = |bundle, base| {
        let mut parcel = bed.parcel(bundle);
        parcel.take_over = true;
        parcel.base = base;
        bed.log();
        let outcome = bed.deliver(parcel);
        assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
        (bed.log(), bed.read("services/app/a").unwrap())
    };
    // Another store takes it over, and the first one takes it back: its release is there still, and not in force.
    let (log, text) = take_over(second, None);
    assert_eq!(
        (log.join(", "), text),
        ("apply app, check app".into(), "2".into())
    );
    let (log, text) = take_over(first, base);
    assert_eq!(
        (log.join(", "), text),
        ("apply app, check app".into(), "1".into())
    );
}

fn take_over_verifies_services_unchanged_by_other_store(shell: Shell) {
    let mut bed = Bed::new(shell);
    let all = |a: &str, bed: &Bed| {
        [
            service("app").file("a", a).logged(bed),
            service("broker").grants(&["app"], bed).logged(bed),
        ]
    };
    let list = bed.state().join("broker.list");
    bed.applied(&all("1", &bed));
    let (held, base) = (bed.held, bed.base.clone());
    let mut other = bed.parcel(bundle(&all("2", &bed)));
    other.base = None;
    other.take_over = true;
    assert!(matches!(bed.deliver(other), Outcome::Applied(_)));
    fs::write(&list, "somebody").unwrap();
    bed.log();
    // The first store has the machine for current, so that it only contacts it: of the list both stores say the same.
    let mut contact = bed.parcel(bundle(&all("1", &bed)));
    (contact.token, contact.base, contact.take_over) = (held.unwrap(), base, true);
    match bed.deliver(contact) {
        Outcome::Applied(applied) => {
            assert_eq!(applied.applied, [name("app")]);
            assert_eq!(applied.loaded, [name("broker")]);
            assert_eq!(
                applied.mended,
                ["broker: its accounts differed from its grant list"]
            );
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(fs::read_to_string(&list).unwrap(), "app");
    assert_eq!(bed.ask().token, held);
    assert_eq!(
        bed.log(),
        [
            "apply app",
            "check app",
            "check app",
            "check broker",
            "load broker"
        ]
    );
}
