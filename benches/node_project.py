"""A TypeScript project as `grid init` declares it but without HTTPS, on a bare machine. npm's cache stands in for the registry."""

import shutil
import subprocess
import sys
import urllib.request
from pathlib import Path

from machines import BARE_SCRIPT, CACHE, REPOSITORY, Machines, Usage

FILES = REPOSITORY / "benches/node"
LOCKED = CACHE / "node-project"
# Later versions of helmet and eslint would make `grid init` download a Node, instead of installing Debian's.
LIBRARIES = ["compression", "cors", "express", "helmet@8", "jsonwebtoken", "zod"]
DEVELOPMENT = ["@types/compression", "@types/express", "@types/node", "eslint@9", "prettier", "typescript"]
DOMAIN = "shop.example"
SCRIPT_PORT = 3000
SCRIPT_UNIT = f"[Service]\nWorkingDirectory=/srv/script\nEnvironment=PORT={SCRIPT_PORT}\nExecStart=npm run start\n"
PRINT_LIBRARIES = "find node_modules -type f -exec cksum {} + -o -printf '%p %y %l\\n' | sort | cksum"


def lock_project() -> None:
    """Resolves and downloads the libraries, once."""
    if LOCKED.exists():
        return
    draft = LOCKED.with_suffix(".new")
    shutil.rmtree(draft, ignore_errors=True)
    shutil.copytree(FILES / "project", draft / "project")
    install = ["npm", "install", "--silent", "--cache", str(draft / "cache"), "--no-omit-lockfile-registry-resolved"]
    for arguments in [LIBRARIES, ["--save-dev", *DEVELOPMENT]]:
        subprocess.run([*install, *arguments], cwd=draft / "project", check=True)
    shutil.rmtree(draft / "project/node_modules")
    draft.rename(LOCKED)


class NodeSite:
    """The project and its new machine, which has no package yet."""

    def __init__(self, machines: Machines, tool: str) -> None:
        self.machines, self.program = machines, machines.programs[tool]
        self.name = f"{tool}{len(machines.addresses)}"
        self.version = 0
        lock_project()
        machines.start(self.name, "rsync")
        self.address = machines.addresses[self.name]
        shutil.copytree(LOCKED / "cache", machines.directory / "npm-cache", dirs_exist_ok=True)
        machines.run("sh", "-ec", f'tar -c --mode a+rwX npm-cache | "$0" at {self.name} tar -xpC /srv', BARE_SCRIPT)
        machines.shell(self.name, "cat >/etc/npmrc", "offline=true\naudit=false\ncache=/srv/npm-cache\n")
        shutil.copytree(LOCKED / "project", machines.directory / self.name)
        self.change()
        machines.run(self.program, "init", self.name, "--name", "shop", "--host", self.address, "--domain", DOMAIN)
        declaration = machines.directory / self.name / "mesh.toml"
        declaration.write_text(declaration.read_text().replace(f'email = "ops@{DOMAIN}"', "https = false"))

    def change(self) -> None:
        self.version += 1
        self.machines.write(f"{self.name}/src/version.ts", f'export const version = "{self.version}";\n')

    def measure(self, command: list[str | Path], port: int, version: int) -> Usage:
        usage = self.machines.measure([self.name], command)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        request = urllib.request.Request(f"http://{self.address}:{port}/", headers={"Host": DOMAIN})
        if (page := opener.open(request, timeout=30).read().decode()) != str(version):
            sys.exit(f"after {command}, the site has version {page} instead of {version}")
        # The temporary instance may still be stopping, which must not slow the next run.
        self.machines.shell(self.name, "while systemctl list-jobs | grep -q grid-overlap; do sleep 0.1; done")
        return usage

    def grid(self, *arguments: str, version: int = 0) -> Usage:
        return self.measure([self.program, "--mesh", self.name, *arguments], 80, version or self.version)

    def deploy(self) -> Usage:
        self.change()
        return self.grid("push", "--behind")

    def roll_back(self) -> Usage:
        usage = self.grid("rollback", "app", version=self.version - 1)
        self.machines.run(self.program, "--mesh", self.name, "rollback", "app", "--end")
        self.grid("push", "--behind")
        return usage

    def install_script(self) -> None:
        self.machines.shell(self.name, "cat >/etc/systemd/system/script.service", SCRIPT_UNIT)
        self.deploy_with_script()

    def deploy_with_script(self) -> Usage:
        return self.measure(["bash", FILES / "script.sh", self.name, self.name, str(SCRIPT_PORT)], SCRIPT_PORT, self.version)

    def require_clean_libraries(self) -> None:
        directories = ["/srv/script", "/var/lib/grid/shop/current/services/app"]
        if len({self.machines.shell(self.name, f"cd {directory}; {PRINT_LIBRARIES}") for directory in directories}) != 1:
            sys.exit("grid's node_modules differs from that of a clean installation")
