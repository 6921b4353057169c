"""Loads and stores the state of an actor, so that the next message sees exactly what the last one left."""

import functools
from collections.abc import Callable
from typing import Any

import msgspec

from ._codec import decoder, encode
from ._shapes import fields_of, has_attributes, irregular_dataclasses, types_in
from .errors import EncodingError, UsageError

# The stored fields that the state's type does not declare: their JSON by name, or another such dict for a nested object.
Unknown = dict[str, Any]

_object = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode
_array = msgspec.json.Decoder(list[msgspec.Raw]).decode


class StateCodec:
    """The encoding of one actor type's state."""

    def __init__(self, annotation: Any, initial: Callable[[], Any] | None, *, keep_unknown: bool) -> None:
        self.decode = decoder(annotation, "the state")
        self._initial = initial or annotation
        self._keep_unknown = keep_unknown and annotation is not bytes
        # Dataclasses without slots accept misspelled attributes, which their == ignores.
        self._check_nested = list(filter(has_attributes, types_in(annotation, set()))) not in ([], [annotation])
        try:
            state = self._initial()
        except (TypeError, ValueError) as error:
            raise UsageError(
                f"cannot create the state of a new actor: {error}. Give every field a default, or pass initial=lambda: ..."
            ) from None
        self.snapshot(state)

    def load(self, stored: bytes) -> tuple[Any, Unknown | None]:
        """Returns a stored state, and the fields that its type leaves out."""
        state = self.decode(stored)
        if self._keep_unknown and (known := encode(state)) != stored:
            return state, _unknown_fields(stored, known, "$")
        return state, None

    def new(self) -> Any:
        """Returns the state of a new actor. It is a copy, in case `initial` returns a shared object."""
        return self.decode(encode(self._initial()))

    def snapshot(self, state: Any) -> tuple[bytes, Any]:
        """Returns a state's encoding, and a copy decoded from it. Raises EncodingError if the copy differs."""
        data = encode(state)
        copy = self.decode(data)
        try:
            # __dict__ also has the attributes that are not fields.
            same = type(copy) is type(state) and getattr(copy, "__dict__", copy) == getattr(state, "__dict__", state)
        except ValueError:  # NumPy arrays have no truth value
            same = False
        if not same or (self._check_nested and irregular_dataclasses(state)):
            _reject_difference(state, copy, "state")
        return data, copy


def with_unknown(data: bytes, unknown: Unknown) -> bytes:
    """Puts unknown fields back into the objects that they came from, where those still exist."""
    if not data.startswith(b"{"):
        return data
    fields = _object(data)
    for name, kept in unknown.items():
        if not isinstance(kept, dict):
            fields.setdefault(name, kept)
        elif name in fields:
            fields[name] = msgspec.Raw(with_unknown(bytes(fields[name]), kept))
    return msgspec.json.encode(fields)


def _unknown_fields(stored: bytes, known: bytes, path: str) -> Unknown:
    unknown: Unknown = {}
    if stored == known:
        return unknown
    kinds = stored.lstrip()[:1] + known[:1]
    if kinds == b"{{":
        declared = _object(known)
        for name, value in _object(stored).items():
            if name not in declared:
                unknown[name] = value
            elif nested := _unknown_fields(bytes(value), bytes(declared[name]), f"{path}.{name}"):
                unknown[name] = nested
    elif kinds == b"[[":
        # A handler may reorder a list, so there is no telling which item would get the fields back.
        for item, declared_item in zip(_array(stored), _array(known), strict=False):
            if nested := _unknown_fields(bytes(item), bytes(declared_item), f"{path}[]"):
                raise EncodingError(
                    f"the items of {path} in the stored state have fields that this version would lose: {', '.join(nested)}. "
                    'Declare them, or pass unknown_fields="drop"'
                )
    return unknown


def _reject_difference(value: Any, copy: Any, path: str) -> None:
    parts, copied = fields_of(value), fields_of(copy)
    if parts is None or copied is None or isinstance(value, (set, frozenset)):
        if (parts is None) == (copied is None) and (value == copy or repr(value) == repr(copy)):  # Decimal("NaN") equals nothing
            return
    elif isinstance(value, type(copy)):
        attributes = getattr(value, "__dict__", {}).keys() - getattr(copy, "__dict__", {}).keys()
        for name in attributes:
            if not isinstance(getattr(type(value), name, None), functools.cached_property):
                raise EncodingError(f"{path}.{name} would be lost: declare it as a field of {type(copy).__name__}, with a type")
        if parts.keys() != copied.keys():
            raise EncodingError(f"the keys of {path} would change when it is stored: declare their type, as in dict[int, str]")
        for key, part in parts.items():
            _reject_difference(part, copied[key], f"{path}.{key}")
        return
    raise EncodingError(
        f"{path} would change when it is stored: this {type(value).__name__} is read back as a different {type(copy).__name__}. "
        "Convert it, or declare its type in the state's class"
    )
