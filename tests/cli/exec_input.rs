//! `grid exec -i` and `-t`.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Stdio;

use super::exec::wait_for;
use crate::support::delivery::sshd::Sshd;
use crate::support::{Bench, Seen, three_machines};

fn with_input(bench: &Bench, input: &[u8], arguments: &[&str]) -> Seen {
    fs::write(bench.path("input"), input).unwrap();
    let mut command = bench.command(arguments);
    command.stdin(File::open(bench.path("input")).unwrap());
    bench.seen(command.output().unwrap(), arguments)
}

/// One machine for each courier, named after it.
fn all_couriers(sshd: &Sshd) -> Bench {
    let mut toml = format!(
        "[mesh]\nname = 'm'\n[defaults]\naddress = '127.0.0.2'\nport = {}\nuser = 'root'\nidentity = {:?}\n",
        sshd.port,
        sshd.home().join(".ssh/id_ed25519")
    );
    for courier in COURIERS {
        toml += &format!("[nodes.{courier}]\ncourier = '{courier}'\nroot = '/nowhere/{courier}'\n");
    }
    let bench = Bench::new(&toml);
    let host_key = fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    bench.file(
        "known_hosts",
        &format!("[127.0.0.2]:{} {host_key}", sshd.port),
    );
    bench
}

const COURIERS: [&str; 3] = ["local", "ssh", "openssh"];

#[test]
fn large_binary_input_arrives_whole_while_the_command_prints() {
    slow!();
    require!("root", "sshd");
    let sshd = Sshd::start();
    let bench = all_couriers(&sshd);
    // Larger than an SSH window, in both directions.
    let input: Vec<u8> = (0..3_000_000_u32)
        .map(|n| (n.wrapping_mul(2_654_435_761) >> 13).to_le_bytes()[0])
        .collect();
    let copy = bench.path("copy");
    for courier in COURIERS {
        let script = "sleep 0.2; tee $0 | base64 -w 60000";
        let seen = with_input(
            &bench,
            &input,
            &[
                "exec",
                "-i",
                courier,
                "--",
                "sh",
                "-c",
                script,
                copy.to_str().unwrap(),
            ],
        );
        assert_eq!(seen.exits(0).stdout().lines().count(), 67, "{courier}");
        assert!(fs::read(&copy).unwrap() == input, "{courier}");
        fs::remove_file(&copy).unwrap();
        with_input(
            &bench,
            &input,
            &["exec", "-i", courier, "--", "sh", "-c", "exit 3"],
        )
        .exits(4)
        .prints("exited with 3");
    }
}

#[test]
fn each_machine_gets_a_copy_of_the_input() {
    let arguments = [
        "exec",
        "-i",
        "--parallel",
        "1",
        "atlas",
        "cygnus",
        "--",
        "cat",
    ];
    let bench = three_machines();
    let seen = with_input(&bench, b"end\ndata 1", &arguments).exits(0);
    assert_eq!(
        seen.stdout(),
        "atlas  | end\natlas  | data 1\ncygnus | end\ncygnus | data 1\n"
    );
    assert_eq!(with_input(&bench, b"", &arguments).exits(0).stdout(), "");
}

#[test]
fn input_of_several_blocks_arrives_whole_from_a_file_and_from_a_pipe() {
    let bench = three_machines();
    let script = r#"seq 400000 >input; cksum <input
        "$0" exec -i atlas -- cksum <input; cat input | "$0" exec -i atlas -- cksum"#;
    let mut shell = bench.around("sh");
    shell.args(["-ec", script, env!("CARGO_BIN_EXE_grid")]);
    let output = bench.seen(shell.output().unwrap(), &[]).exits(0).stdout();
    let sum = output.lines().next().unwrap();
    assert_eq!(output, format!("{sum}\natlas | {sum}\natlas | {sum}\n"));
}

#[test]
fn a_lost_controller_is_not_taken_for_the_end_of_the_input() {
    let bench = three_machines();
    let script = "exec 2>/dev/null; cd $0; trap 'touch stopped; exit' TERM; read -r line; touch started; cat && touch committed";
    let mut command = bench.command(&[
        "exec",
        "-i",
        "atlas",
        "--",
        "sh",
        "-c",
        script,
        bench.path("").to_str().unwrap(),
    ]);
    let mut grid = command.stdin(Stdio::piped()).spawn().unwrap();
    grid.stdin.as_mut().unwrap().write_all(b"begin\n").unwrap();
    wait_for(&bench, "started");
    grid.kill().unwrap();
    grid.wait().unwrap();
    wait_for(&bench, "stopped");
    assert!(!bench.path("committed").exists());
}

#[test]
fn dropped_input_causes_a_warning() {
    let bench = three_machines();
    let arguments = ["exec", "atlas", "--", "cat"];
    let seen = with_input(&bench, b"data\n", &arguments)
        .exits(0)
        .prints("pass -i");
    assert_eq!(seen.stdout(), "");
    let mut slow_producer = bench
        .command(&arguments)
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let _open = slow_producer.stdin.take();
    bench
        .seen(slow_producer.wait_with_output().unwrap(), &arguments)
        .prints("pass -i");
    assert_eq!(with_input(&bench, b"", &arguments).stderr(), "");
    assert_eq!(bench.grid(&arguments).stderr(), "");
}

#[test]
fn a_terminal_gets_keys_size_changes_and_ctrl_c_and_is_restored() {
    require!("root", "sshd", "python3");
    let sshd = Sshd::start();
    let bench = all_couriers(&sshd);
    let script = "trap 'echo interrupted; exit 7' INT; printf '%s %s? ' $TERM \"$(stty size)\"; read -r name; echo hello $name; \
                  until [ \"$(stty size)\" = '40 120' ]; do sleep 0.05; done; echo resized; read -r never";
    let dialogue = [
        "vt220 30 100? ",
        "Zoë\r",
        "hello Zoë",
        "resize",
        "resized",
        "\x03",
    ];
    for courier in COURIERS {
        let mut python = bench.around("python3");
        python
            .env("TERM", "vt220")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
            .args(dialogue);
        python.args([
            "--",
            env!("CARGO_BIN_EXE_grid"),
            "exec",
            "-t",
            courier,
            "--",
            "sh",
            "-c",
            script,
        ]);
        let seen = bench.seen(python.output().unwrap(), &[courier]).exits(4);
        let seen = seen
            .prints("interrupted")
            .prints("exited with 7")
            .prints("[restored]");
        assert!(
            seen.stdout()
                .starts_with("vt220 30 100? Zoë\r\nhello Zoë\r\n"),
            "{:?}",
            seen.stdout()
        );
    }
    bench.grid(&["history"]).prints("exec --tty");
}

#[test]
fn a_terminal_needs_one_machine_and_plain_output() {
    let bench = three_machines();
    bench
        .grid(&["exec", "-t", "--all", "--", "sh"])
        .exits(2)
        .prints("needs one machine");
    bench
        .grid(&["exec", "-t", "--json", "atlas", "--", "sh"])
        .exits(2);
}
