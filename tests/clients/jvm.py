"""Compiles the Java workers against the built jars. The modules in `languages` choose the versions."""

import functools
from pathlib import Path

from libraries import JAVA, WORKERS, Language, Libraries, build, packaged
from servers import CLIENTS, ROOT, run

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
    """The worker and the cases that need neither Spring Boot nor a later Java than 8."""
    return [source for source in (WORKERS / "java").glob("*.java") if source.stem not in ("SpringWorker", "JtaCases", "StarterCases")]


def spring_worker(version: int, libraries: Libraries) -> tuple[object, ...]:
    classes = libraries.directory / f"spring-boot{version}"
    # Without a configuration, Logback would print every debug message.
    jars = join(libraries.jar, starter_jar(), *(jar for jar in spring_jars(version) if "logback" not in jar.name))
    run(*JAVAC, "-parameters", "-cp", jars, "-d", classes, *(WORKERS / "java").glob("*.java"))
    return *JAVA, "-Dliquibase.analytics.enabled=false", "-cp", join(classes, jars), "SpringWorker"


def old_worker(version: int, libraries: Libraries) -> tuple[object, ...]:
    build("java8")
    classes, jars = libraries.directory / f"java{version}", join(libraries.jar, CLIENTS / "java8/lib/*")
    prefix = run("bash", "-c", f". hack/lib.sh && conda_prefix openjdk={version}", cwd=ROOT).strip()
    classes.mkdir()
    run(f"{prefix}/bin/javac", *JAVAC[1:], "-encoding", "UTF-8", "-cp", jars, "-d", classes, *plain_sources())
    # Java 8 reads the environment in this encoding.
    return f"{prefix}/bin/java", *JAVA[1:], "-Dfile.encoding=UTF-8", "-cp", join(classes, jars), "Worker"


def spring_boot(version: int, is_slow: bool) -> Language:
    name = f"boot{version}"
    command = functools.partial(spring_worker, version)
    return Language(command, postgres=(name,), embedded=(f"{name}-h2",), with_copy=(name,), can_attach=True, is_main=False, is_slow=is_slow)


def old_java(version: int) -> Language:
    name = f"jdk{version}"
    command = functools.partial(old_worker, version)
    mysql, embedded = (f"{name}-mariadb",), (f"{name}-h2",)
    return Language(command, postgres=(name,), mysql=mysql, embedded=embedded, with_copy=(name,), can_attach=True, is_main=False, is_slow=True)
