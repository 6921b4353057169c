"""What the defaults of a state's classes give at each place: the factories of defaultdicts, and the maxlen of deques.

Stored data never names code to import. A factory is therefore a class that the package or the state's type knows, or else one that a
default has at the same place.
"""

import contextlib
import dataclasses
import functools
import types
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterator
from datetime import timedelta
from decimal import Decimal
from typing import Any

import msgspec

from ._shapes import classes_in, fields_of

# Where a value is: the path of its container, that container, and its key, index or field name. The state itself has None.
Path = tuple["Path", Any, Any] | None

CONTAINERS = (dict, list, tuple, set, frozenset, deque)

_FACTORIES = (bool, int, float, str, bytes, Decimal, timedelta, Counter, OrderedDict, defaultdict, *CONTAINERS)
_MAX_NESTED_FACTORIES = 8  # `tree = lambda: defaultdict(tree)` has no end


def place_of(path: Path) -> str:
    """Returns a name such as `Card.windows[]`, which all values of a container share. It has nothing of the state's data."""
    if path is None:
        return "state"
    parent, owner, key = path
    return place_of(parent) + "[]" if isinstance(owner, CONTAINERS) else f"{type(owner).__name__}.{key}"


class Defaults:
    """The defaults of one state type."""

    def __init__(self, annotation: Any, initial: Any) -> None:
        self.maxlens: dict[str, int | None] = {}
        self._factories: defaultdict[str, list[Any]] = defaultdict(list)
        used = classes_in(annotation)
        self._classes: dict[str, Any] = {kind.__name__: kind for kind in (*used, *_FACTORIES)}
        self._collect(initial, "state", 0)
        for kind in used:
            for name, default in _container_defaults(kind):
                self._collect(default, f"{kind.__name__}.{name}", 0)

    def name_of(self, factory: Any, path: Path) -> str | int | None:
        """Returns the note for a factory: the name of a class, or a position among the defaults. None if it has neither."""
        name: str = getattr(factory, "__name__", "")
        if name and self._classes.get(name) is factory:
            return name
        return next((index for index, known in enumerate(self._factories.get(place_of(path), ())) if _is_same(known, factory)), None)

    def factory(self, name: str | int, path: Path) -> Callable[[], Any] | None:
        """Is the inverse of `name_of`."""
        if isinstance(name, str):
            return self._classes.get(name)
        known = self._factories.get(place_of(path), [])
        return known[name] if name < len(known) else None

    def _collect(self, value: Any, place: str, depth: int) -> None:
        if isinstance(value, deque):
            self.maxlens.setdefault(place, value.maxlen)
        if isinstance(value, defaultdict) and (factory := value.default_factory) and depth < _MAX_NESTED_FACTORIES:
            self._factories[place].append(factory)
            if isinstance(factory, (types.FunctionType, functools.partial)):
                with contextlib.suppress(Exception):  # it may work only within a handler
                    self._collect(factory(), place + "[]", depth + 1)
        for key, part in (fields_of(value) or {}).items():
            self._collect(part, place + "[]" if isinstance(value, CONTAINERS) else f"{type(value).__name__}.{key}", depth)


def _container_defaults(kind: Any) -> Iterator[tuple[str, Any]]:
    """Yields the defaults of the fields that are declared with a deque or a defaultdict. Other factories are not called."""
    fields: dict[str, tuple[Any, Any]] = {}
    if hasattr(kind, "model_fields"):
        fields = {name: (each.annotation, each.default_factory or each.get_default) for name, each in kind.model_fields.items()}
    elif dataclasses.is_dataclass(kind):
        fields = {each.name: (each.type, each.default_factory) for each in dataclasses.fields(kind)}
    elif issubclass(kind, msgspec.Struct):
        fields = {each.name: (each.type, each.default_factory) for each in msgspec.structs.fields(kind)}
    for name, (annotation, make) in fields.items():
        text = str(annotation).lower()  # the annotation may itself be a string
        if callable(make) and ("deque" in text or "defaultdict" in text):
            with contextlib.suppress(TypeError):  # a factory of pydantic may take the other fields
                yield name, make()


def _is_same(a: Any, b: Any) -> bool:
    """Compares two factories. Each run of `lambda: defaultdict(lambda: 0)` makes a new inner function, from the same code."""
    if a is b:
        return True
    if isinstance(a, functools.partial) and isinstance(b, functools.partial):
        return a.keywords.keys() == b.keywords.keys() and _are_same(
            [a.func, *a.args, *a.keywords.values()], [b.func, *b.args, *b.keywords.values()]
        )
    if isinstance(a, types.FunctionType) and isinstance(b, types.FunctionType):
        return a.__code__ is b.__code__ and _are_same(_captured(a), _captured(b))
    return type(a) is type(b) and (a == b) is True


def _are_same(a: list[Any], b: list[Any]) -> bool:
    return len(a) == len(b) and all(map(_is_same, a, b, strict=True))


def _captured(function: types.FunctionType) -> list[Any]:
    return [*(function.__defaults__ or ()), *(cell.cell_contents for cell in function.__closure__ or ())]
