"""Names the stylesheet after its content, so that browsers can cache it forever. The build runs this file."""

import hashlib
from pathlib import Path

DIRECTORY = Path(__file__).resolve().parent
CONTENT = (DIRECTORY / "style.css").read_bytes()
STYLESHEET = f"static/style.{hashlib.sha256(CONTENT).hexdigest()[:12]}.css"

if __name__ == "__main__":
    (DIRECTORY / "static").mkdir(exist_ok=True)
    (DIRECTORY / STYLESHEET).write_bytes(CONTENT)
