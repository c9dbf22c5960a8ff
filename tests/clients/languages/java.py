from jvm import JAVAC, join, plain_sources, spring_jars
from libraries import JARS, JAVA, Language, Libraries
from servers import run


def command(libraries: Libraries) -> tuple[object, ...]:
    classes = libraries.directory / "classes"
    h2 = [jar for jar in spring_jars(4) if jar.name.startswith("h2-")]
    run(*JAVAC, "-cp", join(libraries.jar, JARS), "-d", classes, *plain_sources())
    return *JAVA, "-cp", join(classes, libraries.jar, JARS, *h2), "Worker"


LANGUAGE = Language(
    command,
    postgres=("jdbc",),
    mysql=("jdbc-mariadb", "jdbc-mysql"),
    embedded=("jdbc-h2",),
    with_copy=("jdbc",),
    locks=("redis", "row", "shedlock"),
    can_attach=True,
)
