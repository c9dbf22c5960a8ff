"""Compiles the Java workers against the built jars. The modules in `languages` choose the versions."""

import functools
from pathlib import Path

from libraries import JAVA, WORKERS, Language, Libraries, build, packaged
from servers import CLIENTS, run

JAVAC = ("javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none")


def starter_jar() -> Path:
    return packaged("java") / "starter.jar"


def spring_jars(version: int, part: str = "lib") -> list[Path]:
    """All jars of that version of Boot, or with `example` only those of examples/shedlock."""
    build(f"spring-boot{version}")
    return sorted((CLIENTS / f"spring-boot{version}" / part).glob("*.jar"))


def join(*entries: object) -> str:
    return ":".join(map(str, entries))


def plain_sources() -> list[Path]:
    """The worker and the cases that do not need Spring Boot."""
    return [source for source in (WORKERS / "java").glob("*.java") if source.stem not in ("SpringWorker", "JtaCases", "StarterCases")]


def spring_worker(version: int, libraries: Libraries) -> tuple[object, ...]:
    classes = libraries.directory / f"spring-boot{version}"
    # Without a configuration, Logback would print every debug message.
    jars = join(libraries.jar, starter_jar(), *(jar for jar in spring_jars(version) if "logback" not in jar.name))
    run(*JAVAC, "-parameters", "-cp", jars, "-d", classes, *(WORKERS / "java").glob("*.java"))
    return *JAVA, "-Dliquibase.analytics.enabled=false", "-cp", join(classes, jars), "SpringWorker"


def spring_boot(version: int, is_slow: bool) -> Language:
    name = f"boot{version}"
    command = functools.partial(spring_worker, version)
    return Language(command, postgres=(name,), embedded=(f"{name}-h2",), with_copy=(name,), can_attach=True, is_main=False, is_slow=is_slow)
