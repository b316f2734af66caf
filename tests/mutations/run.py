#!/usr/bin/env python3
"""Takes one clause at a time out of the rules and out of the push (clauses.py), and runs the simulation against what is left.

    run.py SCRATCH [HISTORIES] [CLAUSE…]

All clauses are put into one copy of the package below SCRATCH, each behind a number in the environment, so that the copy is compiled
once. A text that is not found, or is found twice, is an error: then the sources changed, and clauses.py has to follow.
Prints a table; exits 1 if a clause survives every simulation, or if the copy fails with every clause in its place."""
import os, pathlib, re, subprocess, sys
import detection
from clauses import CLAUSES

ROOT = pathlib.Path(__file__).resolve().parents[2]
MUTANT = """
/// Which clause is out.
#[must_use]
pub fn mutant(number: u32) -> bool {
    static OUT: std::sync::OnceLock<u32> = std::sync::OnceLock::new();
    *OUT.get_or_init(|| std::env::var("GRID_MUTANT").ok().and_then(|n| n.parse().ok()).unwrap_or(0)) == number
}
"""


def sources():
    """The package with every clause behind its number: text by path."""
    texts = {}
    for name in ("src", "tests", "Cargo.toml", "Cargo.lock", "man", "completions", "schemas", "examples", "benches", "packaging", "fuzz/checks", "docs"):
        source = ROOT / name
        for file in [source] if source.is_file() else source.rglob("*"):
            if file.is_file(): texts[file.relative_to(ROOT)] = file.read_bytes()
    for number, (clause, path, old, new) in enumerate(CLAUSES, 1):
        text = texts[pathlib.Path(path)].decode()
        found = text.count(old)
        if found != 1: sys.exit(f"{clause}: found {found} times in {path}: {old!r}")
        texts[pathlib.Path(path)] = text.replace(old, new.replace("OLD", old).replace("MUT", f"crate::mutant({number})")).encode()
    texts[pathlib.Path("src/lib.rs")] += MUTANT.encode()
    return texts


def copy(scratch):
    """Writes what differs, so that what did not change is not compiled again."""
    texts = sources()
    for path, text in texts.items():
        target = scratch / path
        target.parent.mkdir(parents=True, exist_ok=True)
        if not target.is_file() or target.read_bytes() != text: target.write_bytes(text)
    for name in ("src", "tests"):
        for file in (scratch / name).rglob("*"):
            if file.is_file() and file.relative_to(scratch) not in texts: file.unlink()


def build(scratch):
    environment = {"CARGO_PROFILE_DEV_OPT_LEVEL": "1", **os.environ}
    built = subprocess.run(["cargo", "test", "--lib", "--test", "integration", "--no-run"], cwd=scratch, env=environment, capture_output=True, text=True)
    if built.returncode: sys.exit(built.stderr[built.stderr.find("\nerror"):])
    return [scratch / path for path in re.findall(r"Executable .*\((.*)\)", built.stderr)]


def main():
    scratch = pathlib.Path(sys.argv[1]).resolve()
    scratch.mkdir(parents=True, exist_ok=True)
    histories = int(sys.argv[2]) if len(sys.argv) > 2 else 1000
    chosen = sorted({int(n) for n in sys.argv[3:]}) or range(1, len(CLAUSES) + 1)
    if not 1 <= chosen[0] <= chosen[-1] <= len(CLAUSES): sys.exit(f"the clauses are numbered 1 to {len(CLAUSES)}")
    copy(scratch)
    survivors = detection.survivors(build(scratch), {number: CLAUSES[number - 1][0] for number in chosen}, histories)
    for number, clause in survivors.items(): print(f"| {number} | {clause} | **SURVIVES** | |")
    print(f"{len(chosen) - len(survivors)} detected, {len(survivors)} survived")
    sys.exit(1 if survivors else 0)


if __name__ == "__main__":
    main()
