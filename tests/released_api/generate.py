#!/usr/bin/env python3
"""Writes Rust code that compiles only while a release's public API is intact.

In a checkout of the release:

    RUSTC_BOOTSTRAP=1 cargo rustdoc --lib -- -Z unstable-options --output-format json --document-hidden-items
    generate.py COMMIT target/doc/grid.json > COMMIT.rs
"""

import json
import sys
from collections import deque
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

Json = Any

HEADER = """\
//! The public API of {commit}, written by generate.py. Never edit or regenerate this file: an error here means that a
//! change breaks programs written against that release.
#![allow(warnings, clippy::all, clippy::pedantic, clippy::restriction, reason = "generated, and never run")]

/// Requires the exact type: a reference converts to a pointer without dereferencing.
fn is<T: ?Sized>(_: *const T) {{}}
"""

PRELUDE = {"Option", "Result", "Vec", "String", "Box", "Clone", "Copy", "Default", "Eq", "PartialEq", "Ord", "PartialOrd"}
PRELUDE |= {"Send", "Sync", "Sized", "Fn", "FnMut", "FnOnce", "From", "Into", "TryFrom", "AsRef", "Iterator", "IntoIterator"}
# rustdoc reports the module that defines an item, which is often private.
CRATES = {"serde_core": "serde", "clap_builder": "clap", "http": "hyper::http"}
MODULES = {"jiff::civil::date": "jiff::civil", "core::sync::atomic": "std::sync::atomic"}
# Implemented by the compiler, or unstable.
IGNORED_TRAITS = {"StructuralPartialEq", "TrivialClone", "Freeze", "Unpin", "UnsafeUnpin", "UnwindSafe", "RefUnwindSafe", "Drop"}


class Unnameable(Exception):
    """The type has no public path."""


def variant(value: Json) -> tuple[str, Json]:
    """The tag and content of a serialized enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def angled(parts: list[str]) -> str:
    return f"<{', '.join(parts)}>" if parts else ""


class Crate:
    """A rustdoc index, with the public paths of its items."""

    def __init__(self, data: Json) -> None:
        self.index = {int(key): item for key, item in data["index"].items()}
        self.summaries = {int(key): summary for key, summary in data["paths"].items()}
        self.exports: dict[str, list[str]] = {}
        self.paths: dict[int, str] = {}
        # Hidden aliases come last, so that an item's path is its documented one.
        queue, aliases = deque([("grid", data["root"])]), deque[tuple[str, int]]()
        while queue or aliases:
            path, key = (queue or aliases).popleft()
            self.paths.setdefault(key, path)
            if "module" not in self.index.get(key, {}).get("inner", {}):
                continue
            for name, child, is_hidden in self.children(key):
                self.exports.setdefault(path, []).append(name)
                (aliases if is_hidden else queue).append((f"{path}::{name}", child))

    def children(self, module: int) -> list[tuple[str, int, bool]]:
        found = []
        for item in map(self.index.__getitem__, self.index[module]["inner"]["module"]["items"]):
            use = item["inner"].get("use")
            if item["visibility"] != "public":
                continue
            if use and use["is_glob"]:
                found += self.children(use["id"])
            else:
                name, key = (use["name"], use["id"]) if use else (item["name"], item["id"])
                found.append((name, key, "doc(hidden)" in json.dumps(item["attrs"])))
        return found

    def path(self, key: int) -> str:
        summary = self.summaries.get(key)
        if summary is None or summary["crate_id"] == 0:
            if key not in self.paths:
                raise Unnameable
            return self.paths[key]
        crate, *modules, name = summary["path"]
        if public := MODULES.get("::".join([crate, *modules])):
            return f"{public}::{name}"
        if crate in ("std", "core", "alloc"):
            is_prelude = name in PRELUDE and modules[0] not in ("fmt", "io")
            return name if is_prelude else f"std::{modules[0]}::{name}"
        return f"{CRATES.get(crate, crate)}::{name}"


@dataclass(frozen=True)
class Printer:
    """Prints types as source code."""

    crate: Crate
    self_type: str = "Self"
    elided: str | None = None
    all_static: bool = False

    def lifetime(self, name: str | None) -> str:
        if self.all_static:
            return "'static"
        return (self.elided if name in (None, "'_") else None) or name or ""

    def type(self, value: Json) -> str:
        kind, inner = variant(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.self_type if inner == "Self" else str(inner)
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                target = self.type(inner["type"])
                if variant(inner["type"])[0] in ("dyn_trait", "impl_trait") and " + " in target:
                    target = f"({target})"
                lifetime = self.lifetime(inner["lifetime"])
                return f"&{lifetime}{' ' * bool(lifetime)}{'mut ' * inner['is_mutable']}{target}"
            case "dyn_trait":
                traits = [self.binder(one) + self.path(one["trait"]) for one in inner["traits"]]
                return "dyn " + " + ".join(traits + [self.lifetime(inner["lifetime"])] * bool(inner["lifetime"]))
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "function_pointer":
                inputs = [type_ for _, type_ in inner["sig"]["inputs"]]
                return f"{self.binder(inner)}fn{self.call(inputs, inner['sig']['output'])}"
            case "qualified_path":
                owner = self.type(inner["self_type"])
                if inner["trait"] and inner["trait"]["path"]:
                    owner = f"<{owner} as {self.path(inner['trait'])}>"
                return f"{owner}::{inner['name']}"
        raise ValueError(f"unsupported type {kind}")

    def call(self, inputs: list[Json], output: Json) -> str:
        """The signature of a closure or function pointer, which has its own elided lifetimes."""
        own = replace(self, elided=None, all_static=False)
        return f"({', '.join(map(own.type, inputs))})" + (f" -> {own.type(output)}" if output else "")

    def binder(self, value: Json) -> str:
        names = [parameter["name"] for parameter in value["generic_params"]]
        return f"for{angled(names)} " if names else ""

    def path(self, value: Json) -> str:
        name = self.crate.path(value["id"])
        kind, inner = variant(value["args"] or "none")
        if kind == "parenthesized":
            return name + self.call(inner["inputs"], inner["output"])
        if kind != "angle_bracketed":
            return name
        parts = []
        for tag, argument in map(variant, inner["args"]):
            parts.append(self.lifetime(argument) if tag == "lifetime" else self.type(argument) if tag == "type" else argument["expr"])
        for constraint in inner["constraints"]:
            tag, binding = variant(constraint["binding"])
            parts.append(constraint["name"] + (f" = {self.type(binding['type'])}" if tag == "equality" else f": {self.bounds(binding)}"))
        return name + angled(parts)

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for kind, inner in map(variant, bounds):
            if kind == "trait_bound":
                parts.append(self.binder(inner) + "?" * (inner["modifier"] == "maybe") + self.path(inner["trait"]))
            elif kind == "outlives":
                parts.append(self.lifetime(inner))
            else:
                parts.append(f"use<{', '.join(self.lifetime(variant(one)[1]) for one in inner)}>")
        return " + ".join(parts)

    def generics(self, *scopes: Json) -> tuple[list[str], str]:
        """The parameters, lifetimes first, and the `where` clause."""
        parameters, predicates = [], []
        for scope in scopes:
            for parameter in scope["params"]:
                name, (kind, inner) = parameter["name"], variant(parameter["kind"])
                if kind == "lifetime":
                    parameters.append(f"{name}: {' + '.join(inner['outlives'])}" if inner["outlives"] else name)
                elif kind == "const":
                    parameters.append(f"const {name}: {self.type(inner['type'])}")
                elif not inner["is_synthetic"]:
                    parameters.append(f"{name}: {self.bounds(inner['bounds'])}" if inner["bounds"] else name)
            for kind, inner in map(variant, scope["where_predicates"]):
                if kind == "bound_predicate":
                    predicates.append(f"{self.binder(inner)}{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
                else:
                    predicates.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
        parameters.sort(key=lambda text: not text.startswith("'"))
        return parameters, f" where {', '.join(predicates)}" if predicates else ""


def names_of(generics: Json) -> list[str]:
    return [parameter["name"] for parameter in generics["params"]]


def pattern(printer: Printer, path: str, item: Json, kind: Json) -> tuple[str, str]:
    """A pattern with every public field of a struct or variant, and the statements that check their types."""
    shape, inner = variant(kind)
    keys = inner if shape == "tuple" else inner["fields"] if inner else []
    is_open = "non_exhaustive" in item["attrs"] or None in keys or (isinstance(inner, dict) and inner["has_stripped_fields"])
    bindings, checks = [], ""
    for position, key in enumerate(keys):
        if key is None:
            continue
        field = printer.crate.index[key]
        bindings.append(f"{field['name']}: f{position}")
        try:
            checks += f" is::<{printer.type(field['inner']['struct_field'])}>(f{position});"
        except Unnameable:
            pass
    if not inner and not is_open:
        return path, ""
    return f"{path} {{ {', '.join(bindings + ['..'] * is_open)} }}", checks


def shape(printer: Printer, path: str, item: Json) -> list[str]:
    """Matches a struct or an enum, without wildcards if it is exhaustive."""
    kind, inner = variant(item["inner"])
    parameters, where = printer.generics(inner["generics"])
    subject = path + angled(names_of(inner["generics"]))
    printer = replace(printer, self_type=subject)
    if kind == "struct":
        arms = [pattern(printer, path, item, inner["kind"])]
    else:
        variants = map(printer.crate.index.__getitem__, inner["variants"])
        arms = [pattern(printer, f"{path}::{one['name']}", one, one["inner"]["variant"]["kind"]) for one in variants]
        arms += [("_", "")] * ("non_exhaustive" in item["attrs"])
    lines = [f"    {text} => {{{checks} }}" for text, checks in arms]
    return [f"fn shape{angled(parameters)}(value: &{subject}){where} {{ match value {{", *lines, "} }"]


def caller(printer: Printer, callee: str, item: Json, *outer: Json) -> str:
    """A function with the released signature, which forwards its arguments."""
    function = item["inner"]["function"]
    parameters, where = printer.generics(*outer, function["generics"])
    inputs, output = function["sig"]["inputs"], function["sig"]["output"]
    types = [printer.type(type_) for _, type_ in inputs]
    receiver = inputs[0][1].get("borrowed_ref") if inputs and inputs[0][0] == "self" else None
    if receiver:
        printer = replace(printer, elided=receiver["lifetime"] or "'this")
        parameters = ["'this"] * (not receiver["lifetime"]) + parameters
        types[0] = printer.type(inputs[0][1])
    explicit = [one["name"] for one in function["generics"]["params"] if not one["kind"].get("type", {"is_synthetic": True})["is_synthetic"]]
    arguments = [f"a{position}" for position in range(len(types))]
    header = function["header"]
    return (
        f"{'const ' * header['is_const']}{'async ' * header['is_async']}fn {item['name']}_{angled(parameters)}"
        f"({', '.join(f'{name}: {type_}' for name, type_ in zip(arguments, types, strict=True))})"
        f"{f' -> {printer.type(output)}' if output else ''}{where}"
        f" {{ {callee}{'::' * bool(explicit)}{angled(explicit)}({', '.join(arguments)}){'.await' * header['is_async']} }}"
    )


def members(printer: Printer, path: str, item: Json) -> list[str]:
    """Calls a type's methods, reads its constants and requires its traits."""
    lines, traits = [], set()
    generics = variant(item["inner"])[1]["generics"]
    for key in variant(item["inner"])[1]["impls"]:
        block = printer.crate.index[key]["inner"]["impl"]
        if block["blanket_impl"] or block["is_negative"] or block["for"].get("resolved_path", {}).get("id") != item["id"]:
            continue
        if block["trait"]:
            is_generic = any(not name.startswith("'") for name in names_of(block["generics"]) + names_of(generics))
            if not is_generic and block["trait"]["path"].split("::")[-1] not in IGNORED_TRAITS:
                try:
                    traits.add(replace(printer, all_static=True).path(block["trait"]))
                except Unnameable:
                    pass
            continue
        own = replace(printer, self_type=printer.type(block["for"]))
        for member in map(printer.crate.index.__getitem__, block["items"]):
            callee = f"{path}::{member['name']}" if "'" in own.self_type else f"<{own.self_type}>::{member['name']}"
            lines.append(value(own, callee, member, block["generics"]))
    if traits:
        subject = path + angled(["'static"] * len(generics["params"]))
        lines.append(f"fn traits() where {subject}: {' + '.join(sorted(traits))} {{}}")
    return lines


def value(printer: Printer, path: str, item: Json, *outer: Json) -> str:
    """Checks a function, a constant or a static."""
    kind, inner = variant(item["inner"])
    try:
        if kind == "function":
            return caller(printer, path, item, *outer)
        return f"fn {item['name']}_() {{ is::<{printer.type(inner['type'])}>(&{path}); }}"
    except Unnameable:
        return f"fn {item['name']}_() {{ let _ = &{path}; }}"


def implementations(printer: Printer, path: str, item: Json) -> list[str]:
    """Implements a trait twice: with only its required items, and with all."""
    trait = item["inner"]["trait"]
    required: list[str] = []
    provided: list[str] = []
    for member in map(printer.crate.index.__getitem__, trait["items"]):
        name, (kind, inner) = member["name"], variant(member["inner"])
        if kind == "assoc_type":
            required.append(f"    type {name} = T::{name};")
        elif kind == "assoc_const":
            (provided if inner["value"] else required).append(f"    const {name}: {printer.type(inner['type'])} = T::{name};")
        else:
            parameters, where = printer.generics(inner["generics"])
            inputs = ", ".join(f"{'self' if one == 'self' else '_'}: {printer.type(type_)}" for one, type_ in inner["sig"]["inputs"])
            output = f" -> {printer.type(inner['sig']['output'])}" if inner["sig"]["output"] else ""
            (provided if inner["has_body"] else required).append(f"    fn {name}{angled(parameters)}({inputs}){output}{where} {{ loop {{}} }}")
    supertraits = f" where Self: {printer.bounds(trait['bounds'])}" if trait["bounds"] else ""
    lines = []
    for name, body in [("Minimal", required)] + [("Complete", required + provided)] * bool(provided):
        lines += [f"struct {name}<T>(T);", f"impl<T: {path}> {path} for {name}<T>{supertraits} {{", *body, "}"]
    if trait["is_dyn_compatible"] and not any(line.startswith("    type") for line in required):
        lines.append(f"fn object(_: &dyn {path}) {{}}")
    return lines


def checks(printer: Printer, path: str, item: Json) -> list[str]:
    kind, inner = variant(item["inner"])
    match kind:
        case "struct" | "enum":
            return shape(printer, path, item) + members(printer, path, item)
        case "trait":
            return implementations(printer, path, item)
        case "function" | "constant" | "static":
            return [value(printer, path, item)]
        case "type_alias":
            parameters, _ = printer.generics(inner["generics"])
            alias = path + angled(names_of(inner["generics"]))
            return [f"fn alias{angled(parameters)}(value: &{alias}) {{ is::<{printer.type(inner['type'])}>(value) }}"]
    return []


def main(commit: str, index: str) -> None:
    crate = Crate(json.loads(Path(index).read_text(encoding="utf-8")))
    print(HEADER.format(commit=commit))
    for module, names in sorted(crate.exports.items()):
        print(f"use {module}::{{{', '.join(f'{name} as _' for name in sorted(set(names)))}}};")
    for key, path in sorted(crate.paths.items(), key=lambda entry: entry[1]):
        try:
            lines = checks(Printer(crate), path, crate.index[key]) if key in crate.index else []
        except Unnameable:
            print(f"not checked, because it uses a private type: {path}", file=sys.stderr)
            continue
        if len(lines) == 1:
            print(f"const _: () = {{ {lines[0]} }};")
        elif lines:
            print("const _: () = {", *(f"    {line}" for line in lines), "};", sep="\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
