"""Applies the notes of _comparison.py to a decoded state, and warns of those that its type, which may have changed, cannot keep."""

import contextlib
import functools
from collections import Counter, OrderedDict, defaultdict, deque
from datetime import datetime, time, timezone
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from ._defaults import CONTAINERS, Path, place_of
from ._notes import STARS, Notes
from ._placeholders import Warn
from ._shapes import fields_of, is_array, is_pydantic, step_of
from .errors import EncodingError

if TYPE_CHECKING:
    from ._format import StateFormat

_DICTS: dict[str, Any] = {"Counter": Counter, "OrderedDict": OrderedDict, "defaultdict": functools.partial(defaultdict, None)}
_STARS = (STARS, STARS.encode())


class Restoration:
    """Restores one state: first each value itself, and then its parts."""

    def __init__(self, format: StateFormat, warn: Warn) -> None:
        self._format = format
        self._warn = warn
        self._restored: dict[tuple[str, ...], Any] = {}  # by their steps; their containers may not have them yet

    def restore(self, value: Any, notes: Notes, path: Path = None, steps: tuple[str, ...] = ()) -> Any:
        if "same" in notes and path and (first := self._alias(value, notes["same"], path)) is not value:
            return first
        if "value" in notes and path and not isinstance(path[1], CONTAINERS):
            value = self._format.of_attribute(type(path[1]), path[2]).decode(msgspec.json.encode(notes["value"]), self._warn)
            self._restored[steps] = value
            return value
        if getattr(value, "__pydantic_root_model__", False):
            return self._root_model(value, notes, path, steps)
        value = self._restored[steps] = self._itself(value, notes, path)
        return self._with_parts(value, notes, path, steps) if any(key[:1] == "." for key in notes) else value

    def _root_model(self, model: Any, notes: Notes, path: Path, steps: tuple[str, ...]) -> Any:
        """Restores a RootModel, which shares its notes with its root."""
        private = {key: note for key, note in notes.items() if key[:1] == "." and key[1:] in model.__private_attributes__}
        own = {key: note for key, note in notes.items() if key in ("subclass", "fields_set") and not is_pydantic(model.root)}
        rest = {key: note for key, note in notes.items() if key not in private and key not in own and key != "same"}
        _assign(model, "root", self.restore(model.root, rest, (path, model, "root"), steps))
        self._restored[steps] = self._itself(model, own, path)
        return self._with_parts(model, private, path, steps)

    def _with_parts(self, value: Any, notes: Notes, path: Path, steps: tuple[str, ...]) -> Any:
        replaced, parts = {}, _by_step(value)
        for step, (key, part) in parts.items():  # in the state's order, so a shared object is restored before its later places
            if step and (below := notes.get(step)):
                replaced[key] = self.restore(part, below, (path, value, key), (*steps, step))
        for step, below in notes.items():
            if step in parts or step[:1] != "." or "value" not in below:
                continue
            if isinstance(value, dict):
                replaced[step[1:]] = self._format.of_attribute(dict, "").decode(msgspec.json.encode(below["value"]), self._warn)
            else:
                self._warn(
                    f"the stored state has the attribute {step[1:]}, which {type(value).__name__} lacks, so it is dropped. "
                    "Move or remove it in a function with @migrate"
                )
        if isinstance(value, tuple):
            return getattr(type(value), "_make", tuple)(replaced.get(index, item) for index, item in enumerate(value))
        for key, part in replaced.items():
            _assign(value, key, part)
        return value

    def _itself(self, value: Any, notes: Notes, path: Path) -> Any:
        if "secret" in notes or "secret_bytes" in notes:
            return self._secret(value, notes, path)
        if "dtype" in notes and not is_array(value):
            self._warn(f"{place_of(path)} was an array, and loses its dtype {notes['dtype']}. To keep it, declare it as numpy.ndarray")
        if is_array(value) and "dtype" in notes.get("lost", ()):
            self._warn(f"{place_of(path)} gets the dtype {value.dtype}, because the migration made it from a list. Return a NumPy array")
        if isinstance(value, dict):
            return self._dict(value, notes, path)
        if isinstance(value, (deque, list)):
            return self._deque(value, notes, path)
        if isinstance(value, (datetime, time)):
            return _time(value, notes)
        if "subclass" in notes and fields_of(value) is not None and (subclass := _subclass(type(value), notes["subclass"])):
            with contextlib.suppress(TypeError):  # its instances have another layout
                object.__setattr__(value, "__class__", subclass)
        if "fields_set" in notes and hasattr(value, "__pydantic_fields_set__"):
            object.__setattr__(value, "__pydantic_fields_set__", set(notes["fields_set"]))
        return value

    def _secret(self, value: Any, notes: Notes, path: Path) -> Any:
        is_secret = hasattr(value, "get_secret_value")
        seen = value.get_secret_value() if is_secret else value
        secret = bytes.fromhex(notes["secret_bytes"]) if "secret_bytes" in notes else notes["secret"]
        if not is_secret and not notes.get("public"):
            self._warn(
                f"{place_of(path)} has the value of a secret, and no longer hides it in logs and replies. "
                "To keep it hidden, declare it as SecretStr or SecretBytes"
            )
        if isinstance(secret, bytes) and seen != STARS.encode():
            raise EncodingError(
                f"{place_of(path)} was stored as bytes, which its type does not keep. "
                "Declare it as SecretBytes, or convert it in a function with @migrate"
            )
        if secret is None or seen not in _STARS:
            return value
        return type(value)(secret) if is_secret else secret

    def _deque(self, value: Any, notes: Notes, path: Path) -> Any:
        maxlen = notes.get("maxlen")
        if isinstance(value, list) and "deque" not in notes:
            if maxlen is not None:
                self._warn(f"{place_of(path)} was a deque, and loses its maxlen. To keep it, declare it as a deque")
            return value
        if "maxlen" in notes.get("lost", ()) and value.maxlen is None:
            self._warn(f"{place_of(path)} has no maxlen, because the migration made it from a new list. Return deque(items, maxlen)")
        if maxlen is not None and len(value) > maxlen:
            self._warn(f"{place_of(path)} has more items than its stored maxlen. It keeps them, and has no maxlen until you assign one")
            maxlen = None
        return deque(value, maxlen) if "maxlen" in notes else value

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
            while step not in _by_step(first) and getattr(first, "__pydantic_root_model__", False):
                first = first.root
            first = _by_step(first).get(step, (None, None))[1]
        is_in_json = isinstance(path[1], CONTAINERS) or path[2] in (fields_of(path[1]) or {})
        if first is None:
            if not is_in_json:
                self._warn(f"{place_of(path)} was the same object as state{''.join(steps)}, which is gone, so it is reset. Assign it again")
            return value
        if getattr(value, "__pydantic_root_model__", False) and type(first) is not type(value):  # only its root is shared
            _assign(value, "root", self._alias(value.root, steps, (path, value, "root")))
            return value
        while is_in_json and type(first) is not type(value) and getattr(first, "__pydantic_root_model__", False):
            first = first.root
        return value if is_in_json and not self._format.have_same_json(first, value) else first


def warn_of_stars(value: Any, warn: Warn, path: Path = None) -> None:
    """Warns of the secrets in a state that have stars for a value. That is no error, because the package of 0.3.0 stored them so."""
    if hasattr(value, "get_secret_value") and STARS in str(value.get_secret_value()):
        warn(
            f"the secret {place_of(path)} has stars for a value: an edit has removed its note in $millstream, or the package of 0.3.0 has "
            "stored it. Assign it again, or put the real value in the place of the stars with `millstream actor edit`"
        )
    for key, part in (fields_of(value) or {}).items():
        warn_of_stars(part, warn, (path, value, key))


def _by_step(value: Any) -> dict[str | None, tuple[Any, Any]]:
    return {step_of(value, key): (key, part) for key, part in _parts(value).items()}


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
