//! The log files in `grid logs`. The bed `on-call` has real servers.

use crate::support::one_service;

#[test]
fn the_files_of_the_providers_cluster_are_merged_with_the_journal_by_time() {
    let mut bench = one_service("provides = { kind = 'postgresql', port = 5433 }");
    let here = bench.mesh.display().to_string();
    let clusters = format!(
        "echo 1 a 5432 online postgres {here}/none {here}/other.log\n\
         echo 1 b 5433 down postgres {here}/data {here}/b.log"
    );
    bench.add_program("pg_lsclusters", &clusters);
    bench.add_program("journalctl", "echo 2027-01-05T06:00:02+00:00 journal");
    bench.add_program(
        "systemd-analyze",
        "echo 'Normalized form: Tue 2027-01-05 06:00:02 UTC'",
    );
    bench.file("other.log", "2027-01-05 06:00:09.000 UTC other\n");
    bench.file("b.log.1", "2027-01-05 06:00:00.000 UTC rotated\n");
    bench.file(
        "b.log",
        "2027-01-05 06:00:01.000 UTC first\n\tcontinued\n\t'2099-01-01 00:00:00' quoted\n",
    );
    bench.file("data/current_logfiles", "stderr log/today.log\n");
    bench.file(
        "data/log/today.log",
        "2027-01-05 06:00:03.000 UTC collected\n",
    );
    let last_words = |options: &[&str]| {
        let seen = bench.grid(&[&["logs", "app"], options].concat()).exits(0);
        let output = seen.stdout();
        let words = output.lines().map(|line| line.rsplit(' ').next().unwrap());
        words.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        last_words(&[]),
        "rotated first \tcontinued quoted journal collected"
    );
    assert_eq!(last_words(&["-n", "2"]), "journal collected");
    assert_eq!(last_words(&["-n", "0"]), "");
    assert_eq!(last_words(&["--since", "1m"]), "journal collected");
}
