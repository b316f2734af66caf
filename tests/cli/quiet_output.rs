//! Output that must stay short and true.

use crate::support::one_service;

#[test]
fn machines_that_a_halt_skipped_are_not_already_current() {
    let bench = one_service(
        "rollout = { waves = [1] }\nfiles = [{ path = 'version', content = 'good' }]\napply = ['grep', '-q', 'good', 'version']\n\
         [nodes.n]\ncourier = 'local'\nroot = 'n'",
    );
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("content = 'good'", "content = 'bad'");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("1 failed, 0 already current, 1 skipped by a halt");
}

#[test]
fn a_signal_transport_table_points_to_the_signals_mode() {
    one_service("[signalTransport]\nmode = 'poll'")
        .grid(&["check"])
        .exits(3)
        .prints("set `mode` in `[signals]`");
}
