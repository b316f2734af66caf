//! Pushes from several clones of one real git repository that share a store.

use std::cell::Cell;

use crate::support::{Bench, Seen};

/// The repository `origin` with one commit, its full clone `clone`, and its shallow clone `shallow`.
struct Clones {
    bench: Bench,
    /// Commit times increase and lie before every push, as in a CI queue.
    clock: Cell<i64>,
}

impl Clones {
    fn new() -> Self {
        let bench = Bench::new("");
        let mesh = format!(
            "[mesh]\nname = \"ops\"\n[nodes.atlas]\ncourier = \"local\"\nroot = \"{}\"\n\
             [services.web]\nnode = \"atlas\"\nfiles = [{{ path = \"a\", content = \"web1\" }}]\n\
             [services.db]\nnode = \"atlas\"\nfiles = [{{ path = \"a\", content = \"db1\" }}]\n\
             [services.page]\nnode = \"atlas\"\nfiles = [{{ path = \"a\", source = \"page\" }}]\n",
            bench.path("machine").display()
        );
        bench.file("origin/ops/mesh.toml", &mesh);
        bench.file("origin/ops/page", "page1");
        let clones = Self {
            bench,
            clock: Cell::new(1_700_000_000),
        };
        clones.git("origin", "init -b main");
        clones.git("origin", "add .");
        clones.git("origin", "commit -m first");
        clones.git("", "clone --no-local origin clone");
        clones.git("", "clone --no-local --depth 1 origin shallow");
        clones
    }

    /// Dates further commits after every push.
    fn advance_clock(&self) {
        self.clock.set(jiff::Timestamp::now().as_second() + 3600);
    }

    fn git(&self, clone: &str, arguments: &str) {
        self.clock.update(|now| now + 1);
        let output = self
            .bench
            .around("git")
            .current_dir(self.bench.path(clone))
            .env("GIT_COMMITTER_DATE", format!("{} +0000", self.clock.get()))
            .args(["-c", "user.name=test", "-c", "user.email=test@example.org"])
            .args(arguments.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
    }

    fn shell(&self, script: &str) {
        let status = self.bench.around("sh").args(["-ec", script]).status();
        assert!(status.unwrap().success(), "{script}");
    }

    fn edit(&self, clone: &str, old: &str, new: &str) {
        for file in ["mesh.toml", "page"] {
            let path = format!("{clone}/ops/{file}");
            self.bench
                .file(&path, &self.bench.read(&path).replace(old, new));
        }
    }

    fn commit(&self, clone: &str, old: &str, new: &str) {
        self.edit(clone, old, new);
        self.git(clone, "commit -am change");
    }

    /// Deploys a hotfix from a branch of `clone`, and then gives `origin` two later commits without it.
    fn deploy_hotfix(&self) {
        self.git("clone", "switch -c hotfix");
        self.commit("clone", "web1", "web2");
        self.push("clone", 0, "web2 db1 page1");
        self.advance_clock();
        self.git("origin", "commit --allow-empty -m unrelated");
        self.commit("origin", "db1", "db2");
    }

    /// Clones `origin` as a CI job does.
    fn detached_job(&self, name: &str) {
        self.git("", &format!("clone --no-local --depth 1 origin {name}"));
        self.git(name, "switch --detach");
    }

    fn push_from_job(&self, job: &str, variables: &[(&str, &str)]) -> Seen {
        let arguments = ["--mesh", &format!("{job}/ops"), "push", "atlas"];
        let mut command = self.bench.command(&arguments);
        command.env("GRID_STORE", "store").envs(variables.to_vec());
        self.bench.seen(command.output().unwrap(), &arguments)
    }

    fn run(&self, clone: &str, command: &str) -> Seen {
        self.run_as("maria", clone, command)
    }

    fn run_as(&self, user: &str, clone: &str, command: &str) -> Seen {
        let command = format!("--mesh {clone}/ops {command}");
        let arguments: Vec<_> = command.split(' ').collect();
        let mut command = self.bench.command(&arguments);
        command.env("GRID_STORE", "store").env("USER", user);
        self.bench.seen(command.output().unwrap(), &arguments)
    }

    /// Deploys two versions of `web` with the secret `key-one`, and updates `clone`. `apply` fails on `key-bad`.
    fn with_secret() -> Self {
        let clones = Self::new();
        let secret = "[secrets.pay]\nfile = 'pay.age'\n[services.web]\nenv.PAY = '{{ secrets.pay }}'\n\
            apply = ['sh', '-c', '! grep -q key-bad web.env']";
        clones.push("origin", 0, "web1 db1 page1");
        clones.edit("origin", "[services.web]", secret);
        clones.commit_secret("origin", "key-one");
        clones.push("origin", 0, "web1 db1 page1");
        clones.commit("origin", "web1", "web2");
        clones.push("origin", 0, "web2 db1 page1");
        clones.git("clone", "pull");
        clones
    }

    fn write_secret(&self, clone: &str, value: &str) {
        let text = self.bench.read("../config/grid/identity.txt");
        let identity: age::x25519::Identity =
            text.lines().find_map(|line| line.parse().ok()).unwrap();
        let sealed = age::encrypt(&identity.to_public(), value.as_bytes()).unwrap();
        std::fs::write(self.bench.path(clone).join("ops/pay.age"), sealed).unwrap();
    }

    fn commit_secret(&self, clone: &str, value: &str) {
        self.write_secret(clone, value);
        self.git(clone, "add ops/pay.age");
        self.git(clone, "commit -am secret");
    }

    #[track_caller]
    fn assert_secret(&self, value: &str) {
        let delivered = self.bench.read("machine/current/services/web/web.env");
        assert!(delivered.contains(value), "{delivered}");
    }

    /// Pushes, then checks the exit code and the files on the machine.
    #[track_caller]
    fn push(&self, clone: &str, code: i32, deployed: &str) {
        let arguments = ["--mesh", &format!("{clone}/ops"), "push", "atlas"];
        self.bench
            .grid_with(("GRID_STORE", "store"), &arguments)
            .exits(code);
        let read = |service| {
            self.bench
                .read(&format!("machine/current/services/{service}/a"))
        };
        assert_eq!(["web", "db", "page"].map(read).join(" "), deployed);
    }
}

#[test]
fn a_shallow_clone_of_an_older_commit_is_refused() {
    require!("git");
    let clones = Clones::new();
    clones.commit("origin", "web1", "web2");
    clones.push("origin", 0, "web2 db1 page1");
    clones.push("shallow", 7, "web2 db1 page1");
}

#[test]
fn an_emergency_command_is_not_the_push_that_later_checkouts_are_compared_with() {
    require!("git");
    for command in ["restart web", "push --keep-versions", "rollback web"] {
        let clones = Clones::new();
        let run = |clone: &str| {
            let command = format!("--mesh {clone}/ops {command}");
            let arguments: Vec<_> = command.split(' ').collect();
            clones.bench.grid_with(("GRID_STORE", "store"), &arguments)
        };
        let end_rollback = || {
            if command == "rollback web" {
                let arguments = ["--mesh", "origin/ops", "rollback", "web", "--end"];
                let seen = clones.bench.grid_with(("GRID_STORE", "store"), &arguments);
                seen.exits(0);
            }
        };
        let apply = "[services.web]\napply = ['true']";
        clones.commit("origin", "[services.web]", apply);
        clones.push("origin", 0, "web1 db1 page1");
        clones.git("clone", "pull");
        clones.commit("origin", "web1", "web2");
        clones.push("origin", 0, "web2 db1 page1");
        run("clone").exits(0);
        end_rollback();
        clones.push("origin", 0, "web2 db1 page1");
        clones.git("clone", "pull");
        clones.git("clone", "switch -c local");
        clones.commit("clone", "web2", "web9");
        run("clone").exits(0);
        let web = if command == "rollback web" {
            "web1"
        } else {
            "web2"
        };
        clones.push("origin", 0, &format!("{web} db1 page1"));
        clones.commit("origin", "web2", "web3");
        end_rollback();
        clones.push("origin", 0, "web3 db1 page1");
    }
}

#[test]
fn a_deploy_from_an_older_clone_brings_no_replaced_secret_back() {
    require!("git");
    let clones = Clones::new();
    let secret = "[secrets.pay]\nfile = 'pay.age'\n[services.web]\nenv.PAY = '{{ secrets.pay }}'";
    clones.push("origin", 0, "web1 db1 page1");
    clones.edit("origin", "[services.web]", secret);
    clones.commit_secret("origin", "key-one");
    clones.push("origin", 0, "web1 db1 page1");
    clones.git("clone", "pull");
    clones.commit_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);

    clones.run("clone", "plan").exits(7);
    clones.run("clone", "push atlas").exits(7);
    clones.assert_secret("key-two");

    // The earlier version reads no secret.
    clones.run("origin", "rollback web").exits(0);
    clones.run("origin", "rollback web --end").exits(0);
    clones.run("clone", "push atlas").exits(7);

    clones.git("clone", "pull");
    clones.commit_secret("clone", "key-three");
    clones.run("clone", "push atlas").exits(0);
    clones.assert_secret("key-three");

    // A commit that this clone lacks returns to the former value, so the clone must confirm its own.
    clones.git("origin", "pull ../clone");
    clones.commit_secret("clone", "key-four");
    clones.run("clone", "push --keep-versions").exits(0);
    clones.commit_secret("origin", "key-three");
    clones
        .run("origin", "push --keep-versions --older")
        .exits(0);
    clones.assert_secret("key-three");
    clones.run("clone", "push atlas").exits(7);
    clones.assert_secret("key-three");
    clones.run("clone", "push atlas --older").exits(0);
    clones.assert_secret("key-four");
}

#[test]
fn an_emergency_command_from_an_older_clone_keeps_a_replaced_secret() {
    require!("git");
    for (command, web) in [
        ("rollback web", "web1"),
        ("push --keep-versions", "web2"),
        ("restart web", "web2"),
    ] {
        let clones = Clones::with_secret();
        clones.commit_secret("origin", "key-two");
        clones.run("origin", "push --keep-versions").exits(0);

        let seen = clones.run("clone", command).exits(0);
        assert_eq!(seen.stderr().matches("checkout's value of pay").count(), 1);
        clones.assert_secret("key-two");
        assert_eq!(clones.bench.read("machine/current/services/web/a"), web);
        clones.run("clone", "push atlas").exits(7);

        // A later commit returns to the former value on purpose, which makes the newer value the replaced one.
        clones.git("clone", "pull");
        clones.git("origin", "revert --no-edit HEAD");
        clones.run("origin", "push --keep-versions").exits(0);
        clones.assert_secret("key-one");
        clones
            .run("clone", command.replace("rollback", "restart").as_str())
            .exits(0);
        clones.run("clone", "push atlas").exits(7);
        clones.assert_secret("key-one");
    }
}

#[test]
fn a_push_that_records_the_older_clone_does_not_end_the_guard_of_a_secret() {
    require!("git");
    let clones = Clones::with_secret();
    clones.commit_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones
        .run("clone", "push --keep-versions --network")
        .exits(0);
    clones.run("clone", "push --keep-versions").exits(0);
    clones.run("clone", "plan").exits(7);
    clones.assert_secret("key-two");

    clones.run("clone", "push --keep-versions --older").exits(0);
    clones.assert_secret("key-one");
    // That does not lock out the newer checkout.
    clones.run("origin", "push atlas").exits(0);
    clones.assert_secret("key-two");
}

#[test]
fn a_secret_that_failed_to_deploy_does_not_block_an_older_clones_rollback() {
    require!("git");
    for push in ["push --keep-versions", "push atlas"] {
        let clones = Clones::with_secret();
        clones.commit_secret("origin", "key-two");
        clones.run("origin", "push --keep-versions").exits(0);
        clones.commit_secret("origin", "key-bad");
        clones.run("origin", push).exits(4);
        clones.run("clone", "rollback web").exits(0);
        clones.assert_secret("key-two");
        assert_eq!(clones.bench.read("machine/current/services/web/a"), "web1");
    }
}

#[test]
fn a_discarded_commit_with_a_secret_does_not_block_a_later_revert() {
    require!("git");
    let clones = Clones::with_secret();
    clones.commit_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.commit_secret("clone", "key-three");
    clones.run("clone", "push --keep-versions").exits(0);
    clones.commit_secret("clone", "key-four");
    clones.run("clone", "push --keep-versions").exits(0);
    clones.git("clone", "revert --no-edit HEAD");
    clones.run("clone", "push --keep-versions").exits(0);
    clones.assert_secret("key-three");
}

#[test]
fn only_its_author_can_undo_an_uncommitted_secret() {
    require!("git");
    let clones = Clones::with_secret();
    clones.write_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.run_as("omar", "clone", "push atlas").exits(7);
    clones.run_as("omar", "clone", "rollback web").exits(0);
    clones.assert_secret("key-two");

    clones.git("origin", "checkout ops/pay.age");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.assert_secret("key-one");
}

#[test]
fn an_uncommitted_secret_outlasts_later_commits_and_its_authors_other_clone() {
    require!("git");
    let clones = Clones::with_secret();
    clones.write_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.run("clone", "push atlas").exits(7);

    clones.commit("clone", "web2", "web3");
    clones.git("", "clone --no-local clone job");
    clones
        .run_as("runner", "job", "push atlas")
        .exits(7)
        .prints("replaced the secret pay");
    clones.run_as("runner", "job", "rollback web").exits(0);
    clones.run("origin", "rollback web --end").exits(0);
    clones.assert_secret("key-two");

    // The remedy.
    clones.git("origin", "commit -am secret");
    clones.git("job", "pull --no-rebase --no-edit ../origin");
    clones.run_as("runner", "job", "push atlas").exits(0);
    clones.assert_secret("key-two");
}

#[test]
fn a_revert_that_arrives_together_with_its_commit_returns_to_the_secret() {
    require!("git");
    for is_committed_first in [true, false] {
        let clones = Clones::with_secret();
        clones.write_secret("origin", "key-two");
        if is_committed_first {
            clones.git("origin", "commit -am secret");
        }
        clones.run("origin", "push --keep-versions").exits(0);
        if !is_committed_first {
            clones.git("origin", "commit -am secret");
        }
        clones.git("origin", "revert --no-edit HEAD");
        clones.git("clone", "pull");
        clones.run_as("omar", "clone", "push atlas").exits(0);
        clones.assert_secret("key-one");
    }
}

#[test]
fn without_git_a_former_secret_returns_only_from_a_file_that_was_put_back() {
    require!("git");
    for script in [
        "rm -r origin/.git",
        "rm -r clone/.git",
        "rm -r origin/.git clone/.git",
        "git -C origin rm -q --cached ops/pay.age; git -C clone rm -q --cached ops/pay.age",
    ] {
        let clones = Clones::with_secret();
        clones.shell(script);
        clones.write_secret("origin", "key-two");
        clones.run("origin", "push --keep-versions").exits(0);
        clones.shell("touch clone/ops/notes");
        clones.run_as("omar", "clone", "push atlas").exits(7);
        clones.run_as("omar", "clone", "rollback web").exits(0);
        clones.assert_secret("key-two");

        clones.shell("cp -p clone/ops/pay.age origin/ops");
        clones.run("origin", "push --keep-versions").exits(0);
        clones.assert_secret("key-one");
    }
}

#[test]
fn a_revert_returns_to_a_secret_behind_a_link() {
    require!("git");
    let clones = Clones::with_secret();
    clones.shell("cd origin/ops; mv pay.age real.age; ln -s real.age pay.age");
    clones.git("origin", "add .");
    clones.git("origin", "commit -m link");
    clones.git("clone", "pull");
    clones.commit_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.git("origin", "revert --no-edit HEAD");
    clones.git("clone", "pull");
    clones.run_as("omar", "clone", "push atlas").exits(0);
    clones.assert_secret("key-one");
}

#[test]
fn putting_its_directory_back_returns_to_a_secret() {
    require!("git");
    let clones = Clones::with_secret();
    clones.shell("cd origin/ops; mkdir old; cp pay.age old");
    clones.write_secret("origin", "key-two");
    clones.shell("cd origin/ops; mkdir keys; mv pay.age keys");
    clones.edit("origin", "pay.age", "keys/pay.age");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.assert_secret("key-two");
    clones.shell("cd origin/ops; rm -r keys; mv old keys");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.assert_secret("key-one");
}

#[test]
fn a_declaration_may_name_the_former_file_of_a_secret_again() {
    require!("git");
    let clones = Clones::with_secret();
    let path = |name| clones.bench.path("origin/ops").join(name);
    std::fs::copy(path("pay.age"), path("old.age")).unwrap();
    clones.git("origin", "add ops/old.age");
    clones.commit_secret("origin", "key-two");
    clones.run("origin", "push --keep-versions").exits(0);
    clones.edit("origin", "pay.age", "old.age");
    clones
        .run_as("omar", "origin", "push --keep-versions")
        .exits(0);
    clones.assert_secret("key-one");
}

#[test]
fn a_secret_from_outside_the_repository_stops_no_deploy_of_another_branch() {
    require!("git");
    let clones = Clones::new();
    clones.bench.file("vault", "key-one");
    let vault = clones.bench.path("vault");
    let secret = format!(
        "[secrets.pay]\ncommand = ['cat', {vault:?}]\n[services.db]\nenv.PAY = '{{{{ secrets.pay }}}}'"
    );
    clones.commit("origin", "[services.db]", &secret);
    clones.push("origin", 0, "web1 db1 page1");
    clones.git("clone", "pull");
    clones.advance_clock();
    clones.commit("clone", "web1", "web9");
    clones.bench.file("vault", "key-two");
    let arguments = ["--mesh", "clone/ops", "push", "--keep-versions"];
    let kept = clones.bench.grid_with(("GRID_STORE", "store"), &arguments);
    kept.exits(0);
    clones.bench.file("vault", "key-one");
    let arguments = ["--mesh", "origin/ops", "push", "--keep-versions"];
    let kept = clones.bench.grid_with(("GRID_STORE", "store"), &arguments);
    kept.exits(0);
    clones.bench.file("vault", "key-four");
    clones.push("origin", 0, "web1 db1 page1");
}

#[test]
fn commit_times_decide_between_shallow_clones() {
    require!("git");
    let clones = Clones::new();
    for (name, old, new) in [("second", "web1", "web2"), ("reverted", "web2", "web1")] {
        clones.git("origin", "commit --allow-empty -m unrelated");
        clones.commit("origin", old, new);
        clones.git("", &format!("clone --no-local --depth 1 origin {name}"));
    }
    clones.push("second", 0, "web2 db1 page1");
    clones.push("shallow", 7, "web2 db1 page1");
    clones.push("reverted", 0, "web1 db1 page1");
}

#[test]
fn a_shallow_clone_is_refused_until_it_merges_a_hotfix_of_another_branch() {
    require!("git");
    let clones = Clones::new();
    clones.deploy_hotfix();
    clones.git("", "clone --no-local --depth 1 origin job");
    clones.push("job", 7, "web2 db1 page1");
    clones.detached_job("detached");
    for variable in ["GITHUB_REF_NAME", "CI_COMMIT_BRANCH"] {
        clones
            .push_from_job("detached", &[(variable, "main")])
            .exits(7)
            .prints("of branch hotfix")
            .prints("`fetch-depth: 0`")
            .prints("`GIT_DEPTH: 0`");
    }
    clones.git("origin", "pull --no-rebase --no-edit ../clone hotfix");
    clones.git("", "clone --no-local --depth 1 origin merged");
    clones.push("merged", 0, "web2 db2 page1");
}

#[test]
fn a_recovery_from_a_stale_clone_takes_the_advised_flag() {
    require!("git");
    let clones = Clones::new();
    clones.deploy_hotfix();
    clones.git("", "clone --no-local --depth 1 origin job");
    let run = |line: &str| {
        let arguments: Vec<_> = line.split(' ').collect();
        clones.bench.grid_with(("GRID_STORE", "store"), &arguments)
    };
    run("--mesh clone/ops backup --all safe").exits(0);
    for lost in ["machine", "store"] {
        std::fs::remove_dir_all(clones.bench.path(lost)).unwrap();
    }
    let recover = "--mesh job/ops restore --all safe --yes";
    run(recover).exits(7).prints("add `--older`");
    run(&format!("{recover} --older")).exits(0);
    let deployed = |name| {
        clones
            .bench
            .read(&format!("machine/current/services/{name}/a"))
    };
    assert_eq!(["web", "db"].map(deployed), ["web2", "db1"]);
}

#[test]
fn a_squash_merged_hotfix_needs_the_whole_history() {
    require!("git");
    let clones = Clones::new();
    clones.deploy_hotfix();
    clones.git("origin", "fetch ../clone hotfix");
    clones.git("origin", "merge --squash FETCH_HEAD");
    clones.git("origin", "commit -m squashed");
    clones.git("", "clone --no-local --depth 1 origin job");
    clones.push("job", 7, "web2 db1 page1");
    clones.git("job", "fetch --unshallow");
    clones.push("job", 0, "web2 db2 page1");
}

#[test]
fn a_detached_job_records_its_branch_and_a_tag_has_none() {
    require!("git");
    let clones = Clones::new();
    let push = |job: &str, variables: &[(&str, &str)]| {
        for _ in 0..2 {
            clones.git("origin", "commit --allow-empty -m later");
        }
        clones.detached_job(job);
        clones.push_from_job(job, variables)
    };
    let branch = |name| [("CI_COMMIT_REF_NAME", name)];
    push("first", &branch("main")).exits(0);
    push("same", &branch("main")).exits(0);
    push("other", &branch("next")).exits(7);
    let tag = [("CI_COMMIT_REF_NAME", "v1"), ("CI_COMMIT_TAG", "v1")];
    push("tag", &tag).exits(0);
    push("after-tag", &branch("next")).exits(0);
}

#[test]
fn an_unpulled_clone_with_its_own_commit_is_refused_until_it_pulls() {
    require!("git");
    for (old, new, deployed) in [
        ("web1", "web2", "web2 db1 page1"),
        ("page1", "page2", "web1 db1 page2"),
    ] {
        let clones = Clones::new();
        clones.commit("origin", old, new);
        clones.push("origin", 0, deployed);
        clones.advance_clock();
        for clone in ["clone", "shallow"] {
            clones.commit(clone, "db1", "db2");
            clones.push(clone, 7, deployed);
        }
        clones.commit("shallow", old, "conflicting");
        clones.push("shallow", 7, deployed);
        clones.git("clone", "fetch");
        clones.push("clone", 7, deployed);
        clones.git("clone", "pull --rebase");
        clones.push("clone", 0, &deployed.replace("db1", "db2"));
    }
}

#[test]
fn an_older_copy_without_git_is_refused() {
    require!("git");
    let clones = Clones::new();
    clones.commit("origin", "page1", "page2");
    clones.push("origin", 0, "web1 db1 page2");
    std::fs::remove_dir_all(clones.bench.path("clone/.git")).unwrap();
    clones.push("clone", 7, "web1 db1 page2");
    clones.edit("clone", "page1", "page3");
    clones.push("clone", 0, "web1 db1 page3");
}

#[test]
fn rebases_amendments_and_reverts_pass() {
    require!("git");
    let clones = Clones::new();
    clones.commit("clone", "web1", "web2");
    clones.push("clone", 0, "web2 db1 page1");
    clones.commit("origin", "db1", "db2");
    clones.git("clone", "pull --rebase");
    clones.push("clone", 0, "web2 db2 page1");
    clones.edit("clone", "web2", "web1");
    clones.edit("clone", "page1", "page2");
    clones.git("clone", "commit -a --amend --no-edit");
    clones.push("clone", 0, "web1 db2 page2");
    clones.git("clone", "revert --no-edit HEAD");
    clones.push("clone", 0, "web1 db2 page1");
}

#[test]
fn a_squash_merge_passes_in_a_clone_that_never_had_the_branch() {
    require!("git");
    for (depth, revert, deployed) in [
        (1, false, "web3 db2 page1"),
        (9, false, "web3 db2 page1"),
        (9, true, "web1 db2 page1"),
    ] {
        let clones = Clones::new();
        clones.commit("clone", "web1", "web2");
        clones.push("clone", 0, "web2 db1 page1");
        clones.advance_clock();
        clones.commit("clone", "web2", "web3");
        clones.commit("origin", "db1", "db2");
        clones.git("origin", "fetch ../clone main");
        clones.git("origin", "merge --squash FETCH_HEAD");
        clones.git("origin", "commit -m squashed");
        if revert {
            clones.git("origin", "revert --no-edit HEAD");
        }
        clones.git("", &format!("clone --no-local --depth {depth} origin job"));
        clones.push("job", 0, deployed);
    }
}

#[test]
fn a_push_from_an_export_does_not_hide_the_deployed_commit() {
    require!("git");
    let clones = Clones::new();
    clones.commit("origin", "page1", "page2");
    clones.push("origin", 0, "web1 db1 page2");
    std::fs::remove_dir_all(clones.bench.path("origin/.git")).unwrap();
    clones.push("origin", 0, "web1 db1 page2");
    clones.push("clone", 7, "web1 db1 page2");
}

#[test]
fn a_clone_that_lacks_a_submodule_update_is_refused() {
    require!("git");
    let clones = Clones::new();
    clones.git("origin", "clone ../clone ops/sub");
    clones.git("origin", "add ops/sub");
    clones.commit("origin", "\"page\"", "\"sub/ops/page\"");
    clones.git("clone", "pull");
    clones.bench.copy("origin/ops/sub", "clone/ops/sub");
    clones.commit("origin/ops/sub", "page1", "page2");
    clones.git("origin", "commit -am update");
    clones.push("origin", 0, "web1 db1 page2");
    clones.commit("clone", "db1", "db2");
    clones.push("clone", 7, "web1 db1 page2");
}

#[test]
fn another_project_with_the_same_mesh_name_is_not_told_to_take_over() {
    let clones = Clones::new();
    let bench = &clones.bench;
    bench.file("other/ops/mesh.toml", &bench.read("origin/ops/mesh.toml"));
    bench.file("other/ops/page", "another page");
    for command in ["init -b main", "add .", "commit -m first"] {
        clones.git("other", command);
    }
    let push = |directory: &str| bench.grid(&["--mesh", directory, "push", "--all"]);
    push("origin/ops").exits(0);
    push("clone/ops").exits(8).prints("--take-over");
    let clash = push("other/ops")
        .exits(8)
        .prints("give this mesh another `name`");
    assert!(!clash.all().contains("--take-over"), "{}", clash.all());
}
