"""Adapts the standalone Python that runs this program to the directory in its argument."""

import compileall
import json
import os
import re
import runpy
import sys
from pathlib import Path

# Extension modules are compiled with these settings, which name the tools of the publisher's machine.
TOOLS = {"CC": "cc", "LDSHARED": "cc", "BLDSHARED": "cc", "LINKCC": "cc", "CXX": "c++", "LDCXXSHARED": "c++", "AR": "ar"}


def adapt(name: str, value: object, prefix: str) -> object:
    if not isinstance(value, str):
        return value
    if name in TOOLS:
        value = re.sub(r"^\s*\S+", TOOLS[name], value)
    return re.sub(r"(?<!\S)/install(?![^/\s])", lambda _: prefix, value)


def main(prefix: str) -> None:
    library = Path(os.__file__).parent
    for path in library.glob("_sysconfigdata_*.py"):
        settings = runpy.run_path(str(path))["build_time_vars"]
        settings = {name: adapt(name, value, prefix) for name, value in settings.items()}
        path.write_text(f"# system configuration\nbuild_time_vars = {json.dumps(settings, indent=4)}\n")
    # Otherwise pip, run as root, would change the libraries of every version and service.
    (library / "EXTERNALLY-MANAGED").write_text(
        "[externally-managed]\nError=Services share this Python. Install libraries in a virtual environment.\n"
    )
    # The archive has no bytecode, and a service's user cannot write any.
    compileall.compile_dir(library, quiet=2, rx=re.compile(r"/python3\.\d+/(test|idlelib|site-packages)/"))


main(sys.argv[1])
