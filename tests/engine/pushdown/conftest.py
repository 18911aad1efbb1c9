import pytest

from tests.engine.pushdown.table import write


@pytest.fixture(scope="session")
def table(tmp_path_factory):
    folder = tmp_path_factory.mktemp("table")
    write(folder)
    return folder
