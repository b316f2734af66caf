//! The compared tools. Each of grid's peers sends one tarball and runs one command.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::bed::Operator;

const PARALLEL: usize = 16;
const PACKAGES: [&str; 2] = ["pyinfra==3.10.*", "ansible-core==2.19.*"];

pub(crate) struct Tool {
    pub name: &'static str,
    /// A shell command that runs in the mesh directory.
    pub command: String,
    /// The content of mesh.toml during the run.
    pub declaration: Option<String>,
    /// The delivered directory, relative to a machine's root.
    pub files: &'static str,
}

/// The machines, and the number of files that each receives.
pub(crate) struct Fleet<'a> {
    pub operator: &'a Operator,
    pub addresses: Vec<String>,
    pub port: u16,
    pub files: usize,
}

impl Fleet<'_> {
    pub(crate) fn root(&self, tool: &str, address: &str) -> PathBuf {
        self.operator.dir.path().join(format!("{tool}-{address}"))
    }

    pub(crate) fn grid(&self, name: &'static str, program: &Path) -> Tool {
        let mut text = format!(
            "[mesh]\nname = 'bench'\n[defaults]\nuser = 'root'\nport = {}\nidentity = '{}/.ssh/id_ed25519'\n",
            self.port,
            self.operator.home.display()
        );
        for (n, address) in self.addresses.iter().enumerate() {
            let root = self.root(name, address);
            text +=
                &format!("[nodes.m{n}]\naddress = '{address}'\nroot = {root:?}\ntags = ['all']\n");
        }
        text += "[services.app]\nnodes = ['@all']\napply = ['true']\n";
        for file in 0..self.files {
            text +=
                &format!("[[services.app.files]]\npath = 'f{file}'\nsource = 'files/f{file}'\n");
        }
        Tool {
            declaration: Some(text),
            name,
            command: format!(
                "GRID_STORE={name}.store exec {program:?} push --all --quiet --parallel {PARALLEL}"
            ),
            files: "current/services/app",
        }
    }

    pub(crate) fn shell_loop(&self) -> Tool {
        let (prepare, input) = match self.addresses.len() {
            1 => ("", "tar -cf - -C files . |"),
            _ => ("tar -cf files.tar -C files . &&", "exec <files.tar"),
        };
        let command = format!(
            "{prepare} printf '%s\\n' {} | xargs -P {PARALLEL} -I% sh -c '{input} ssh -q {} root@% \"{}\"'",
            self.addresses.join(" "),
            self.ssh_options(),
            activation(&self.root("loop", "%"), "-")
        );
        Tool {
            name: "loop",
            declaration: None,
            command,
            files: "current",
        }
    }

    pub(crate) fn pyinfra(&self) -> Tool {
        let root = self.root("pyinfra", "{host.name}");
        let archive = format!("{}.tar", root.display());
        let deploy = format!(
            "from pyinfra import host\nfrom pyinfra.operations import files, server\n\
             files.put('files.tar', f'{archive}', force=True, create_remote_dir=False)\nserver.shell(f'{}')\n",
            activation(&root, &archive)
        );
        self.operator.write("deploy.py", deploy);
        self.operator
            .write("inventory.py", format!("machines = {:?}", self.addresses));
        let command = format!(
            "tar -cf files.tar -C files . && exec {:?} -y --no-wait --parallel {PARALLEL} --ssh-user root --ssh-port {} \
             --ssh-key ~/.ssh/id_ed25519 inventory.py deploy.py",
            python_program("pyinfra"),
            self.port
        );
        Tool {
            name: "pyinfra",
            declaration: None,
            command,
            files: "current",
        }
    }

    pub(crate) fn ansible(&self) -> Tool {
        // A self-extracting archive needs no Python on the machine, unlike `copy` or `unarchive`.
        let unpack = activation(&self.root("ansible", "$1"), "-");
        self.operator.write(
            "header.sh",
            format!("#!/bin/sh\ntail -n +3 \"$0\" | ({unpack}); exit\n"),
        );
        let playbook = serde_json::json!([{
            "hosts": "all",
            "gather_facts": false,
            "strategy": "free",
            "tasks": [{"script": "files.run {{inventory_hostname}}"}],
        }]);
        self.operator.write("playbook.json", playbook.to_string());
        let config = format!(
            "[defaults]\nforks = {PARALLEL}\nremote_user = root\ninterpreter_python = /usr/bin/python3\n\
             remote_tmp = {}/ansible-tmp\n[ssh_connection]\npipelining = True\ntransfer_method = piped\nusetty = False\n\
             ssh_args = {} -o ControlMaster=auto -o ControlPersist=60s\n",
            self.operator.dir.path().display(),
            self.ssh_options()
        );
        self.operator.write("ansible.cfg", config);
        let command = format!(
            "tar -cf - -C files . | cat header.sh - >files.run && exec {:?} -i {}, playbook.json",
            python_program("ansible-playbook"),
            self.addresses.join(",")
        );
        Tool {
            name: "ansible",
            declaration: None,
            command,
            files: "current",
        }
    }

    /// Stops Ansible's persistent connections, so that every run logs in.
    pub(crate) fn close_connections(&self) {
        let sockets = self.operator.home.join(".ansible/cp").read_dir();
        for socket in sockets.into_iter().flatten().flatten() {
            Command::new("ssh")
                .args(["-O", "exit", "-S"])
                .arg(socket.path())
                .arg("unused")
                .output()
                .unwrap();
        }
    }

    /// OpenSSH's default key exchange is several times slower than curve25519, which grid uses.
    fn ssh_options(&self) -> String {
        format!(
            "-o BatchMode=yes -o KexAlgorithms=curve25519-sha256 -o UserKnownHostsFile={home}/.ssh/known_hosts \
             -i {home}/.ssh/id_ed25519 -o Port={}",
            self.port,
            home = self.operator.home.display()
        )
    }
}

/// Unpacks `archive` as `current` and keeps the previous release.
fn activation(root: &Path, archive: &str) -> String {
    let root = root.display();
    format!(
        "set -e; rm -rf {root}/new; mkdir -p {root}/new; tar -xf {archive} -C {root}/new; rm -rf {root}/old; \
         if [ -d {root}/current ]; then mv {root}/current {root}/old; fi; mv {root}/new {root}/current; true"
    )
}

/// Installs the peers into a virtual environment on first use.
fn python_program(name: &str) -> PathBuf {
    let environment = Path::new(env!("CARGO_TARGET_TMPDIR")).join("peers");
    let program = environment.join("bin").join(name);
    if !program.exists() {
        for command in [
            Command::new("python3")
                .args(["-m", "venv"])
                .arg(&environment),
            Command::new(environment.join("bin/pip"))
                .args(["install", "--quiet"])
                .args(PACKAGES),
        ] {
            assert!(command.status().unwrap().success(), "{command:?} failed");
        }
    }
    program
}
