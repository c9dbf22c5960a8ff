"""ShedLock 4, Redisson 3, HikariCP 4 and older JDBC drivers."""

from jvm import JAVAC, join, plain_sources
from libraries import JAVA, Language, Libraries, build
from servers import CLIENTS, run


def command(libraries: Libraries) -> tuple[object, ...]:
    build("java-older")
    classes, jars = libraries.directory / "java-older", join(libraries.jar, CLIENTS / "java-older/lib/*")
    run(*JAVAC, "-cp", jars, "-d", classes, *plain_sources())
    return *JAVA, "-cp", join(classes, jars), "Worker"


LANGUAGE = Language(
    command,
    postgres=("jdbc-older",),
    mysql=("jdbc-older-mariadb", "jdbc-older-mysql"),
    with_copy=("jdbc-older",),
    can_attach=True,
    is_main=False,
    is_slow=True,
)
