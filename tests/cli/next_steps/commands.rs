//! Mistakes and states that individual commands report.

use super::{Case, after, edited, nothing};
use crate::support::{
    Bench, all_current, kill_a_push_of_cygnus, one_service, three_machines, with_billing,
};

/// A site on a local machine, whose daemon does not run, and one in a cluster.
fn sites() -> Bench {
    let bench = Bench::new("");
    let text = format!(
        "[mesh]\nname = 'prod'\n[signals]\nmode = 'poll'\nport = 1\ncheck = ['true']\nsettings.special_addresses = true\n\
         [nodes.atlas]\ncourier = 'local'\nroot = {:?}\naddress = '127.0.0.1'\n\
         [nodes.eridanus]\ncourier = 'manifests'\nfolder = 'gitops'\naddress = '127.0.0.2'\n",
        bench.path("atlas")
    );
    bench.file("mesh.toml", &text);
    bench
}

fn deployed_sites() -> Bench {
    after(sites(), &["push --all"])
}

fn with_evidence(bench: Bench) -> Bench {
    crate::evidence::commands::document(&bench.path("file"));
    bench.copy("file", "input");
    bench
}

fn killed() -> Bench {
    let bench = all_current();
    kill_a_push_of_cygnus(&bench);
    bench
}

/// The follower changed so often that the version which it had with its leader's previous one is gone.
fn outdated_follower() -> Bench {
    let bench = one_service(
        "files = [{ path = 'v', source = 'app' }]\n[services.worker]\nnode = 'm'\nfollows = 'app'\n\
         files = [{ path = 'v', source = 'worker' }]",
    );
    bench.file("app", "0");
    for version in 0..6 {
        bench.file("worker", &version.to_string());
        bench.grid(&["push", "m"]).exits(0);
        bench.file("app", "1");
    }
    bench
}

#[rustfmt::skip]
pub(super) const CASES: &[Case] = &[
    Case { name: "no declaration", arrange: Bench::bare, reported_by: &["--mesh file check"], repair: nothing },
    Case { name: "a new mesh", arrange: Bench::bare, reported_by: &["init"], repair: nothing },
    Case {
        name: "a directory name is no mesh name",
        arrange: Bench::bare,
        reported_by: &["init ___"],
        repair: nothing,
    },
    Case { name: "a demo's directory is in use", arrange: three_machines, reported_by: &["try ."], repair: nothing },
    Case {
        name: "a machine is named wrongly",
        arrange: || after(three_machines(), &["push --all"]),
        reported_by: &["push accounts/billing", "push billing", "push notice", "push atlas,cygnus", "push *", "issue"],
        repair: nothing,
    },
    Case {
        name: "a service is unassigned wrongly",
        arrange: all_current,
        reported_by: &["unassign notice billing", "unassign notice atlas", "unassign notice cygnus", "assign notice atlas cygnus", "unassign notice cygnus"],
        repair: nothing,
    },
    Case {
        name: "a machine is forgotten wrongly",
        arrange: all_current,
        reported_by: &["forget cygnus notice", "forget notice", "forget Bad!", "forget cygnus --left-behind", "forget cygnus", "forget cygnus --yes"],
        repair: nothing,
    },
    Case {
        name: "a renamed machine is forgotten",
        arrange: || {
            let bench = after(edited("[nodes.cygnus]", "[nodes.cygnus]\naddress = 'localhost'"), &["push cygnus"]);
            bench.edit("[nodes.cygnus]", "[nodes.draco]");
            bench.edit("node = \"cygnus\"", "node = \"draco\"");
            bench
        },
        reported_by: &["push cygnus", "forget cygnus --yes"],
        repair: nothing,
    },
    Case {
        name: "an account cannot be issued or rotated",
        arrange: three_machines,
        reported_by: &["issue accounts/partner", "issue accounts/notice", "issue accounts/billing --outside", "rotate nonsense", "rotate accounts/partner"],
        repair: nothing,
    },
    Case { name: "an account is not minted", arrange: with_billing, reported_by: &["rotate accounts/billing"], repair: nothing },
    Case { name: "an account changes", arrange: all_current, reported_by: &["rotate accounts/billing", "provisions", "hold borealis repair", "provisions", "revoke accounts/billing --yes", "rotate accounts/billing"], repair: nothing },
    Case {
        name: "the provider of an outside account moves",
        arrange: || after(three_machines(), &["issue accounts/partner --outside", "push --all"]),
        reported_by: &["assign accounts borealis"],
        repair: nothing,
    },
    Case {
        name: "a secret is not generated",
        arrange: || one_service("[secrets.key]\ncommand = ['echo', 'value']"),
        reported_by: &["rotate --secret key"],
        repair: nothing,
    },
    Case {
        name: "a restart would deploy other changes",
        arrange: || edited("[services.notice]\n", "[services.notice]\napply = ['true']\n"),
        reported_by: &["restart notice"],
        repair: nothing,
    },
    Case { name: "a service has no `run`", arrange: all_current, reported_by: &["logs notice"], repair: nothing },
    Case { name: "a command lacks its dashes", arrange: all_current, reported_by: &["run notice true", "run notice ls -l", "notice run"], repair: nothing },
    Case { name: "a follower's version is gone", arrange: outdated_follower, reported_by: &["rollback app"], repair: nothing },
    Case { name: "a push did not end", arrange: killed, reported_by: &["history 2", "unassign notice"], repair: nothing },
    Case {
        name: "the history is long",
        arrange: || after(after(three_machines(), &["issue accounts/partner --outside"]), &["rotate accounts/partner"; 20]),
        reported_by: &["history"],
        repair: nothing,
    },
    Case {
        name: "an export is restored",
        arrange: || after(all_current(), &["store export backup"]),
        reported_by: &["store import backup --force"],
        repair: nothing,
    },
    Case {
        name: "the store belongs to another mesh",
        arrange: || {
            let bench = all_current();
            bench.file("mesh.toml", "[mesh]\nname = 'other'\n[nodes.m]\ncourier = 'local'\nroot = 'm'\n");
            bench
        },
        reported_by: &["push --all"],
        repair: nothing,
    },
    Case { name: "a site has no identity", arrange: sites, reported_by: &["signals get atlas", "signals render --site eridanus"], repair: nothing },
    Case { name: "a CA rotation is in progress", arrange: || after(deployed_sites(), &["rotate --ca"]), reported_by: &["rotate --ca"], repair: nothing },
    Case { name: "the old CA is in use", arrange: || after(deployed_sites(), &["rotate --ca", "push --behind"]), reported_by: &["rotate --ca"], repair: nothing },
    Case {
        name: "a site daemon is down",
        arrange: deployed_sites,
        reported_by: &["signals get atlas"],
        repair: |bench, _| bench.copy("atlas/current/services/site/site.toml", "file"),
    },
    Case {
        name: "a site has its own identity",
        arrange: || {
            let bench = sites();
            bench.edit("[nodes.atlas]\n", &format!("[nodes.atlas]\npins = ['{}']\n", "a".repeat(64)));
            bench
        },
        reported_by: &["signals get atlas"],
        repair: |bench, _| {
            let identity = crate::support::site::Authority::new().site("atlas");
            bench.file("file", &(identity.pem + &identity.key));
        },
    },
    Case { name: "a site is in a cluster", arrange: || with_evidence(sites()), reported_by: &["evidence eridanus"], repair: nothing },
    Case {
        name: "evidence is stale or not found",
        arrange: || with_evidence(three_machines()),
        reported_by: &["evidence --file file", "evidence atlas", "evidence --file /dev/null", "evidence clear --file file --epoch 00000000000000000000000000000009"],
        repair: nothing,
    },
];
