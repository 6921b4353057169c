"""Goal: the package installs as documented. Method: pip, without a network, into an empty folder."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from processes import PACKAGE


@pytest.mark.parametrize("source", ["{}/cluster/client/python", "git+file://{}#subdirectory=cluster/client/python"])
def test_install(tmp_path: Path, source: str) -> None:
    repository, target = tmp_path / "repository", tmp_path / "target"
    shutil.copytree(PACKAGE, repository / "cluster/client/python", ignore=shutil.ignore_patterns(".*", "__pycache__"))
    shutil.copy(PACKAGE.parents[2] / ".gitignore", repository)  # the build leaves out what it matches
    for command in ("init -q", "add .", "-c user.name=test -c user.email=test@example.invalid commit --no-gpg-sign -qm test"):
        subprocess.check_call(["git", *command.split()], cwd=repository)
    offline = ["--no-index", "--no-deps", "--no-build-isolation", "--no-cache-dir", "--disable-pip-version-check"]
    subprocess.check_call([sys.executable, "-m", "pip", "install", *offline, "--target", target, source.format(repository)])

    program = "import sys, millstream.testing; print(millstream.__file__, {'pydantic', 'numpy'} & sys.modules.keys())"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=target, text=True) == f"{target}/millstream/__init__.py set()\n"
    assert (target / "millstream/py.typed").exists()
    assert (target / "millstream/_proto/workers_pb2.pyi").exists()


def test_lower_bounds_are_tested() -> None:
    bounds = re.findall(r'"([\w-]+)>=([\d.]+)"', (PACKAGE / "pyproject.toml").read_text())
    assert bounds
    assert {f"{name}=={version}" for name, version in bounds} <= set((PACKAGE / "requirements/oldest.txt").read_text().split())
