//! Notes from `grid check` about valid but suspicious declarations.

use crate::support::{one_service, three_machines, told, with_billing};

#[test]
fn shell_syntax_in_command_is_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.a]\ncommand = [\"pass show a\"]\n\n[services.notice]\napply = [\"systemctl restart z\"]\n\
         check = [\"cd\", \"/tmp\", \"&&\", \"ls\"]\nremove = [\"find\", \".\", \"-exec\", \"touch\", \"{}\", \";\"]\n\
         test = [\"sh\", \"-c\", \"a && b | c\"]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `command` of [secrets.a] uses "pass show a" as the program name, including the whitespace: commands run without a shell, so write one string per argument or use ["sh", "-c", "…"]
    ! note: `apply` of notice uses "systemctl restart z" as the program name, including the whitespace: commands run without a shell, so write ["systemctl", "restart", "z"]
    ! note: `check` of notice passes "&&" to `cd` as a literal argument: commands run without a shell, so write one string per argument or use ["sh", "-c", "…"]
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn command_referring_to_undelivered_file_is_noted() {
    let bench = three_machines();
    // What is sent, by the declaration or by grid itself, and what is no plain path.
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\nconsumes = [\"accounts\"]\n\
         test = [\"ls\", \"{release}/notice.txt\", \"{release}/bindings/accounts/host\", \"{release}/notice.env\", \"{release}/bindings\", \
         \"{release}\", \"{release}/\", \"{release}/*.txt\", \"{release}/../x\", \"{release}/a && {release}/b\", \"--in={release}/conf/\"]\n",
    );
    bench.edit(
        "[[services.notice.files]]\n",
        "[[services.notice.files]]\npath = \"conf/a\"\ncontent = \"\"\n\n[[services.notice.files]]\n\
         path = \"/opt/notice/ring.sh\"\ncontent = \"\"\n\n[[services.notice.files]]\n",
    );
    let right = bench.grid(&["check"]).exits(0);
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"sh\", \"{release}/logn.sh\"]",
    );
    bench.edit(
        "\"{release}/accounts.sh\", \"load\"",
        "\"{release}/bin/accounts.sh\", \"load\", \"{release}/grants.txt\"",
    );
    bench.edit(
        "\"{release}/bindings\",",
        "\"{release}/bindings/acounts/host\",",
    );
    bench.edit("\"{release}/notice.txt\"", "\"{release}/rng.sh\"");
    bench.edit("--in={release}/conf/", "--in={release}/fonts/all");
    bench.edit("\"{release}/*.txt\"", "\"{release}/binding/accounts\"");
    let noted = bench.grid(&["check"]).exits(0);
    insta::assert_snapshot!(told(&[right, noted]), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `test` of notice uses "{release}/a && {release}/b" as one file name, including the whitespace: commands run without a shell, so write one string per argument or use ["sh", "-c", "…"]
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `load` of [services.accounts.provides] refers to {release}/bin/accounts.sh, but no file in `files` of accounts has `path = "bin/accounts.sh"`: did you mean {release}/accounts.sh?
    ! note: `check` of billing refers to {release}/logn.sh, but no file in `files` of billing has `path = "logn.sh"`: did you mean {release}/login.sh?
    ! note: `test` of notice refers to {release}/binding/accounts, but no file in `files` of notice has `path = "binding/accounts"`: did you mean {release}/bindings/accounts?
    ! note: `test` of notice refers to {release}/bindings/acounts/host, but no file in `files` of notice has `path = "bindings/acounts/host"`: did you mean {release}/bindings/accounts/host?
    ! note: `test` of notice refers to {release}/fonts/all, but no file in `files` of notice has `path = "fonts/all"`: add it to `[[services.notice.files]]`, unless the command creates it
    ! note: `test` of notice refers to {release}/rng.sh, but no file in `files` of notice has `path = "rng.sh"`: did you mean /opt/notice/ring.sh?
    ! note: `test` of notice uses "{release}/a && {release}/b" as one file name, including the whitespace: commands run without a shell, so write one string per argument or use ["sh", "-c", "…"]
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn env_file_is_not_suggested_for_undelivered_script() {
    let bench = with_billing();
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\napply = [\"sh\", \"{release}/billing.sh\"]\n",
    );
    let told = bench.grid(&["check"]).exits(0).all();
    assert!(!told.contains("did you mean"), "{told}");
    assert!(
        told.contains("add it to `[[services.billing.files]]`"),
        "{told}"
    );
}

#[test]
fn undelivered_relative_script_and_missing_binding_are_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\ntest = [\"sh\", \"notice.txt\"]\napply = [\"./run.sh\"]\nremove = [\"/bin/bash\", \"./gone.sh\", \"x\"]\n\
         check = [\"python3\", \"-c\", \"x\", \"{release}/bindings/accounts/host\"]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `apply` of notice refers to {release}/run.sh, but no file in `files` of notice has `path = "run.sh"`: add it to `[[services.notice.files]]`, unless the command creates it
    ! note: `check` of notice refers to {release}/bindings/accounts/host, but notice has no account on accounts: check its `consumes`
    ! note: `remove` of notice refers to {release}/gone.sh, but no file in `files` of notice has `path = "gone.sh"`: add it to `[[services.notice.files]]`, unless the command creates it
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn template_expression_in_command_is_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\napply = [\"sh\", \"-c\", \"echo {{ secrets.api }} > x\"]\n\
         test = [\"docker\", \"inspect\", \"-f\", \"{{.State.Running}}\", \"{{ json .Mounts }}\", \"{{ name }}\"]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `apply` of notice contains a template expression, but commands are not rendered: read the value from a template in `files`, or credentials from `bindings/`
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    ");
}

#[test]
fn subtable_of_misspelt_service_gets_suggestion() {
    let bench = with_billing();
    let path = bench.path("mesh.toml");
    let whole = std::fs::read_to_string(&path).unwrap();
    let more = "\n[[services.biling.files]]\npath = \"a\"\ncontent = \"a\"\n";
    std::fs::write(&path, format!("{whole}{more}")).unwrap();
    let noted = bench.grid(&["check"]).exits(0);
    bench.edit(
        "[services.accounts.provides]",
        "[services.acounts.provides]",
    );
    let refused = bench.grid(&["check"]).exits(3);
    insta::assert_snapshot!(told(&[noted, refused]), @r#"
    $ grid check
    try: 3 machines and 4 services in 1 file, no errors
    ! note: biling is not assigned to a machine and has no consumers: did you mean billing? Otherwise run `grid assign biling NODE`
    $ grid check
    ! error: mesh.toml:40:13: accounts is not a provider
    !   40 | consumes = ["accounts"]
    !      |             ^^^^^^^^^^
    !      = did you mean "acounts"?
    [exit 3]
    "#);
}

#[test]
fn template_syntax_in_unrendered_file_is_noted() {
    let bench = three_machines();
    bench.edit(
        "source = \"notice.txt\"",
        "content = \"on {{ node.name }}\"",
    );
    bench.edit("source = \"login.sh\"", "source = \"login.sh.j2\"");
    bench.file("login.sh.j2", "");
    let noted = bench.grid(&["check"]).exits(0);
    let json = bench.grid(&["check", "--json"]).exits(0);
    crate::support::schema::hold("check", &[serde_json::from_slice(json.raw()).unwrap()]);
    assert!(json.stdout().contains("\"notes\": ["), "{}", json.stdout());
    // Also where it would be no template.
    bench.edit("on {{ node.name }}", "on {{ node.name }} {#");
    let odd = bench.grid(&["check"]).exits(0).all();
    assert!(
        odd.contains(
            "`content` of notice.txt of notice contains a template expression but is not rendered"
        ),
        "{odd}"
    );
    // What is another program's is nobody's mistake.
    bench.edit(
        "on {{ node.name }} {#",
        "on {{ $labels.instance }} { } {# #} {{ }}",
    );
    let other = bench.grid(&["check"]).exits(0).all();
    assert!(!other.contains("`content`"), "{other}");
    insta::assert_snapshot!(noted.all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `source = "login.sh.j2"` of billing is not rendered: use `template = "login.sh.j2"` to render it
    ! note: `content` of notice.txt of notice contains a template expression but is not rendered: move the text to a file and use `template`
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn misspelt_release_placeholder_is_rejected_and_other_braces_pass() {
    let bench = three_machines();
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"awk\", \"{print} {{.Names}} {}\", \"{releas}/login.sh\"]",
    );
    bench.edit(
        "[\"sh\", \"{release}/accounts.sh\", \"load\"]",
        "[\"{relaese}/load\"]",
    );
    let told = bench.grid(&["check"]).exits(3).all();
    assert_eq!(
        told.matches("did you mean `{release}`?").count(),
        2,
        "{told}"
    );
    assert!(
        told.contains("unknown placeholder {releas} in `check` of billing"),
        "{told}"
    );
    assert!(
        told.contains("unknown placeholder {relaese} in `load` of accounts"),
        "{told}"
    );
}

#[test]
fn unassigned_service_is_not_reported_as_misspelt() {
    let bench = with_billing();
    let whole = std::fs::read_to_string(bench.path("mesh.toml")).unwrap();
    // Near `billing`, and a service: by what it does, by its own header, by what it needs.
    let more = "\n[services.filling]\nnode = \"atlas\"\ncheck = [\"true\"]\n\n[services.milling]\n\n[[services.milling.files]]\npath = \"a\"\ncontent = \"a\"\n\n\
                [services]\nkilling.consumes = [\"accounts\"]\n";
    bench.file("mesh.toml", &format!("{whole}{more}"));
    bench.grid(&["unassign", "filling"]).exits(0);
    let told = bench.grid(&["check"]).exits(0).all();
    assert!(!told.contains("did you mean"), "{told}");
}

#[test]
fn unassigned_provider_with_consumers_gets_assign_hint() {
    let bench = with_billing();
    bench.grid(&["unassign", "accounts"]).exits(0);
    let told = bench.grid(&["check"]).exits(0).all();
    let assign = "run `grid assign accounts NODE`";
    let note =
        format!("! note: accounts is not assigned to a machine, so billing waits for it: {assign}");
    assert!(told.contains(&note), "{told}");
    let told = bench.grid(&["push", "borealis", "--dry-run"]).exits(4);
    assert!(
        told.stderr().contains(&format!("next: {assign}")),
        "{}",
        told.all()
    );
}

#[test]
fn shell_expansion_in_command_is_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.a]\ncommand = [\"cat\", \"~/a\"]\n\n[services.notice]\napply = [\"ls\", \"${HOME}/a\"]\n\
         test = [\"sh\", \"-c\", \"echo $HOME\"]\n",
    );
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"sh\", \"$GRID_RELEASE/login.sh\"]",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `command` of [secrets.a] contains ~/, which is not expanded because commands run without a shell: use ["sh", "-c", "…"]
    ! note: `check` of billing contains $GRID_RELEASE, which is not expanded because commands run without a shell: use `{release}` for the service's directory
    ! note: `apply` of notice contains ${HOME}, which is not expanded because commands run without a shell: use ["sh", "-c", "…"]
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn non_executable_script_run_directly_is_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\napply = [\"./a\"]\ncheck = [\"{release}/b\"]\ntest = [\"./c\"]\nremove = [\"/opt/d\"]\n",
    );
    bench.edit(
        "[[services.notice.files]]\n",
        "[[services.notice.files]]\npath = \"a\"\ncontent = \"\"\n\n[[services.notice.files]]\npath = \"b\"\ncontent = \"\"\nmode = \"0640\"\n\n\
         [[services.notice.files]]\npath = \"c\"\ncontent = \"\"\nmode = \"0700\"\n\n[[services.notice.files]]\npath = \"/opt/d\"\ncontent = \"\"\n\n\
         [[services.notice.files]]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `apply` of notice runs ./a, but the file is not executable: run it with `sh`, or set `mode = "0755"`
    ! note: `check` of notice runs {release}/b, but the file is not executable: run it with `sh`, or set `mode = "0750"`
    ! note: `remove` of notice runs /opt/d, but the file is not executable: run it with `sh`, or set `mode = "0755"`
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn crlf_script_and_script_run_by_bare_name_are_noted() {
    let bench = three_machines();
    let script = bench.read("login.sh");
    bench.file("login.sh", &script.replace('\n', "\r\n"));
    bench.file("notice.txt", "read by nobody's shell\r\n");
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\ntest = [\"cat\", \"notice.txt\"]\napply = [\"a.sh\", \"x\"]\ncheck = [\"b\"]\n",
    );
    bench.edit(
        "[[services.notice.files]]\n",
        "[[services.notice.files]]\npath = \"a.sh\"\ncontent = \"true\\r\\n\"\n\n[[services.notice.files]]\npath = \"b\"\ncontent = \"\"\n\
         mode = \"0755\"\n\n[[services.notice.files]]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `apply` of notice runs a.sh, which is looked up in the machine's PATH: to run the service's file, use `apply = ["sh", "{release}/a.sh"]`
    ! note: `check` of notice runs b, which is looked up in the machine's PATH: to run the service's file, use `check = ["{release}/b"]`
    ! note: login.sh has Windows line endings (CRLF), which break shell scripts: convert them with `sed -i 's/\r$//' login.sh`
    ! note: `content` of a.sh of notice has Windows line endings (CRLF), which break shell scripts: save the declaration with Unix line endings
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn release_placeholder_in_script_and_unsplit_arguments_are_noted() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\ntest = [\"sh\", \"{release}/a.sh quick\"]\napply = [\"sh\", \"-c\", \"{release}/a.sh all\"]\ncheck = [\"sh\", \"a.sh\"]\n",
    );
    bench.edit(
        "[[services.notice.files]]\n",
        "[[services.notice.files]]\npath = \"a.sh\"\ncontent = \"cat {release}/notice.txt\"\n\n[[services.notice.files]]\n",
    );
    insta::assert_snapshot!(bench.grid(&["check"]).exits(0).all(), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: `test` of notice uses "{release}/a.sh quick" as one file name, including the whitespace: commands run without a shell, so write one string per argument or use ["sh", "-c", "…"]
    ! note: `content` of a.sh of notice contains {release}, which is only substituted in declared commands: use `$GRID_RELEASE` in scripts
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    "#);
}

#[test]
fn undelivered_provider_script_is_noted_unless_via_is_set() {
    let bench = three_machines();
    bench.edit(
        "load = [\"sh\", \"{release}/accounts.sh\"",
        "load = [\"sh\", \"accounts.py\"",
    );
    let told = bench.grid(&["check"]).exits(0).all();
    assert!(
        told.contains("note: `load` of [services.accounts.provides] refers to {release}/accounts.py, but no file in"),
        "{told}"
    );
    bench.edit(
        "port = 7000\n",
        "port = 7000\nvia = [\"podman\", \"exec\", \"-i\", \"a\"]\n",
    );
    let told = bench.grid(&["check"]).exits(0).all();
    assert!(!told.contains("accounts.py"), "{told}");
}

#[test]
fn a_scripts_own_release_variable_is_no_placeholder() {
    let bench =
        one_service("apply = ['./a']\nfiles = [{ path = 'a', source = 'a', mode = '0755' }]");
    for (script, is_placeholder) in [
        ("release=1; echo ${release}", false),
        ("rpm -q --qf '%{release}' bash", false),
        ("  # Called as {release}/a", false),
        ("release = 1\nprint(f'{release}')", false),
        ("release=1; cat {release}/${release}", true),
        ("{release}/b", true),
        ("#!{release}/venv/bin/python", true),
        ("sed 's#@DIR@#{release}#' b", true),
        ("cp ${release}/b .", true),
        ("cd \"${release}\"", true),
        ("read -r release; cd ${release}", false),
        (". ./settings\ncat ${release}/b", false),
    ] {
        bench.file("a", script);
        let output = bench.grid(&["push", "m", "--dry-run"]).exits(0).all();
        assert_eq!(
            output.contains("only substituted"),
            is_placeholder,
            "{script}: {output}"
        );
    }
}

#[test]
fn a_push_reads_the_likely_haproxy_files_of_a_tree_and_check_reads_all() {
    for (path, is_likely) in [
        ("single", true),
        ("tree/10-llm.cfg", true),
        ("tree/haproxy/llm", true),
        ("tree/named", true),
        ("tree/notes.txt", false),
    ] {
        let bench = one_service(
            "apply = ['sh', '-c', 'proxy -f {release}/named -D']\n\
             files = [{ path = '.', source = 'tree/' }, { path = 'single', source = 'single' }]",
        );
        bench.file("single", "");
        bench.file("tree/named", "");
        bench.file(path, "server a a:80 agent-check agent-send a/llm");
        bench.grid(&["check"]).exits(0).prints("weight 1,");
        let output = bench.grid(&["push", "m", "--dry-run"]).exits(0).all();
        assert_eq!(output.contains("weight 1,"), is_likely, "{path}: {output}");
    }
}

#[test]
fn a_push_reads_the_whole_tree_of_a_service_that_runs_haproxy() {
    for keys in [
        "apply = ['sh', '-c', 'cat parts/* >all; haproxy -f all']",
        "apply = ['sh', 'parts/reload']",
        "units = ['haproxy']",
        "packages = ['haproxy']",
        "[services.api]\nnode = 'm'\napply = ['true']\ndrain = { via = 'app', haproxy = 'api' }",
    ] {
        let bench = one_service(&format!(
            "files = [{{ path = 'parts', source = 'parts/' }}]\n{keys}"
        ));
        bench.file(
            "parts/0.cfg",
            "global\nstats socket /a level admin\nserver-state-file /b",
        );
        bench.file("parts/reload", "cat parts/[0-9]* >all; haproxy -f all");
        bench.file("parts/1", "defaults\nload-server-state-from-file global");
        bench.file("parts/2", "server a a:80 agent-check agent-send a/llm");
        let output = bench.grid(&["push", "m", "--dry-run"]).exits(0).all();
        assert!(output.contains("weight 1,"), "{keys}: {output}");
        assert!(!output.contains("forget a drain"), "{keys}: {output}");
    }
}
