"""Values for the fixtures `access` and `guard` of conftest.py. A module chooses one by assignment, as in `guard = fixtures.checked_guard`."""

import pytest
from session import EVERY_GUARD, EVERY_SERVER, MYSQL_LANGUAGES


def each_of(values: list[object]) -> object:
    @pytest.fixture(params=values)
    def value(request: pytest.FixtureRequest) -> object:
        return request.param

    return value


@pytest.fixture
def checked_guard() -> str:
    return "checked"


every_guard = each_of(EVERY_GUARD)
every_server = each_of(EVERY_SERVER)
only_mysql = each_of(list(MYSQL_LANGUAGES))
# test_spring.py has the starter's programs. Its worker has JPA, which may have changes in any transaction that Spring does not manage.
without_starter = each_of([access for access in EVERY_SERVER if not str(access).startswith("boot")])
