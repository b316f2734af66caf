//! Two meshes on one machine or server, and two names for one machine.

use crate::support::{Bench, one_service};

const STAGING: [&str; 4] = ["--env", "staging", "push", "--all"];

/// Production has replaced `haproxy.cfg`. Staging's root is no neighbour of production's.
fn sharing_a_path(staging: &str) -> Bench {
    let bench = one_service("files = [{ path = 'PATH', content = 'production' }]");
    let path = bench.path("etc/haproxy/haproxy.cfg").display().to_string();
    bench.edit("PATH", &path);
    bench.file("etc/haproxy/haproxy.cfg", "packaged");
    bench.file(
        "env/staging.toml",
        &format!("mesh.name = 'staging'\nnodes.m.root = 'far/s'\n[services.app]\nfiles = [{{ path = '{path}', content = '{staging}' }}]\n"),
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

fn remove(bench: &Bench, environment: &[&str]) {
    for command in [&["unassign", "app"], &["push", "--all"]] {
        bench.grid(&[environment, command].concat()).exits(0);
    }
}

#[test]
fn the_file_of_another_mesh_is_replaced_only_by_a_take_over() {
    let bench = sharing_a_path("staging");
    let file = || bench.read("etc/haproxy/haproxy.cfg");
    bench
        .grid(&STAGING)
        .exits(4)
        .prints("haproxy.cfg belongs to the mesh shop in");
    assert_eq!(file(), "production");
    bench
        .grid(&[&STAGING[..], &["--take-over"]].concat())
        .exits(0)
        .prints("took over");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("belongs to the mesh staging in");
    assert_eq!(file(), "staging");
    remove(&bench, &STAGING[..2]);
    assert_eq!(file(), "production");
    remove(&bench, &[]);
    assert_eq!(file(), "packaged");
}

#[test]
fn an_identical_file_stays_until_the_last_mesh_leaves() {
    let bench = sharing_a_path("production");
    bench.file(
        "env/staging.toml",
        &(bench.read("env/staging.toml") + "node = 'm'\n"),
    );
    bench.grid(&STAGING).exits(0);
    bench.edit("'production'", "'changed'");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("belongs to the mesh staging");
    remove(&bench, &[]);
    assert_eq!(bench.read("etc/haproxy/haproxy.cfg"), "production");
    remove(&bench, &STAGING[..2]);
    assert_eq!(bench.read("etc/haproxy/haproxy.cfg"), "packaged");
}

#[test]
fn meshes_that_already_share_a_path_get_a_warning() {
    let bench = sharing_a_path("staging");
    // An earlier version of grid recorded no claim.
    bench
        .grid(&[&STAGING[..], &["--take-over"]].concat())
        .exits(0);
    std::fs::remove_file(bench.path("m/ceded")).unwrap();
    bench.edit("'production'", "'newer'");
    bench
        .grid(&["push", "--all"])
        .exits(0)
        .prints("also delivers");
    remove(&bench, &STAGING[..2]);
    assert_eq!(bench.read("etc/haproxy/haproxy.cfg"), "newer");
}

const B: &str = "[nodes.b]\ncourier = 'local'\nroot = 'ROOT'\n[services.other]\nnode = 'b'\nfiles = [{ path = 'b', content = 'b' }]\n";

#[test]
fn a_take_over_refuses_a_second_name_of_one_root() {
    for is_deployed in [false, true] {
        let bench = one_service("files = [{ path = 'a', content = 'a' }]");
        std::fs::create_dir(bench.path("m")).unwrap();
        std::os::unix::fs::symlink("m", bench.path("alias")).unwrap();
        if is_deployed {
            bench.grid(&["push", "--all"]).exits(0);
        }
        bench.file(
            "mesh.toml",
            &(bench.read("mesh.toml") + &B.replace("ROOT", "alias")),
        );
        for _ in 0..2 {
            bench
                .grid(&["push", "--all", "--take-over"])
                .exits(8)
                .prints("`root` of its own");
        }
        bench.grid(&["push", "--all"]).exits(8);
        let has = |name| bench.path(&format!("m/current/services/{name}")).exists();
        assert_eq!((has("app"), has("other")), (is_deployed, !is_deployed));
    }
}

#[test]
fn a_clone_can_be_taken_over() {
    let bench = one_service("files = [{ path = 'a', content = 'a' }]");
    bench.grid(&["push", "--all"]).exits(0);
    bench.copy("m", "clone");
    bench.file(
        "mesh.toml",
        &(bench.read("mesh.toml") + &B.replace("ROOT", "clone")),
    );
    bench
        .grid(&["push", "--all"])
        .exits(8)
        .prints("b is a clone of the disk of m")
        .prints("`grid push b --take-over`");
    bench.grid(&["status"]).prints("`grid push b --take-over`");
    bench.grid(&["push", "b", "--take-over"]).exits(0);
    assert!(
        bench.path("m/current/services/app").exists()
            && bench.path("clone/current/services/other").exists()
    );
}

#[test]
fn a_fenced_project_can_take_another_name() {
    let (first, second) = (
        one_service("apply = ['true']"),
        one_service("apply = ['true']"),
    );
    first.grid(&["push", "--all"]).exits(0);
    std::os::unix::fs::symlink(first.path("m"), second.path("m")).unwrap();
    for _ in 0..2 {
        second.grid(&["push", "--all"]).prints("fenced");
    }
    let renamed = "mesh.name = 'other'\nnodes.m = { courier = 'local', root = 'other' }
        services.app = { node = 'm', apply = ['true'] }";
    second.file("mesh.toml", renamed);
    second.grid(&["push", "--all"]).exits(0);
    for bench in [first, second] {
        bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    }
}

#[test]
fn an_uncertain_first_send_fixes_the_name_although_a_fence_follows() {
    let bench = one_service("build = ['sh', '-c', 'touch BUILT; sleep 2']");
    bench.edit("BUILT", bench.path("built").to_str().unwrap());
    let mut push = bench.command(&["push", "--all"]).spawn().unwrap();
    while !bench.path("built").exists() && push.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    push.kill().unwrap();
    push.wait().unwrap();
    let other = one_service("apply = ['true']");
    std::os::unix::fs::symlink(bench.path("m"), other.path("m")).unwrap();
    other.grid(&["push", "--all", "--take-over"]).exits(0);
    bench.grid(&["push", "--all"]).prints("fenced");
    bench.edit("shop", "other");
    bench
        .grid(&["push", "--all"])
        .prints("the mesh was renamed");
}
