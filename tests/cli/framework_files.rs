//! Small look-alikes of frameworks that write in their own directory. The beds in `projects` deploy the real ones.

use std::time::Duration;

use crate::support::one_service;

struct Project {
    /// Delivered files, as a new project has them.
    skeleton: &'static [&'static str],
    /// Where the first request compiles the page.
    compiled: &'static str,
    /// The other files of each request or task.
    written: &'static str,
    /// The files of a crash.
    dumped: &'static str,
}

fn deploys_twice_and_after_a_crash(project: &Project) {
    let Project {
        compiled,
        written,
        dumped,
        ..
    } = project;
    let bench = one_service("files = [{ path = '.', source = 'app/' }]\napply = ['true']");
    for path in project.skeleton {
        bench.file(&format!("app/{path}"), "delivered");
    }
    let server = format!(
        "write() {{ for path; do mkdir -p \"$(dirname $path)\" && echo $$ >>$path; done; }}\n\
         [ -f {compiled} ] || {{ write {compiled} && cp page {compiled}; }}\n\
         write {written}\n\
         [ $1 != crash ] || {{ write {dumped} && kill -KILL $$; }}\n\
         cat {compiled}\n"
    );
    bench.file("app/server", &server);
    for (version, request) in [("1", "page"), ("2", "page"), ("3", "crash"), ("4", "page")] {
        bench.file("app/page", version);
        bench.grid(&["push", "--all"]).exits(0);
        // File times have the resolution of a clock tick.
        std::thread::sleep(Duration::from_millis(20));
        let mut server = bench.around("sh");
        server.current_dir(bench.path("m/current/services/app"));
        let page = server.args(["server", request]).output().unwrap().stdout;
        let expected = if request == "crash" { "" } else { version };
        assert_eq!(String::from_utf8_lossy(&page), expected);
    }
}

#[test]
fn symfony() {
    deploys_twice_and_after_a_crash(&Project {
        skeleton: &["symfony.lock", "public/index.php"],
        compiled: "var/cache/prod/twig/4f/page.php",
        written: "var/cache/prod/pools/system/a var/log/prod.log public/error_log",
        dumped: "public/core",
    });
}

#[test]
fn yii() {
    deploys_twice_and_after_a_crash(&Project {
        skeleton: &["runtime/.gitignore", "web/assets/.gitignore", "web/index.php"],
        compiled: "runtime/cache/3a/page.bin",
        written: "runtime/logs/app.log runtime/mutex/a.lock web/assets/9c1e5f3a/yii.js",
        dumped: "web/core.812",
    });
}

#[test]
fn celery() {
    deploys_twice_and_after_a_crash(&Project {
        skeleton: &["tasks.py"],
        compiled: "__pycache__/tasks.cpython-313.pyc",
        written: "celerybeat-schedule celerybeat-schedule-wal celerybeat.pid worker.log",
        dumped: "core",
    });
}
