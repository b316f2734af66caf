//! `packages`, on a dpkg database of the test's own. The bed `packages` has a real apt.

use crate::support::one_service;

#[test]
fn an_installed_provider_counts_only_if_it_conflicts_with_the_real_package() {
    require!("root", "dpkg-query");
    own_users!();
    for (state, provides, conflicts, code) in [
        ("installed", "nodejs-dev, npm (= 10)", "nodejs-dev, npm", 0),
        ("installed", "npm", "npm (<< 2)", 4),
        ("installed", "npm", "pnpm", 4),
        ("installed", "pnpm", "npm", 4),
        ("config-files", "npm", "npm", 4),
    ] {
        let mut bench = one_service("packages = ['npm']");
        let record = format!(
            "Package: nodejs\nStatus: install ok {state}\nVersion: 22\nArchitecture: all\nMaintainer: none\n\
             Description: none\nProvides: {provides}\nConflicts: {conflicts}\n"
        );
        bench.file("dpkg/status", &record);
        let database = bench.path("dpkg").display().to_string();
        bench.add_program(
            "dpkg-query",
            &format!("exec /usr/bin/dpkg-query --admindir={database} \"$@\""),
        );
        bench.add_program("apt-cache", "echo Package: npm");
        bench.add_program("apt-get", "exit 100");
        bench.add_program("dpkg", "");
        let output = bench.grid(&["push", "m"]).exits(code).all();
        assert_eq!(output.contains("install npm"), code != 0, "{output}");
    }
}
