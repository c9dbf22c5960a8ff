"""Prints the library's public API, or checks it against the released versions. Called by run.sh."""

import json
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

from signatures import Json
from surface import EXHAUSTIVE, HIDDEN, Api, Surface

# The only release whose CRD types have gained fields and variants. Later ones accept no exception.
RELEASE_WITH_EXCEPTIONS = "76ee653"
PUBLIC_FOR_TESTS = Path("hack/api/public-for-tests.txt")


def breaking_changes(released: Api, current: Api) -> Iterator[str]:
    """One line for each change that can stop a caller from compiling, and for each newly hidden item."""
    for path, properties in released.items():
        parent = path.rpartition("::")[0]
        if path in current:
            yield from (f"changed {path}: no longer {lost}" for lost in set(properties) - {*current[path], HIDDEN, "required method"})
            if HIDDEN in current[path] and HIDDEN not in properties:
                yield f"hidden {path}"
        elif not parent or parent in current:
            yield f"removed {path}"
    for path in current.keys() - released.keys():
        must_be_listed = any(one.startswith(("field ", "variant", "required method")) for one in current[path])
        if must_be_listed and EXHAUSTIVE in released.get(path.rpartition("::")[0], []):
            yield f"added {path}"


def entries(text: str) -> set[str]:
    """The lines of a list, without comments."""
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def problems(release: str, changes: set[str], exceptions: str) -> list[str]:
    """Only additions to the CRD types and hidden items can be excepted, only for one release, and each exception must be in use."""
    listed = entries(exceptions)
    if release != RELEASE_WITH_EXCEPTIONS:
        return sorted(changes) + [f"this release accepts no exception: {line}" for line in sorted(listed)]
    allowed = {line for line in listed if line.startswith(("added api::", "hidden "))}
    return sorted(changes - allowed) + [f"unused exception: {line}" for line in sorted(listed - changes)]


def new_internals(crate: Json, released: Collection[str]) -> set[str]:
    """The public paths that are neither released nor documented. A new type stands for its members, but a module does not."""
    surface = Surface(crate, released)
    new = surface.api.keys() - surface.documented - set(released)
    types = {path for path in new if "module" not in surface.api[path]}
    return {path for path in new if path.rpartition("::")[0] not in types}


def internals_report(internals: set[str], allowed: str) -> list[str]:
    """The lines of the error, or none if `allowed` lists exactly the `internals`."""
    lines = []
    if unlisted := sorted(internals - entries(allowed)):
        lines += ["api: these new public items are hidden from the documentation. Make them pub(crate), or document them for users."]
        lines += [f"If an integration test needs one, add its line to {PUBLIC_FOR_TESTS}:", *unlisted]
    if unused := sorted(entries(allowed) - internals):
        lines += [f"api: remove these unused lines from {PUBLIC_FOR_TESTS}:", *unused]
    return lines


def main(command: str, rustdoc_json: str) -> None:
    crate = json.loads(Path(rustdoc_json).read_bytes())
    if command == "print":
        lines = (f"{json.dumps(path)}: {json.dumps(properties)}" for path, properties in sorted(Surface(crate).api.items()))
        print("{\n" + ",\n".join(lines) + "\n}")
        return
    files = sorted(Path("tests/compat").glob("*/api.json"))
    if not files:
        sys.exit("api: no tests/compat/*/api.json to compare with")
    released_paths: set[str] = set()
    for file in files:
        released = json.loads(file.read_bytes())
        released_paths.update(released)
        changes = set(breaking_changes(released, Surface(crate, released).api))
        exceptions = file.with_name("api-exceptions.txt")
        if found := problems(file.parent.name, changes, exceptions.read_text() if exceptions.exists() else ""):
            sys.exit("\n  ".join([f"api: incompatible with {file.parent.name}; undo these changes, and add new CRD fields through api::Extended:", *found]))
        print(f"api: {len(released)} paths of {file.parent.name} are compatible, with {len(changes)} listed exceptions")
    internals = new_internals(crate, released_paths)
    if report := internals_report(internals, PUBLIC_FOR_TESTS.read_text()):
        sys.exit("\n".join(report))
    print(f"api: every new public item is documented, except {len(internals)} that are listed for the tests")


if __name__ == "__main__":
    main(*sys.argv[1:])
