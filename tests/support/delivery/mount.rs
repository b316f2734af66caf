//! Temporary file systems: small, read-only, or with simulated power loss. Needs root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use super::sshd::runs;

/// A small file system in memory; gone with this.
pub struct Mount {
    pub at: PathBuf,
}

impl Mount {
    /// One of this many KiB at `at`, which is made.
    pub fn new(at: &Path, kib: usize) -> Self {
        fs::create_dir(at).unwrap();
        let size = format!("size={kib}k");
        let path = at.to_str().unwrap();
        runs("mount", &["-t", "tmpfs", "-o", &size, "tmpfs", path]);
        Self { at: at.to_owned() }
    }

    /// From now on nobody can write to it, root neither. The last commands of a send may still have a file open there for
    /// a moment: the system refuses until they have ended.
    pub fn read_only(&self) {
        let end = Instant::now() + Duration::from_secs(30);
        loop {
            let mut mount = Command::new("mount");
            let output = mount.args(["-o", "remount,ro"]).arg(&self.at).output();
            let output = output.unwrap();
            if output.status.success() {
                return;
            }
            assert!(Instant::now() < end, "{output:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// It can be written to again.
    pub fn writable(&self) {
        runs("mount", &["-o", "remount,rw", self.at.to_str().unwrap()]);
    }

    /// Fills it up but for so many KiB; what fills it is removed by [`Mount::empty`].
    pub fn fill(&self, leaving_kib: usize) {
        let filler = self.at.join("filler");
        let line = format!(
            "cat /dev/zero >\"$1\" 2>/dev/null; truncate -c -s \"$(($(stat -c %s \"$1\") - {leaving_kib} * 1024))\" \"$1\""
        );
        runs("sh", &["-c", &line, "sh", filler.to_str().unwrap()]);
    }

    /// Takes away what fills it.
    pub fn empty(&self) {
        fs::remove_file(self.at.join("filler")).unwrap();
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.at).status();
    }
}

/// A disk with a file system that has names on it within a second, and what files say up to half a minute later, as is usual.
pub struct Disk {
    pub at: PathBuf,
    image: PathBuf,
}

impl Disk {
    /// At `at`, which is made.
    pub fn new(at: &Path) -> Self {
        let image = at.with_extension("image");
        fs::File::create(&image).unwrap().set_len(64 << 20).unwrap();
        fs::create_dir(at).unwrap();
        runs("mkfs.ext4", &["-q", image.to_str().unwrap()]);
        let disk = Self {
            at: at.to_owned(),
            image,
        };
        disk.mount();
        disk
    }

    fn mount(&self) {
        let (image, at) = (self.image.to_str().unwrap(), self.at.to_str().unwrap());
        runs("mount", &["-o", "loop,commit=1", image, at]);
    }

    /// A shell command that keeps what is on the disk two seconds from now, the first time that it is run.
    pub fn keep(&self) -> String {
        let (image, kept) = (self.image.display(), self.kept());
        let kept = kept.display();
        format!("[ -e '{kept}' ] || {{ sleep 2; cp '{image}' '{kept}'; }}")
    }

    fn kept(&self) -> PathBuf {
        self.image.with_extension("kept")
    }

    /// Keeps what is on the disk now.
    pub fn keep_now(&self) {
        fs::copy(&self.image, self.kept()).unwrap();
    }

    /// The power was gone when the disk was kept, and now it is back.
    pub fn lose_power(&self) {
        // busybox has the watcher of a time limit stay there for up to a second.
        runs("umount", &["-l", self.at.to_str().unwrap()]);
        fs::rename(self.kept(), &self.image).unwrap();
        self.mount();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.at).status();
    }
}
