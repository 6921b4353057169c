"""Applies the notes of _comparison.py to a decoded state."""

import contextlib
import functools
from collections import Counter, OrderedDict, defaultdict, deque
from datetime import datetime, time, timezone
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from ._defaults import CONTAINERS, Path
from ._notes import Notes
from ._shapes import fields_of
from .errors import EncodingError

if TYPE_CHECKING:
    from ._format import StateFormat

_DICTS: dict[str, Any] = {"Counter": Counter, "OrderedDict": OrderedDict, "defaultdict": functools.partial(defaultdict, None)}
_STARS = ("**********", b"**********")  # what pydantic writes for a secret


class Restoration:
    """Restores one state: first each value itself, and then its parts."""

    def __init__(self, format: "StateFormat") -> None:
        self._format = format
        self._restored: dict[tuple[str, ...], Any] = {}  # by their steps; their containers may not have them yet

    def restore(self, value: Any, notes: Notes, path: Path = None, steps: tuple[str, ...] = ()) -> Any:
        if "same" in notes and path:
            return self._alias(value, notes["same"], path)
        value = self._restored[steps] = self._itself(value, notes, path)
        if not any(key[:1] == "." for key in notes):
            return value
        replaced = {}
        for key, part in _parts(value).items():
            if below := notes.get(step := f".{key}"):
                replaced[key] = self.restore(part, below, (path, value, key), (*steps, step))
        if isinstance(value, tuple):
            return getattr(type(value), "_make", tuple)(replaced.get(index, item) for index, item in enumerate(value))
        for key, part in replaced.items():
            _assign(value, key, part)
        return value

    def _itself(self, value: Any, notes: Notes, path: Path) -> Any:
        if "value" in notes and path and not isinstance(path[1], CONTAINERS):
            return self._format.of_attribute(type(path[1]), path[2]).decode(msgspec.json.encode(notes["value"]))
        if isinstance(value, dict):
            return self._dict(value, notes, path)
        if isinstance(value, (deque, list)):
            return deque(value, notes["maxlen"]) if "maxlen" in notes else value
        if isinstance(value, (datetime, time)):
            return _time(value, notes)
        if hasattr(value, "get_secret_value") and value.get_secret_value() in _STARS:
            secret = bytes.fromhex(notes["secret_bytes"]) if "secret_bytes" in notes else notes.get("secret")
            return value if secret is None else type(value)(secret)
        if "subclass" in notes and fields_of(value) is not None and (subclass := _subclass(type(value), notes["subclass"])):
            with contextlib.suppress(TypeError):  # its instances have another layout
                object.__setattr__(value, "__class__", subclass)
        if "fields_set" in notes and hasattr(value, "__pydantic_fields_set__"):
            object.__setattr__(value, "__pydantic_fields_set__", set(notes["fields_set"]))
        return value

    def _dict(self, value: dict[Any, Any], notes: Notes, path: Path) -> dict[Any, Any]:
        if "order" in notes:
            keys = {str(key): key for key in value}
            for name in notes["order"]:
                if name in keys:
                    value[keys[name]] = value.pop(keys[name])
        if "dict" in notes:
            value = _DICTS[notes["dict"]](value)
        if "factory" in notes and isinstance(value, defaultdict):
            name = notes["factory"]
            value.default_factory = None if name is None else self._format.defaults.factory(name, path) or value.default_factory
        return value

    def _alias(self, value: Any, steps: list[str], path: tuple[Path, Any, Any]) -> Any:
        known = max(length for length in range(len(steps) + 1) if tuple(steps[:length]) in self._restored)
        first = self._restored[tuple(steps[:known])]
        for step in steps[known:]:
            first = next((part for key, part in _parts(first).items() if f".{key}" == step), None)
        if first is None:
            return value
        is_in_json = isinstance(path[1], CONTAINERS) or path[2] in (fields_of(path[1]) or {})
        return value if is_in_json and not self._format.have_same_json(first, value) else first


def _parts(value: Any) -> dict[Any, Any]:
    if isinstance(value, (set, frozenset)):
        return {}
    fields = fields_of(value)
    if fields is None or isinstance(value, CONTAINERS):
        return dict(fields or {})
    private = dict.fromkeys(getattr(value, "__private_attributes__", ())) | (getattr(value, "__pydantic_private__", None) or {})
    return {**fields, **getattr(value, "__dict__", {}), **private}


def _assign(owner: Any, key: Any, value: Any) -> None:
    """Sets a part without validators, also in a frozen object."""
    if isinstance(owner, (dict, list, deque)):
        owner[key] = value
    elif key in getattr(owner, "__private_attributes__", ()):
        owner.__pydantic_private__[key] = value
    elif key in (getattr(owner, "__pydantic_extra__", None) or ()):
        owner.__pydantic_extra__[key] = value
    elif isinstance(owner, msgspec.Struct) and key in owner.__struct_fields__:
        msgspec.structs.force_setattr(owner, key, value)
    elif key in getattr(owner, "__dict__", ()):
        owner.__dict__[key] = value
    else:
        object.__setattr__(owner, key, value)


def _time(value: datetime | time, notes: Notes) -> datetime | time:
    value = value.replace(fold=notes.get("fold", 0))
    if "zone_name" in notes and (offset := value.utcoffset()) is not None:
        return value.replace(tzinfo=timezone(offset, notes["zone_name"]))
    if "zone" not in notes:
        return value
    try:
        zone = ZoneInfo(notes["zone"])
    except ZoneInfoNotFoundError:
        raise EncodingError(f"the state has the time zone {notes['zone']}, which this machine lacks; install tzdata") from None
    zoned = value.replace(tzinfo=zone)
    if zoned.utcoffset() == value.utcoffset():
        return zoned
    # The zone's rules have changed, or the JSON has. The instant stays.
    return value.astimezone(zone) if isinstance(value, datetime) and value.tzinfo else value


def _subclass(kind: type, name: str) -> type | None:
    pending: list[type] = [kind]
    for each in pending:
        pending += each.__subclasses__()
    # dataclass(slots=True) replaces a class by a later one of the same name.
    return next((each for each in reversed(pending) if each.__qualname__ == name), None)
