"""Compares a state with the copy that was decoded from its JSON, by what a handler can see of them.

The walk visits both in step. Each difference is recorded with advice, and with a note (see _notes.py) if _restore.py can repair it. For
deque([1], maxlen=3) in the field `last`, the copy is deque([1]), and the notes become {".last": {"maxlen": 3}}.

Two differences are accepted in silence: the order of a set, and an equal number of the declared type, such as 0.0 for 0 in a float field.
"""

import dataclasses
import enum
import functools
import math
import operator
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec

from ._defaults import Path, place_of
from ._notes import Notes
from ._shapes import is_array, step_of

if TYPE_CHECKING:
    from ._format import StateFormat

# Two equal values of one of these types are the same to a handler, except for the sign of a float's zero.
_EXACT = frozenset({str, int, float, bool, bytes, type(None), UUID, date, timedelta})
_DICTS = (Counter, OrderedDict, defaultdict)
_LONG = 16  # from this length on, comparing a whole list at once is faster than a loop
_MISSING: Any = object()

_Comparer = Callable[["Comparison", Any, Any, Path], None]


class Severity(enum.Enum):
    """What happens if a difference cannot be repaired. The package of 0.3.0 accepted some, and its programs must go on."""

    WARNING = enum.auto()
    ERROR_UNLESS_EQUAL = enum.auto()  # a warning if the whole states are ==, as with field(compare=False)
    ERROR = enum.auto()


class Difference(NamedTuple):
    path: Path
    problem: str  # with {} for the path
    severity: Severity
    has_note: bool


def steps_of(path: Path) -> list[str]:
    """Returns the keys that lead to a path in the notes."""
    if path is None:
        return []
    step = step_of(path[1], path[2])
    return [*steps_of(path[0]), step] if step else steps_of(path[0])


class Comparison:
    """The differences between one state and its copy.

    With `lean`, attributes that are no fields get no notes. `within` is another comparison, and the path of the values in its state.
    """

    __slots__ = ("_format", "_lean", "_seen", "differences", "essential", "notes")

    def __init__(
        self, format: StateFormat, state: Any, copy: Any, *, lean: bool = False, within: tuple[Comparison, Path] | None = None
    ) -> None:
        self.differences: list[Difference] = []
        self.notes: Notes = {}
        self.essential = False
        """Whether a note has data, or makes a declared type work. The others are left out where they would disturb a rollback."""
        self._format = format
        self._lean = lean
        self._seen: dict[int, tuple[Path, Any]] = {}  # the first path and the copy of each mutable object
        path = None
        if within:
            self._seen, path = within[0]._seen, within[1]
        _comparer(type(state))(self, state, copy, path)

    def _differ(self, path: Path, problem: str, severity: Severity = Severity.WARNING, **notes: Any) -> None:
        self.differences.append(Difference(path, problem, severity, bool(notes)))
        if notes:
            node = self.notes
            for step in steps_of(path):
                node = node.setdefault(step, {})
            node.update(notes)

    def _other_type(self, value: Any, copy: Any, path: Path, severity: Severity, **notes: Any) -> None:
        problem = (
            f"{{}} would change when it is stored: this {type(value).__name__} is read back as a different {type(copy).__name__}. "
            "Convert it, or declare its type in the state's class"
        )
        self._differ(path, problem, severity, **notes)

    def _parts(self, keys: Iterable[Any], values: Iterable[Any], copies: Iterable[Any], owner: Any, path: Path) -> None:
        for key, value, copy in zip(keys, values, copies):  # noqa: B905 - the lengths are checked, and a keyword slows each call
            if value is not copy:
                kind = type(value)
                if kind not in _EXACT or kind is not type(copy) or value != copy or not value:
                    _comparer(kind)(self, value, copy, (path, owner, key))

    def _is_alias(self, value: Any, copy: Any, path: Path) -> bool:
        """Reports whether the walk has met this mutable object before."""
        first, first_copy = self._seen.setdefault(id(value), (path, copy))
        if first is path:
            return False
        if copy is not first_copy:
            problem = f"{{}} is the same object as {place_of(first)}, and is read back as a separate one. Store a copy"
            self._differ(path, problem, same=steps_of(first))
        return True

    def _scalar(self, value: Any, copy: Any, path: Path) -> None:
        if value is copy:
            return
        kind = type(value)
        if kind is type(copy) and kind in (float, Decimal) and str(value) == str(copy):  # NaN equals nothing, and -0.0 equals 0.0
            return
        if kind.__module__ == "numpy" and not is_array(copy) and type(item := value.item()) is not kind:
            return self._scalar(item, copy, path)
        if is_array(copy) or value != copy:
            unknown = kind is type(copy) and repr(value) == repr(copy)
            self._changed(value, copy, path, Severity.WARNING if unknown else Severity.ERROR_UNLESS_EQUAL)
        elif kind is not type(copy):
            if not (kind is int and type(copy) in (float, Decimal)):
                self._other_type(value, copy, path, Severity.WARNING)
        elif kind in (float, Decimal):
            self._changed(value, copy, path, Severity.WARNING)

    def _changed(self, value: Any, copy: Any, path: Path, severity: Severity) -> None:
        if type(value) is not type(copy) and copy is not None:
            return self._other_type(value, copy, path, severity)
        problem = (
            "{} would change when it is stored. A field must not be excluded from serialization, "
            "and its validators and __post_init__ must leave a stored value as it is"
        )
        self._differ(path, problem, severity)

    def _time(self, value: Any, copy: Any, path: Path) -> None:
        zone = value.tzinfo
        if type(value) is not type(copy):
            return self._scalar(value, copy, path)
        if value.fold != copy.fold:
            self._differ(path, "{} is read back without its fold. Convert it to UTC", fold=value.fold)
        if zone is copy.tzinfo:
            return self._scalar(value, copy, path) if value != copy else None
        # == is no help here: it ignores the offset, and is always false for an ambiguous time in another zone.
        if value.replace(tzinfo=None) != copy.replace(tzinfo=None) or value.utcoffset() != copy.utcoffset():
            return self._changed(value, copy, path, Severity.WARNING if value == copy else Severity.ERROR_UNLESS_EQUAL)
        problem = "{} keeps its offset, but not its time zone. Convert it to UTC, or use zoneinfo"
        if isinstance(zone, ZoneInfo) and zone.key:
            if getattr(copy.tzinfo, "key", None) != zone.key:
                self._differ(path, problem, zone=zone.key)
        elif zone is not None and zone.utcoffset(None) is None:
            self._differ(path, problem)
        elif isinstance(zone, timezone) and value.tzname() not in (copy.tzname(), timezone(value.utcoffset()).tzname(None)):
            self._differ(path, problem, zone_name=value.tzname())

    def _secret(self, value: Any, copy: Any, path: Path) -> None:
        if not hasattr(copy, "get_secret_value"):
            return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
        secret = value.get_secret_value()
        if secret != copy.get_secret_value():
            self.essential = True
            problem = "{} is read back as stars. Declare it as SecretStr or SecretBytes, outside of sets and keys"
            if isinstance(secret, bytes):
                self._differ(path, problem, secret_bytes=secret.hex())
            else:
                self._differ(path, problem, secret=secret if type(secret) is str else None)

    def _array(self, value: Any, copy: Any, path: Path) -> None:
        if not is_array(copy):
            return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL) if value.ndim else self._scalar(value, copy, path)
        if self._is_alias(value, copy, path):
            return
        if (value.dtype, value.shape) != (copy.dtype, copy.shape):
            self._differ(path, "the dtype or the shape of {} would change. Give it a dimension, and no serializer", Severity.ERROR)
        elif not ((value == copy) | ((value != value) & (copy != copy))).all():  # NaN and NaT equal nothing
            self._changed(value, copy, path, Severity.ERROR)

    def _sequence(self, value: Any, copy: Any, path: Path) -> None:
        kind = type(value)
        if not isinstance(value, tuple) and self._is_alias(value, copy, path):
            return
        if kind is deque and type(copy) in (deque, list):
            self._deque(value, copy, path)
        elif kind is not type(copy):
            if not isinstance(value, type(copy)):
                return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
            self._other_type(value, copy, path, Severity.WARNING)
        if len(value) != len(copy):
            self._changed(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
        elif len(value) < _LONG or not _are_equal_scalars(value, copy):
            self._parts(range(len(value)), value, copy, value, path)

    def _deque(self, value: deque[Any], copy: Any, path: Path) -> None:
        if type(copy) is list or value.maxlen != copy.maxlen:
            self.essential = True
            notes = {"maxlen": value.maxlen} | ({"deque": True} if type(copy) is list else {})
            self._differ(path, "{} would lose its maxlen. Declare it as a deque", Severity.ERROR_UNLESS_EQUAL, **notes)
        elif value.maxlen is None and (maxlen := self._format.defaults.maxlens.get(place_of(path))) is not None:
            # The package of 0.3.0 did not store maxlen. Applying the default's could drop items that the program needs.
            self._differ(path, f"{{}} has no maxlen, unlike its default, and grows without end. Assign it deque(..., maxlen={maxlen})")

    def _set(self, value: Any, copy: Any, path: Path) -> None:
        if not isinstance(copy, (set, frozenset)):
            return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
        if isinstance(value, set) and self._is_alias(value, copy, path):
            return
        if type(value) is not type(copy):
            self._other_type(value, copy, path, Severity.WARNING)
        if value != copy:
            self._changed(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
        else:
            self._keys(value, copy, path)

    def _keys(self, value: Any, copy: Any, path: Path) -> None:
        """Compares the keys of two dicts, or two sets, which are equal. No note can lead into those."""
        kinds = {*map(type, value)}
        if kinds == {str} or _are_equal_scalars(value, copy, kinds):
            return
        copies = {key: key for key in copy}
        for key in value:
            for difference in Comparison(self._format, key, copies[key]).differences:
                self._differ(path, difference.problem.replace("{}", "a key or an item of {}"))

    def _dict(self, value: Any, copy: Any, path: Path) -> None:
        kind = type(value)
        if not isinstance(copy, dict):
            return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
        if self._is_alias(value, copy, path):
            return
        if kind is not type(copy):
            self._other_type(value, copy, path, Severity.WARNING, **({"dict": kind.__name__} if kind in _DICTS else {}))
        if kind is defaultdict and value.default_factory is not getattr(copy, "default_factory", None):
            self._factory(value.default_factory, copy, path)
        keys, copies = list(value), copy.values()
        if keys != list(copy):
            if value.keys() != copy.keys():
                problem = "the keys of {} would change when it is stored: declare their type, as in dict[int, str]"
                return self._differ(path, problem, Severity.ERROR_UNLESS_EQUAL)
            self._differ(path, "{} is read back in another order. Build it in the declared one", order=[str(key) for key in keys])
            copies = [copy[key] for key in keys]  # type: ignore[assignment]
        self._keys(value, copy, path)
        if len(keys) < _LONG or not _are_equal_scalars(list(value.values()), list(copies)):
            self._parts(keys, value.values(), copies, value, path)

    def _factory(self, factory: Any, copy: Any, path: Path) -> None:
        defaults, declared = self._format.defaults, isinstance(copy, defaultdict)
        name, restored = defaults.name_of(factory, path), getattr(copy, "default_factory", None)
        problem = "{} would lose its default_factory. Use a class such as int or list, or the function that the field's default has"
        if name is None and factory is not None:
            # pydantic derives a factory from the declared type, so 0.3.0 has accepted its defaultdicts.
            self._differ(path, problem, Severity.ERROR if declared and restored is None else Severity.WARNING)
        elif restored is None or name != defaults.name_of(restored, path):
            self.essential |= declared
            self._differ(path, problem, factory=name)

    def _object(self, value: Any, copy: Any, path: Path) -> None:
        kind = type(value)
        layout = _layout(kind)
        if kind is not type(copy):
            if not isinstance(value, type(copy)) or type(copy) is object:
                return self._other_type(value, copy, path, Severity.ERROR_UNLESS_EQUAL)
            if lost := [name for name in layout.names if name not in _layout(type(copy)).declared]:
                return self._undeclared(value, copy, lost[0], path)
            self._other_type(value, copy, path, Severity.WARNING, subclass=kind.__qualname__)
        if layout.frozen:
            self._seen.setdefault(id(value), (path, copy))  # sharing it does not show, but an attribute may lead back to it
        elif self._is_alias(value, copy, path):
            return
        self._parts(layout.names, layout.values(value), layout.values(copy), value, path)
        if layout.has_dict and not value.__dict__.keys() <= layout.declared:
            self._attributes(value, copy, path, layout.declared)
        if layout.is_model:
            self._model(value, copy, path)

    def _undeclared(self, value: Any, copy: Any, name: str, path: Path) -> None:
        severity = Severity.ERROR if dataclasses.is_dataclass(value) and hasattr(value, "__dict__") else Severity.ERROR_UNLESS_EQUAL
        self._differ((path, value, name), f"{{}} would be lost: declare it as a field of {type(copy).__name__}, with a type", severity)

    def _attributes(self, value: Any, copy: Any, path: Path, declared: frozenset[str]) -> None:
        """Compares the attributes that are no fields."""
        copies = getattr(copy, "__dict__", {})
        for name, attribute in value.__dict__.items():
            if name in declared or name == "__orig_class__" or isinstance(getattr(type(value), name, None), functools.cached_property):
                continue
            if name in copies:  # __post_init__ sets it
                self._hidden(value, name, attribute, copies[name], path)
            else:
                self._undeclared(value, copy, name, path)

    def _model(self, value: Any, copy: Any, path: Path) -> None:
        if extra := value.__pydantic_extra__:
            copies = copy.__pydantic_extra__ or {}
            self._parts(extra, extra.values(), [copies.get(name, _MISSING) for name in extra], value, path)
        for name, attribute in (value.__pydantic_private__ or {}).items():
            self._hidden(value, name, attribute, (copy.__pydantic_private__ or {}).get(name, _MISSING), path)
        if value.__pydantic_fields_set__ != copy.__pydantic_fields_set__ and self._format.keeps_fields_set():
            problem = "{} is read back with all its fields set. Do not use exclude_unset or model_fields_set on it"
            self._differ(path, problem, fields_set=sorted(value.__pydantic_fields_set__))

    def _hidden(self, owner: Any, name: str, value: Any, copy: Any, path: Path) -> None:
        """Compares an attribute that the JSON lacks. Its note has its whole value, stored like a state of its own."""
        path = (path, owner, name)
        if value is copy or (id(value) in self._seen and self._is_alias(value, copy, path)):
            return
        problem = "{} is not stored, and is reset for each message. Declare a type for it that a state can have, or keep it elsewhere"
        try:
            if not Comparison(self._format, value, copy, lean=True, within=(self, path)).differences:
                return
            if self._lean:
                return self._differ(path, problem)
            # Lean, because the attributes of its parts may lead back here.
            stored = self._format.of_attribute(type(owner), name).store(value, lean=True)[0]
        except Exception:  # it may be any object, such as a DataFrame, whose == has no truth value
            return self._differ(path, problem)
        self.essential = True
        self._differ(path, problem, value=msgspec.Raw(stored))


def _are_equal_scalars(value: Any, copy: Any, kinds: set[type] | None = None) -> bool:
    """Reports whether two containers are equal, and have only scalars of one exact type."""
    kinds = kinds or {*map(type, value)}
    if len(kinds) > 1 or not kinds <= _EXACT or kinds != {*map(type, copy)}:
        return False
    if isinstance(value, (dict, set, frozenset)):  # the caller has compared them
        return True
    return bool(value == copy) and (kinds != {float} or all(value) or _signs(value) == _signs(copy))


def _signs(numbers: Iterable[float]) -> list[float]:
    return [math.copysign(1, number) for number in numbers if not number]


class _Layout(NamedTuple):
    names: tuple[str, ...]
    declared: frozenset[str]
    values: Callable[[Any], Iterable[Any]]
    has_dict: bool
    is_model: bool
    frozen: bool


def _find_layout(kind: Any) -> _Layout:
    is_model, frozen = hasattr(kind, "__pydantic_fields_set__"), False
    if is_model:
        names, frozen = tuple(kind.model_fields), kind.model_config.get("frozen", False)
    elif dataclasses.is_dataclass(kind):
        names, frozen = tuple(field.name for field in dataclasses.fields(kind)), kind.__dataclass_params__.frozen  # type: ignore[union-attr]
    elif issubclass(kind, msgspec.Struct):
        names, frozen = kind.__struct_fields__, kind.__struct_config__.frozen
    else:
        names = tuple(field.name for field in getattr(kind, "__attrs_attrs__", ()))
    values = operator.attrgetter(*names) if len(names) > 1 else lambda value: [getattr(value, name) for name in names]
    return _Layout(names, frozenset(names), values, kind.__dictoffset__ != 0, is_model, frozen)


def _find_comparer(kind: type) -> _Comparer:
    marks = ("__dataclass_fields__", "__struct_fields__", "__pydantic_fields_set__", "__attrs_attrs__")
    if any(hasattr(kind, mark) for mark in marks):
        return Comparison._object
    if hasattr(kind, "get_secret_value"):
        return Comparison._secret
    if hasattr(kind, "__array_finalize__"):
        return Comparison._array
    if issubclass(kind, enum.Enum):
        return Comparison._scalar
    for bases, comparer in (
        (dict, Comparison._dict),
        ((list, tuple, deque), Comparison._sequence),
        ((set, frozenset), Comparison._set),
        ((datetime, time), Comparison._time),
    ):
        if issubclass(kind, bases):
            return comparer
    return Comparison._scalar


_layout: Callable[[type], _Layout] = functools.lru_cache(1024)(_find_layout)
_comparer: Callable[[type], _Comparer] = functools.lru_cache(1024)(_find_comparer)
