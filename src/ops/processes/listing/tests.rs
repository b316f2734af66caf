use super::*;

/// Each of `units` is a process of `app`, after a `!` if it is in `stopped`.
fn listing(units: &[&str], answer: &str) -> String {
    let unit = |name: &&str| {
        let process = name.trim_start_matches('!');
        let unit = Unit {
            service: "app".parse().unwrap(),
            process: process.parse().unwrap(),
            copy: None,
            stem: format!("grid.shop.app.{process}"),
        };
        (unit, name.starts_with('!'))
    };
    let units = units.iter().map(unit).collect();
    let answer = answer
        .replace(';', "\n")
        .replace("Id=", "Id=grid.shop.app.");
    let line = |process| {
        let text = serde_json::to_string(&process).unwrap();
        text.replace('"', "").replace("service:app,process:", "")
    };
    let found = parse(&"web1".parse().unwrap(), units, &answer);
    found.into_iter().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn daemons_have_figures_only_while_they_run() {
    let answer = "\
        Id=web.service;Type=exec;ActiveState=active;NRestarts=2;ExecMainStartTimestamp=Thu 1970-01-01 00:10:00 UTC;;\
        Id=old.service;Type=exec;ActiveState=active;NRestarts=0;ExecMainStartTimestamp=Thu 1970-01-01 01:00:00 UTC;;\
        Id=box.service;Type=exec;ActiveState=active;NRestarts=0;ExecMainStartTimestamp=;;\
        Id=down.service;Type=exec;ActiveState=failed;NRestarts=5;ExecMainStartTimestamp=Thu 1970-01-01 00:10:00 UTC;;\
        figures 1000;\
        Id=box.service;MemoryCurrent=1;CPUUsageNSec=1;MemoryCurrent=;CPUUsageNSec=;CPUUsageNSec=7000000;;\
        Id=web.service;MemoryCurrent=4096;CPUUsageNSec=2500000000;;\
        Id=old.service;MemoryCurrent=18446744073709551615;CPUUsageNSec=[not set];;\
        Id=down.service;MemoryCurrent=[not set];CPUUsageNSec=9000000;";
    insta::assert_snapshot!(listing(&["web", "old", "box", "down", "lost"], answer), @"
    {web,node:web1,state:running,uptime_seconds:400,restarts:2,memory_bytes:4096,cpu_milliseconds:2500}
    {old,node:web1,state:running,restarts:0}
    {box,node:web1,state:running,restarts:0,cpu_milliseconds:7}
    {down,node:web1,state:failed,restarts:5}
    {lost,node:web1,state:unknown}
    ");
}

#[test]
fn jobs_are_listed_where_their_timer_is_or_while_they_are_stopped() {
    let answer = "\
        Id=mail.service;Type=oneshot;ActiveState=failed;NRestarts=0;Result=exit-code;\
        ExecMainExitTimestamp=Thu 1970-01-01 00:10:00 UTC;;\
        Id=mail.timer;ActiveState=active;;\
        Id=elsewhere.service;Type=oneshot;ActiveState=inactive;;\
        Id=paused.service;Type=oneshot;ActiveState=inactive;;\
        figures 1000;Id=mail.timer;NextElapseUSecRealtime=Fri 1970-01-02 00:00:00 UTC;";
    insta::assert_snapshot!(listing(&["mail", "elsewhere", "!paused"], answer), @"
    {mail,node:web1,state:failed,last_run:{result:exit-code,ended:Thu 1970-01-01 00:10:00 UTC},next_run:1970-01-02T00:00:00Z}
    {paused,node:web1,state:stopped}
    ");
}
