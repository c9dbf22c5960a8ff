"""Tests the link check and the preparation of the site on small repositories."""

import tempfile
import unittest
from pathlib import Path

from links import GUIDES, broken_links, exceeded_budgets
from prepare import navigation, prepare, unescape_pipes


class SiteTest(unittest.TestCase):
    def repository(self, files: dict[str, str]) -> Path:
        root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        return root

    def test_counts_only_the_hand_written_pages_for_users(self) -> None:
        sizes = {"concepts.md": 1_000, **dict.fromkeys(GUIDES, 3_000), "reference/a.md": 25_000, "reference/cli.md": 9, "development/a.md": 9}
        docs = self.repository({name: "word " * size for name, size in sizes.items()})
        self.assertEqual(list(exceeded_budgets(docs)), [])
        (docs / "job.md").write_text("word " * 3_001)
        guide, manual = exceeded_budgets(docs)
        self.assertIn("docs/job.md and docs/concepts.md have 4001 words", guide)
        self.assertIn("have 35001 words", manual)

    def test_reports_missing_files_and_headings(self) -> None:
        root = self.repository({"a.md": "[x](b.md#gone)\n[`y`](c.md) [z](#comment) [up](..)\n```sh\n# comment\n```\n", "b.md": "# Here\n"})
        self.assertEqual(
            list(broken_links(root)),
            [
                "a.md:1: b.md#gone: that page has no such heading",
                "a.md:2: c.md: the repository has no such file",
                "a.md:2: #comment: that page has no such heading",
                "a.md:2: ..: the repository has no such file",
            ],
        )

    def test_accepts_a_forges_anchors_and_ignores_code(self) -> None:
        page = "# Use `a_b`, or not?\n## Twice\n## Twice\n[a](#use-a_b-or-not) [b](#twice-1) [c](https://x.example) `f[0](x)`\n```\ng[0](y)\n```\n"
        self.assertEqual(list(broken_links(self.repository({"a.md": page}))), [])

    def test_the_index_is_the_navigation(self) -> None:
        index = "See [a](a.md).\n## One\n| [`A`](a.md) | see [b](b.md) |\n### Group\n| [B](b.md) | |\n## Two\n| [C](c.md) | |\n"
        self.assertEqual(navigation(index), [{"Contents": "README.md"}, {"One": [{"A": "a.md"}, {"Group": [{"B": "b.md"}]}]}, {"Two": [{"C": "c.md"}]}])

    def test_only_links_that_leave_the_manual_change(self) -> None:
        root = self.repository({"docs/README.md": "| [A](sub/a.md) | |", "docs/sub/a.md": "[i](../README.md) [o](../../X.md#y)", "m.js": ""})
        prepare(root, root / "out", root / "m.js", "https://git.example/blob/v1")
        self.assertEqual((root / "out/docs/sub/a.md").read_text(), "[i](../README.md) [o](https://git.example/blob/v1/X.md#y)")

    def test_pipes_are_unescaped_only_in_a_tables_code(self) -> None:
        self.assertEqual(unescape_pipes("| `a \\| b` | c \\| d |\n`e\\|f`"), "| `a | b` | c \\| d |\n`e\\|f`")

    def test_an_unlisted_page_fails(self) -> None:
        root = self.repository({"docs/README.md": "", "docs/a.md": "", "m.js": ""})
        with self.assertRaisesRegex(SystemExit, "these pages: a.md"):
            prepare(root, root / "out", root / "m.js", "")
