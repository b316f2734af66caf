//! A volume that is no longer mounted. tests/beds/backups/volumes.sh covers processes and reboots.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::mesh::save;
use super::{assert_data, with_data, write};

struct Mount(PathBuf);

impl Mount {
    fn bind(source: &Path, target: PathBuf) -> Self {
        let mut mount = Command::new("mount");
        assert!(
            mount
                .arg("--bind")
                .args([source, &target])
                .status()
                .unwrap()
                .success()
        );
        Self(target)
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg(&self.0).status();
    }
}

#[test]
fn a_missing_volume_fails_probes_backups_and_deploys_until_it_is_forgotten() {
    require!("root");
    const MISSING: &str = "media, which has the data of app, is not mounted";
    let bench = with_data("env.VERSION = 'v1'");
    std::fs::remove_file(bench.path("m/data/app/media/a'b")).unwrap();
    std::fs::create_dir(bench.path("volume")).unwrap();
    let mount = || Mount::bind(&bench.path("volume"), bench.path("m/data/app/media"));
    let volume = mount();
    write(&bench, "m", "second");
    let full = save(&bench, 0);
    drop(volume);

    bench
        .grid(&["status", "--probe", "--exit-code"])
        .exits(6)
        .prints(MISSING)
        .prints("`grid forget --volume app`");
    for _ in 0..2 {
        save(&bench, 4);
    }
    assert!(bench.path(&full).exists());
    bench.grid(&["push", "m"]).exits(4).prints(MISSING);
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "m"]).exits(4).prints(MISSING);

    let volume = mount();
    bench.grid(&["push", "m"]).exits(0);
    assert_data(&bench, "m", "second");
    drop(volume);
    bench
        .grid(&["forget", "--volume", "app"])
        .exits(2)
        .prints("--yes");
    bench
        .grid(&["forget", "--volume", "app", "--yes"])
        .exits(0)
        .prints("forgot the volume");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}
