//! Plays every emergency beside one wait, from each checkout.

use crate::support::Seen;
use crate::support::requirements::by_tier;
use crate::support::team::{
    Delivered, FULL, OUTDATED, Team, UNBUILT, assert_no_failure, assert_same_files,
};

const CHECKOUTS: [&str; 3] = [FULL, UNBUILT, OUTDATED];
const END_ROLLBACK: &str = "rollback app --end";

/// A change of `app` that does not arrive. The checkout also has its third version, `v3`.
pub struct Wait {
    /// Starts the wait, after the second version is deployed.
    pub begin: fn(&Team),
    /// The remedy in the output of a plain push, which then exits with 4.
    pub advice: Option<&'static str>,
    /// Follows the advice, and returns the command that delivers the change.
    pub remedy: fn(&Team) -> Seen,
    pub has_arrived: fn(&Team) -> bool,
    /// Whether the third version counts as pushed, so that a plain `rollback` only withdraws it.
    pub was_pushed: bool,
    pub machine_on_hold: Option<&'static str>,
    /// Whether the wait is itself a rollback.
    pub is_rollback: bool,
    /// Whether CI plays only a third of the emergencies, because similar waits have the others.
    pub is_sampled: bool,
    /// Whether the wait is for files that no backup has, and so ends with their machine.
    pub has_unsaved_files: bool,
}

impl Default for Wait {
    fn default() -> Self {
        Self {
            begin: |_| {},
            advice: None,
            remedy: Team::push,
            has_arrived: |team| has_third_version(team, "a"),
            was_pushed: false,
            machine_on_hold: None,
            is_rollback: false,
            is_sampled: false,
            has_unsaved_files: false,
        }
    }
}

pub fn has_third_version(team: &Team, machine: &str) -> bool {
    team.read(machine, "app/code").starts_with("v3")
}

/// Ends a rollback as `push` advises. One that has only withdrawn a failed version needs a correction.
pub fn end_rollback(team: &Team) {
    if team.push().all().contains(END_ROLLBACK) {
        team.grid(FULL, END_ROLLBACK).exits(0);
    } else {
        team.build("app", "v3, corrected");
        team.commit();
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Emergency {
    Restart,
    Cut,
    NewSecret,
    RevokeAndIssue,
    LostMachine,
    LostStore,
    Move,
    Rollback,
}

/// A move is a plain push, and a rollback starts a hold of its own, so these come last.
const EMERGENCIES: [Emergency; 8] = [
    Emergency::Restart,
    Emergency::Cut,
    Emergency::NewSecret,
    Emergency::RevokeAndIssue,
    Emergency::LostMachine,
    Emergency::LostStore,
    Emergency::Move,
    Emergency::Rollback,
];

type Cell = (Emergency, &'static str);

/// The lists of cells to play. Each starts from the same state.
fn sequences(first_checkout: &'static str, is_sampled: bool) -> Vec<Vec<Cell>> {
    let checkouts = CHECKOUTS.into_iter().cycle();
    let checkouts = checkouts.skip_while(|checkout| *checkout != first_checkout);
    let in_turn: Vec<_> = EMERGENCIES.into_iter().zip(checkouts).collect();
    let quick = vec![(Emergency::Cut, first_checkout)];
    let mut default = in_turn.clone();
    if is_sampled {
        default.retain(|(_, checkout)| *checkout == UNBUILT);
    } else {
        default.retain(|(emergency, _)| *emergency != Emergency::LostStore);
    }
    let mut all = vec![in_turn];
    for emergency in EMERGENCIES {
        all.extend(CHECKOUTS.map(|checkout| vec![(emergency, checkout)]));
    }
    by_tier(vec![quick], vec![default], all)
}

/// Where emergencies follow each other, the checkouts take turns, starting with `first_checkout`.
pub fn play(team: &Team, first_checkout: &'static str, wait: &Wait) {
    let table = Table { team, wait };
    team.deploy();
    team.build("app", "v3");
    (wait.begin)(team);
    team.commit();
    table.assert_a_push_waits();
    table.edit_neighbours();
    team.save();
    let mut failures = Vec::new();
    for mut sequence in sequences(first_checkout, wait.is_sampled) {
        let is_loss = |cell: &Cell| matches!(cell.0, Emergency::LostMachine | Emergency::LostStore);
        sequence.retain(|cell| !(wait.has_unsaved_files && is_loss(cell)));
        failures.extend(table.play_sequence(&sequence));
        team.return_to_saved();
    }
    assert_no_failure(&failures);
}

struct Table<'a> {
    team: &'a Team,
    wait: &'a Wait,
}

impl Table<'_> {
    fn play_sequence(&self, sequence: &[Cell]) -> Vec<String> {
        let mut failures = Vec::new();
        let mut played = Vec::new();
        for &(emergency, checkout) in sequence {
            let name = format!("{emergency:?} from {checkout}, after {played:?}");
            let failure = self.team.attempt(&name, || self.play(emergency, checkout));
            played.push((emergency, checkout));
            // A failure must not cause others.
            if let Some(failure) = failure {
                failures.push(failure);
                played.clear();
                self.team.return_to_saved();
            }
        }
        let name = format!("the remedy, after {played:?}");
        failures.extend(self.team.attempt(&name, || self.end_the_wait(&played)));
        failures
    }

    /// Commits edits that no push has delivered: code, a template, and the provider's port and template.
    fn edit_neighbours(&self) {
        let team = self.team;
        let deployed = team.read(&team.machines_of("side")[0], "side/bindings/db/port");
        let port = deployed.parse::<u16>().unwrap() + 1;
        team.edit(&format!("port = {deployed}"), &format!("port = {port}"));
        team.build("side", &format!("code for {port}"));
        for template in ["side.j2", "list.j2"] {
            let text = team.bench.read(&format!("{FULL}/{template}"));
            team.write(template, &format!("template for {port}\n{text}"));
        }
        team.commit();
    }

    /// The machines of `app` that are not on hold.
    fn machines(&self) -> Vec<String> {
        let mut machines = self.team.machines_of("app");
        machines.retain(|machine| self.wait.machine_on_hold != Some(machine));
        machines
    }

    fn play(&self, emergency: Emergency, checkout: &str) {
        let mut expected = self.team.delivered();
        match emergency {
            Emergency::Restart => self.restart(checkout),
            Emergency::Cut => self.cut(checkout),
            Emergency::NewSecret => self.replace_secret(checkout),
            Emergency::RevokeAndIssue => self.revoke_and_issue(checkout),
            Emergency::LostMachine => self.recover(checkout, &["machines/a"]),
            Emergency::LostStore => self.recover(checkout, &["machines/a", "store"]),
            Emergency::Rollback => self.roll_back(checkout, &mut expected),
            Emergency::Move => return self.move_side(checkout),
        }
        assert_same_files(&self.team.delivered(), &expected);
        self.assert_not_arrived();
    }

    fn restart(&self, checkout: &str) {
        self.team.take_applied();
        self.team.grid(checkout, "restart app").exits(0);
        let machines = self.machines().into_iter();
        let instances: Vec<_> = machines.map(|machine| format!("app@{machine}")).collect();
        assert_eq!(self.team.take_applied(), instances);
    }

    fn keep_versions(&self, checkout: &str) {
        self.team.grid(checkout, "push --keep-versions").exits(0);
    }

    fn assert_only_open_accounts_are_delivered(&self) {
        let team = self.team;
        for machine in self.machines() {
            let password = team.password(&machine, "app");
            assert!(team.is_granted(&password), "app on {machine} is locked out");
        }
        let password = team.password(&team.machines_of("side")[0], "side");
        assert!(team.is_granted(&password), "side is locked out");
    }

    fn cut(&self, checkout: &str) {
        let leaked = self.team.password("a", "app");
        self.team.grid(checkout, "rotate db/app --cut").exits(0);
        self.keep_versions(checkout);
        assert!(!self.team.is_granted(&leaked), "the leaked account is open");
        self.assert_only_open_accounts_are_delivered();
    }

    fn replace_secret(&self, checkout: &str) {
        let team = self.team;
        team.set_secret(checkout, "secret-2").exits(0);
        self.keep_versions(checkout);
        for (service, machines) in [("app", self.machines()), ("side", team.machines_of("side"))] {
            for machine in machines {
                let key = team.read(&machine, &format!("{service}/key"));
                assert!(key.contains("secret-2"), "{service} on {machine}: {key}");
            }
        }
    }

    fn revoke_and_issue(&self, checkout: &str) {
        let team = self.team;
        let revoked = team.password("a", "app");
        team.grid(checkout, "revoke db/app --yes").exits(0);
        self.keep_versions(checkout);
        assert!(!team.is_granted(&revoked), "the revoked account is open");
        assert!(self.machines().is_empty(), "the revoked app still runs");
        team.grid(checkout, "issue db/app").exits(0);
        self.keep_versions(checkout);
        assert!(!team.is_granted(&revoked), "the revoked account is back");
        self.assert_only_open_accounts_are_delivered();
    }

    fn recover(&self, checkout: &str, lost: &[&str]) {
        let team = self.team;
        let backups = format!("BENCH/backups-{}", lost.len());
        team.grid(checkout, &format!("backup --all {backups}"))
            .exits(0);
        for directory in lost {
            team.remove(directory);
        }
        let recovery = format!("restore --all {backups} --yes");
        if checkout == OUTDATED {
            team.grid(OUTDATED, &recovery).exits(7);
            assert!(!team.has("a", "app"), "the refused recovery started app");
            team.grid(UNBUILT, &recovery).exits(0);
        } else {
            team.grid(checkout, &recovery).exits(0);
        }
        self.assert_only_open_accounts_are_delivered();
    }

    fn roll_back(&self, checkout: &str, expected: &mut Delivered) {
        for machine in self.machines() {
            expected.insert(format!("{machine}/app/code"), "v1".to_owned());
            // A move may have deployed another port while `app` waited.
            let port = self
                .team
                .read(&self.team.machines_of("side")[0], "side/bindings/db/port");
            expected.insert(format!("{machine}/app/bindings/db/port"), port);
        }
        let line = if self.wait.was_pushed {
            "rollback app --to 1"
        } else {
            "rollback app"
        };
        self.team.grid(checkout, line).exits(0);
    }

    fn move_side(&self, checkout: &str) {
        let team = self.team;
        if checkout != FULL {
            let before = team.delivered();
            let (line, code) = if checkout == UNBUILT {
                ("move side b --yes", 3)
            } else {
                ("move app b --yes", 7)
            };
            team.grid(checkout, line).exits(code);
            assert_same_files(&team.delivered(), &before);
            team.git(checkout, "reset --hard");
        }
        let code = team.grid(FULL, "move side b --yes").code();
        assert!([0, 4].contains(&code), "exit {code}");
        // A move isolates no failed version, so the push that it advises completes it.
        if team.bench.path("broken").exists() {
            team.push().exits(4);
        }
        self.assert_not_arrived();
        assert_eq!(team.machines_of("side"), ["b"]);
        assert_eq!(team.read("b", "side/notes/first"), "written");
        self.assert_only_open_accounts_are_delivered();
        team.commit();
        if team.bench.read("full/build/side") == team.read("b", "side/code") {
            self.edit_neighbours();
        }
    }

    fn assert_not_arrived(&self) {
        assert!(!(self.wait.has_arrived)(self.team), "the change arrived");
        assert_eq!(self.team.read("a", "app/uploads/photo"), "uploaded");
    }

    fn assert_waits(&self, push: Seen) {
        match self.wait.advice {
            Some(advice) => _ = push.exits(4).prints(advice),
            None => assert!([0, 4].contains(&push.code()), "{}", push.all()),
        }
        self.assert_not_arrived();
    }

    fn assert_a_push_waits(&self) {
        self.assert_waits(self.team.push());
    }

    fn end_the_wait(&self, played: &[Cell]) {
        let team = self.team;
        let is_rolled_back = played.iter().any(|cell| cell.0 == Emergency::Rollback);
        if is_rolled_back && !self.wait.is_rollback {
            end_rollback(team);
        }
        self.assert_a_push_waits();
        (self.wait.remedy)(team).exits(0);
        assert!((self.wait.has_arrived)(team), "the change did not arrive");
        let files = team.delivered();
        let has_photo = |path: &String| path.ends_with("/uploads/photo");
        assert!(files.keys().any(has_photo), "the upload is gone");
        let side = team.read(&team.machines_of("side")[0], "side/code");
        assert_eq!(side, team.bench.read("full/build/side"));
    }
}
