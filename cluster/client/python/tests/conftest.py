import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from processes import Node, Processes


@pytest.fixture(autouse=True, scope="session")
def _ignore_the_developers_cluster() -> None:
    for name in [name for name in os.environ if name.startswith("MILLSTREAM_")]:
        del os.environ[name]


@pytest.fixture
def processes(tmp_path: Path) -> Iterator[Processes]:
    started = Processes(tmp_path)
    yield started
    started.close()


@pytest.fixture
def node(processes: Processes) -> Node:
    return Node(processes)
