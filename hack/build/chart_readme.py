"""Writes the table of values in the chart's README and in the manual from the comments in values.yaml. With --check, fails if one is outdated."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "charts/fencedlock"
PAGES = (CHART / "README.md", ROOT / "docs/reference/chart-values.md")
MARKER = "<!-- `make generate` writes the rest of this file from the comments in values.yaml. -->\n"


def rows(values: str) -> Iterator[str]:
    """Yields a row for each value. The file has one key per line, and indents by two spaces."""
    path: list[str] = []
    comment: list[str] = []
    for number, line in enumerate(values.splitlines(), 1):
        if line.lstrip().startswith("#"):
            comment.append(line.lstrip("# "))
            continue
        if entry := re.fullmatch(r"( *)(\w+):(?: (.+))?", line):
            indent, key, default = entry.groups()
            path[len(indent) // 2 :] = [key]
            if default and not comment:
                sys.exit(f"values.yaml:{number}: describe {key} in a comment above it")
            if default:
                cells = f"`{'.'.join(path)}`", f"`{default}`", " ".join(comment)
                yield "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |\n"
        elif line:
            sys.exit(f"values.yaml:{number}: expected a comment, or a key with its whole value on one line")
        comment = []


def main() -> None:
    table = "".join(rows((CHART / "values.yaml").read_text(encoding="utf-8")))
    for page in PAGES:
        old = page.read_text(encoding="utf-8")
        new = f"{old.partition(MARKER)[0]}{MARKER}\n| value | default | description |\n|---|---|---|\n{table}"
        if sys.argv[1:] != ["--check"]:
            page.write_text(new, encoding="utf-8")
        elif new != old:
            sys.exit(f"{page.relative_to(ROOT)} is outdated: run python3 hack/build/chart_readme.py")


if __name__ == "__main__":
    main()
