"""Sets and checks the project's version, and extracts its release notes from the changelog."""

import argparse
import datetime
import re
import subprocess
import sys
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHANGELOG = ROOT / "CHANGELOG.md"
VERSION = r"(?:0|[1-9]\d*)\.(?:0|[1-9]\d*)\.(?:0|[1-9]\d*)"
# Records of earlier releases, and test input.
FROZEN = ("CHANGELOG.md", "benches/*", "crates/*", "fuzz/inputs/*", "src/*", "tests/cli/*", "tests/compat/*")
MAVEN_ARTIFACT = r"<groupId>dev\.fencedlock</groupId>[\s+]*<artifactId>fencedlock[\w-]*</artifactId>[\s+]*<version>"
# Where the version is written: a pattern of paths, and a regular expression for the text before it.
PLACES = (
    ("Cargo.toml", r'^version = "'),
    ("Cargo.lock", r'^name = "fencedlock[a-z-]*"\nversion = "'),
    ("charts/fencedlock/Chart.yaml", r"^(?:version|appVersion): "),
    ("clients/python/pyproject.toml", r'^version = "'),
    ("clients/node/package*.json", r'"name": "fencedlock",\s*"version": "'),
    ("clients/ruby/*", r"""(?:VERSION|\.version) *= ["']"""),
    ("*.xml", MAVEN_ARTIFACT),
    ("*.patch", MAVEN_ARTIFACT),
    ("*.md", MAVEN_ARTIFACT),
    ("*.md", r"\bfencedlock(?:-[a-z]+)*[-:@]"),
    ("*.md", r"\$IMAGE:"),
    ("hack/demo/*.yaml", r'app\.kubernetes\.io/version: "'),
)


def places() -> Iterator[tuple[Path, re.Pattern[str]]]:
    """Yields each file that may state the version, with a pattern whose groups are the text before it and the version."""
    tracked = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    for name in tracked.split("\0"):
        for paths, before in PLACES:
            if fnmatch(name, paths) and not any(fnmatch(name, frozen) for frozen in FROZEN):
                yield ROOT / name, re.compile(f"({before})({VERSION})", re.MULTILINE)


def changes(version: str) -> str:
    """Returns the changelog's section for a version, or nothing."""
    section = re.search(rf"^## {re.escape(version)}(?: [^\n]*)?\n(.*?)(?=^## |\Z)", CHANGELOG.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    return section[1].strip() if section else ""


def recorded_versions() -> dict[str, str]:
    """Returns the version of each release in tests/compat, by its commit."""
    compat = ROOT / "tests/compat"
    versions = {}
    for commit in (compat / "releases.txt").read_text(encoding="utf-8").split():
        label = re.search(rf'app\.kubernetes\.io/version: "({VERSION})"', (compat / commit / "chart.yaml").read_text(encoding="utf-8"))
        if not label:
            sys.exit(f"version: tests/compat/{commit}/chart.yaml names no version: record that release again")
        versions[commit] = label[1]
    return versions


def require_new(version: str) -> None:
    """A node would keep the image of a release that has the same version."""
    if not re.fullmatch(VERSION, version):
        sys.exit(f"version: {version!r} is not of the form 1.2.3, which every package format accepts")
    for commit, recorded in recorded_versions().items():
        if recorded == version:
            sys.exit(f"version: release {commit} has {version} already: choose a new one, and run make next-version VERSION=…")


def write_version(version: str) -> None:
    require_new(version)
    for path, pattern in places():
        old = path.read_text(encoding="utf-8")
        if (new := pattern.sub(rf"\g<1>{version}", old)) != old:
            path.write_text(new, encoding="utf-8")


def set_version(version: str) -> None:
    require_new(version)
    is_in_changelog = bool(changes(version))
    if is_in_changelog and changes("Unreleased"):
        sys.exit(f"version: CHANGELOG.md has {version} already, and newer changes: choose a new version")
    if not is_in_changelog and not changes("Unreleased"):
        sys.exit("version: CHANGELOG.md has nothing under '## Unreleased': describe the changes first")
    write_version(version)
    if not is_in_changelog:
        headings = f"## Unreleased\n\n## {version} - {datetime.date.today()}\n"
        CHANGELOG.write_text(CHANGELOG.read_text(encoding="utf-8").replace("## Unreleased\n", headings, 1), encoding="utf-8")


def check(version: str) -> None:
    require_new(version)
    for path, pattern in places():
        for _, found in pattern.findall(path.read_text(encoding="utf-8")):
            if found != version:
                sys.exit(f"version: {path.relative_to(ROOT)} has {found} instead of {version}: run make next-version VERSION={version}")


def notes(version: str, homepage: str) -> str:
    """Returns the version's changes. Links into the repository become absolute if it has an address."""
    text = changes(version)
    if not text:
        sys.exit(f"version: CHANGELOG.md has no section for {version}: run make version VERSION={version}")
    if not homepage:
        return text
    return re.sub(r"\]\((?![a-z]+:|#)", lambda _: f"]({homepage}/blob/v{version}/", text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["next", "set", "check", "notes"])
    parser.add_argument("version")
    parser.add_argument("--homepage", default="", help="the repository's address, for the links in the notes")
    arguments = parser.parse_args()
    if arguments.action == "next":
        write_version(arguments.version)
    elif arguments.action == "set":
        set_version(arguments.version)
    elif arguments.action == "check":
        check(arguments.version)
    else:
        print(notes(arguments.version, arguments.homepage))


if __name__ == "__main__":
    main()
