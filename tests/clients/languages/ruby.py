import functools
import shutil
from pathlib import Path

from libraries import SOURCES, WORKERS, Language, Libraries
from servers import run


@functools.cache
def gem_path(directory: Path) -> str:
    """Builds and installs the gem. Returns a GEM_PATH, whose empty last entry stands for the system's gems."""
    run("gem", "build", "fencedlock.gemspec", "--output", directory / "fencedlock.gem", cwd=SOURCES / "ruby")
    run("gem", "install", "--local", "--ignore-dependencies", "--no-document", "--install-dir", directory / "gems", directory / "fencedlock.gem")
    return f"{directory}/gems:"


def command(libraries: Libraries) -> tuple[object, ...]:
    return "env", f"GEM_PATH={gem_path(libraries.directory)}", "ruby", shutil.copy(WORKERS / "ruby/worker.rb", libraries.directory)


LANGUAGE = Language(command, postgres=("rails",), mysql=("rails-mysql",), embedded=("rails-sqlite",), with_copy=("rails",), can_attach=True)
