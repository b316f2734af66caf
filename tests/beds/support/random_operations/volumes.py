"""A volume at a `persist` entry: a bind mount from /etc/fstab, so that snapshots and clones include it."""

from dataclasses import dataclass

from hosts import run_on


@dataclass
class Volume:
    host: int
    service: str
    path: str

    def run(self, script: str) -> None:
        name = f"{self.service}/{self.path.replace('/', '%2F')}"
        run_on(self.host, f"entry=$(readlink -f /var/lib/grid/bed/data/{name}) volume=/srv/volumes/{name}; {script}")
        run_on(self.host, "sync -f /")

    def create(self) -> None:
        """Moves the files to the volume while the service is stopped, unless they are there already."""
        self.run(
            f"""mountpoint -q "$entry" && exit
            systemctl stop grid.bed.{self.service}.web
            rm -rf "$volume"
            mkdir -p "${{volume%/*}}"
            cp -a "$entry" "$volume"
            find "$entry" -mindepth 1 -delete"""
        )
        self.mount()
        self.run(f"systemctl start grid.bed.{self.service}.web")

    def mount(self) -> None:
        self.run('mountpoint -q "$entry" || { echo "$volume $entry none bind" >>/etc/fstab; mount "$entry"; }')

    def omit_at_boot(self) -> None:
        self.run(r'sed -i "\| $entry |d" /etc/fstab')
