//! After `secret set`, exit 0 of `push --keep-versions` means that the leaked secret is gone.

use std::fs;

use crate::support::team::{FULL, Team, UNBUILT, assert_no_failure};

#[test]
fn a_secret_reaches_the_machine_that_the_last_deploy_missed() {
    require!("git");
    let team = Team::new();
    team.add_machine("c");
    team.edit("nodes = [\"a\"]", "nodes = ['a', 'c']");
    team.deploy();
    // Only the file with the secret tells the two versions apart.
    team.write("app.j2", "new {{ secrets.pay }}");
    team.commit();
    let [root, away] = ["machines/c", "away"].map(|path| team.bench.path(path));
    fs::rename(&root, &away).unwrap();
    fs::write(&root, "").unwrap();
    team.push().exits(4);
    fs::remove_file(&root).unwrap();
    fs::rename(&away, &root).unwrap();

    team.set_secret(UNBUILT, "secret-2").exits(0);
    team.grid(UNBUILT, "push --keep-versions").exits(0);
    let keys = ["a", "c"].map(|machine| team.read(machine, "app/key"));
    assert_eq!(keys, ["new secret-2", "secret-2"]);
}

#[test]
fn a_secret_arrives_without_an_undeployed_edit_of_its_template() {
    require!("git");
    let team = Team::new();
    team.deploy();
    team.write("app.j2", "deployed {{ secrets.pay }}");
    team.push().exits(0);
    team.save();
    let mut failures = Vec::new();
    for template in [
        "{{ secrets.pay }}",
        "edited {{ secrets.pay }}",
        "none",
        "{{ unfinished",
    ] {
        failures.extend(team.attempt(template, || {
            team.write("app.j2", template);
            team.set_secret(FULL, "secret-2").exits(0);
            team.grid(FULL, "push --keep-versions").exits(0);
            assert_eq!(team.read("a", "app/key"), "deployed secret-2");
        }));
        team.return_to_saved();
    }
    assert_no_failure(&failures);
}

#[test]
fn a_secret_that_waits_for_an_unset_variable_fails_the_push() {
    require!("git");
    let mut team = Team::new();
    team.edit("[secrets]", "[secrets]\nmail.env = 'MAIL_KEY'");
    team.write("app.j2", "{{ secrets.pay }} {{ secrets.mail }}");
    let variables = &mut team.bench.variables;
    variables.insert("MAIL_KEY".to_owned(), "mail-key".to_owned());
    team.deploy();
    let keep_versions_without_the_variable = || {
        let line = "push --keep-versions";
        let mut command = team.command(FULL, line);
        command.env_remove("MAIL_KEY");
        team.run(command, FULL, line)
    };
    keep_versions_without_the_variable().exits(0);

    team.set_secret(FULL, "secret-2").exits(0);
    keep_versions_without_the_variable().exits(4);
    assert_eq!(team.read("a", "side/key"), "secret-2");
    team.grid(FULL, "push --keep-versions").exits(0);
    assert_eq!(team.read("a", "app/key"), "secret-2 mail-key");
}

#[test]
fn a_secret_that_cannot_be_rendered_fails_the_push() {
    require!("git");
    let team = Team::new();
    team.write("app.j2", "{{ secrets.pay.split('-')[1] }}");
    team.deploy();
    team.set_secret(FULL, "undivided").exits(0);
    for _ in 0..2 {
        team.grid(FULL, "push --keep-versions").exits(4);
        assert_eq!(team.read("a", "side/key"), "undivided");
    }
    team.set_secret(FULL, "secret-2").exits(0);
    team.grid(FULL, "push --keep-versions").exits(0);
    assert_eq!(team.read("a", "app/key"), "2");
}
