"""Goal: the list of public names loses a line exactly when a change breaks programs. Method: one edit at a time to a small package."""

import importlib
import runpy
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from processes import PACKAGE

package_facts = runpy.run_path(str(PACKAGE / "scripts/public_names.py"))["package_facts"]

SAMPLE = """
import enum
from dataclasses import dataclass
from typing import Generic, Literal, NamedTuple, TypedDict, TypeVar

__all__ = ["Color", "Failed", "LIMIT", "Options", "Pair", "Settings", "Shop", "connect"]
LIMIT = 10
T = TypeVar("T")

def connect(first, /, host, port=1, *, tls=False, **rest): ...

class Base(Exception): ...
class Failed(Base): ...

class Color(enum.Enum):
    RED = 1
    BLUE = 2

class Pair(NamedTuple):
    left: int
    right: int

class Options(TypedDict, total=False):
    mode: Literal["keep", "drop"]

@dataclass(frozen=True)
class Settings:
    user: str = ""
    retries: int = 3

class Shop(Generic[T]):
    def __init__(self, name):
        self.name = name
        self._secret = 0
    def __enter__(self): ...
    async def serve(self): ...
    @classmethod
    def open(cls): ...
    @property
    def stock(self): ...
    @stock.setter
    def stock(self, value): ...
"""

BREAKING = [
    (', "connect"]', "]"),
    ("LIMIT = 10", "LIMIT = 11"),
    ("host,", "address,"),
    ("host, port=1", "port, host=1"),
    ("port=1", "port=2"),
    ("port=1", "port"),
    ("port=1, *,", "*, port=1,"),
    ("/, host,", "host, /,"),
    ("port=1", "zone=0, port=1"),
    ("tls=False", "tls=False, token"),
    (", **rest", ""),
    ("Failed(Base)", "Failed(Exception)"),
    ("BLUE = 2", "BLUE = 3"),
    ("BLUE = 2", ""),
    ("left: int\n    right: int", "right: int\n    left: int"),
    ("right: int", "right: int\n    middle: int = 0"),
    (', "drop"', ""),
    ("mode:", "style:"),
    (", total=False", ""),
    ("frozen=True", "frozen=False"),
    ("frozen=True", "frozen=True, kw_only=True"),
    ("retries: int = 3", ""),
    ("Shop(Generic[T])", "Shop"),
    ("(self, name)", "(self, name, owner)"),
    ("self.name", "self._name"),
    ("def __enter__(self): ...", ""),
    ("async def", "def"),
    ("@classmethod", ""),
    ("@stock.setter\n    def stock(self, value): ...", ""),
]
ADDITIONS = [
    ('"connect"]', '"connect", "Base"]'),
    ("port=1", "port=1, zone=0"),
    ("tls=False", "token=None, tls=False"),
    ("class Failed(Base)", "class Between(Base): ...\nclass Failed(Between)"),
    ("BLUE = 2", "BLUE = 2\n    GREEN = 3"),
    ('"drop"', '"drop", "warn"'),
    ("retries: int = 3", "retries: int = 3\n    verbose: bool = False"),
    ("self._secret", "self.owner"),
    ("async def serve", "def close(self): ...\n    async def serve"),
]
INVISIBLE = [("first, /", "other, /"), ("self._secret", "self._hidden"), ("**rest", "**options")]

Facts = Callable[[str], set[str]]


@pytest.fixture
def facts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Facts:
    def of(source: str) -> set[str]:
        folder = tmp_path / str(hash(source)) / "sample"
        folder.mkdir(parents=True)
        (folder / "__init__.py").write_text(source)
        monkeypatch.syspath_prepend(folder.parent)
        try:
            return package_facts(importlib.import_module("sample"))
        finally:
            sys.modules.pop("sample", None)

    return of


@pytest.mark.parametrize(("old", "new"), BREAKING)
def test_breaking_change_loses_a_line(facts: Facts, old: str, new: str) -> None:
    assert facts(SAMPLE) - facts(SAMPLE.replace(old, new))


@pytest.mark.parametrize(("old", "new"), ADDITIONS)
def test_addition_only_adds_lines(facts: Facts, old: str, new: str) -> None:
    assert facts(SAMPLE) < facts(SAMPLE.replace(old, new))


@pytest.mark.parametrize(("old", "new"), INVISIBLE)
def test_private_change_changes_nothing(facts: Facts, old: str, new: str) -> None:
    assert old in SAMPLE
    assert facts(SAMPLE) == facts(SAMPLE.replace(old, new))
