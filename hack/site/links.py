"""Checks the relative links of all Markdown files, and their anchors, as a Git forge resolves them. It also checks the manual's length.
It needs only the standard library.

usage: python3 hack/site/links.py
"""

import os
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import chain
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[2]
# Build output, test input, and fragments whose links are relative to the reference page that is generated from them.
SKIPPED = ("target", "tests/cli", "crates/catalog/src/findings", "crates/catalog/src/systems/controllers_intro.md")

# `make generate` writes these pages of docs/reference.
GENERATED = ("chart-values.md", "cli.md", "crds.md", "metrics.md", "reasons.md", "sqlstates.md", "systems.md")
GUIDES = ("job.md", "application.md", "controllers.md")
MAX_GUIDE_WORDS = 4_000
MAX_MANUAL_WORDS = 35_000

CODE_BLOCK = r"^[ ]*(?P<fence>`{3,})[^`\n]*\n(?s:.*?)^[ ]*(?P=fence)[ ]*$"
CODE_SPAN = r"(?P<ticks>`+)(?:[^\n]|\n(?!\n))+?(?P=ticks)"
# Both also match code, so that what looks like a link or a heading inside it is passed over.
LINK = re.compile(rf"{CODE_BLOCK}|{CODE_SPAN}|\]\((?![a-z]+:)(?P<target>[^)\s]+)\)", re.MULTILINE)
HEADING = re.compile(rf"{CODE_BLOCK}|^#+ (?P<title>.+)$", re.MULTILINE)


def links(text: str) -> Iterator[tuple[int, str]]:
    """Yields the line and the target of each relative link."""
    for match in LINK.finditer(text):
        if match["target"]:
            yield text.count("\n", 0, match.start()) + 1, match["target"]


def replace_links(text: str, new_target: Callable[[str], str]) -> str:
    return LINK.sub(lambda match: f"]({new_target(match['target'])})" if match["target"] else match[0], text)


def resolve(page: Path, target: str) -> tuple[Path, str]:
    """Returns the file and the anchor that a link in this page leads to."""
    path, _, anchor = target.partition("#")
    return (page.parent / unquote(path)).resolve() if path else page, anchor


def anchors(text: str) -> set[str]:
    titles = (re.sub(r"\]\([^)]*\)", "", match["title"]) for match in HEADING.finditer(text) if match["title"])
    counts = Counter(re.sub(r"[^\w -]", "", title.strip().lower()).replace(" ", "-") for title in titles)
    return {f"{anchor}-{number}" if number else anchor for anchor, count in counts.items() for number in range(count)}


def markdown_files(root: Path) -> Iterator[Path]:
    skipped = {path for pattern in SKIPPED for path in root.glob(pattern)}
    for directory, children, names in os.walk(root):
        children[:] = sorted(name for name in children if name not in (".git", ".cache", "node_modules") and Path(directory, name) not in skipped)
        yield from (Path(directory, name) for name in sorted(names) if name.endswith(".md") and Path(directory, name) not in skipped)


def broken_links(root: Path) -> Iterator[str]:
    for page in markdown_files(root):
        for line, target in links(page.read_text()):
            file, anchor = resolve(page, target)
            if not (file.is_relative_to(root) and file.exists()):
                yield f"{page.relative_to(root)}:{line}: {target}: the repository has no such file"
            elif anchor and file.suffix == ".md" and anchor not in anchors(file.read_text()):
                yield f"{page.relative_to(root)}:{line}: {target}: that page has no such heading"


def word_count(page: Path) -> int:
    """Counts as `wc -w` does."""
    return len(page.read_text().split())


def exceeded_budgets(docs: Path) -> Iterator[str]:
    for guide in GUIDES:
        words = word_count(docs / guide) + word_count(docs / "concepts.md")
        if words > MAX_GUIDE_WORDS:
            yield f"docs/{guide} and docs/concepts.md have {words} words, and may have {MAX_GUIDE_WORDS}: move special cases to the reference"
    generated = {docs / "reference" / name for name in GENERATED}
    words = sum(word_count(page) for page in docs.rglob("*.md") if page not in generated and not page.is_relative_to(docs / "development"))
    if words > MAX_MANUAL_WORDS:
        yield f"the hand-written pages for users have {words} words, and may have {MAX_MANUAL_WORDS}: remove what they repeat"


if __name__ == "__main__":
    faults = chain(broken_links(ROOT), exceeded_budgets(ROOT / "docs"))
    sys.exit("\n".join(faults) or None)
