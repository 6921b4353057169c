"""The stored form of a state: its plain JSON, and notes of what that JSON does not say.

    {"last": [3, 4, 5], "low": "Infinity", "$millstream": {".last": {"maxlen": 3}, ".low": {"float": true}}}

The notes are a tree like the JSON. A key with a dot leads to a field, an item or a value of a dict; any other key is a note. A state
that is no object is wrapped: {"$value": [3, 4, 5], "$millstream": {"maxlen": 3}}. Most states need no notes, and are stored as in 0.3.0.

This file has the notes that are needed before decoding: `float` for NaN and the infinities, `dtype` and `shape` for NumPy's arrays.
_placeholders.py has the secrets, and _restore.py the notes that are applied to the decoded object.
"""

import contextlib
import math
import uuid
from collections import deque
from typing import Any

import msgspec

from ._codec import encode_other
from ._shapes import is_array, is_pydantic
from .errors import EncodingError

Notes = dict[str, Any]

STARS = "**********"  # what pydantic writes for a secret

_NOTES, _VALUE = "$millstream", "$value"
_NOTES_KEY = b'"$millstream"'
_NON_FINITE = {"inf": "Infinity", "-inf": "-Infinity", "nan": "NaN"}
_ARRAY_MARK = uuid.uuid4().hex  # begins the strings that stand for arrays while a library serializes the rest

raw_fields = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode


def join(data: bytes, notes: Notes) -> bytes:
    """Returns the stored form of JSON with notes."""
    if not notes and data.find(_NOTES_KEY) < 0:
        return data
    is_object = data.startswith(b"{") and data != b"{}"
    # A dict may have keys from its messages, which must never be taken for notes.
    has_reserved_key = is_object and b'"$' in data and not raw_fields(data).keys().isdisjoint((_NOTES, _VALUE))
    if not notes and not has_reserved_key:
        return data
    if has_reserved_key or not is_object:
        data = b'{"$value":%b}' % data
    return b"%b,%b:%b}" % (data[:-1], _NOTES_KEY, msgspec.json.encode(notes))


def split(stored: bytes) -> tuple[bytes, Notes]:
    """Is the inverse of `join`."""
    if stored.find(_NOTES_KEY) < 0:
        return stored, {}
    try:
        fields = raw_fields(stored)
        notes = msgspec.json.decode(fields.pop(_NOTES), type=dict)
    except KeyError, msgspec.DecodeError:  # the text is somewhere else, in a state of 0.3.0 or of another language
        return stored, {}
    return bytes(fields[_VALUE]) if fields.keys() == {_VALUE} else msgspec.json.encode(fields), notes


def merge(notes: Notes, others: Notes) -> Notes:
    """Adds to `notes` what only `others` has, and returns it."""
    for key, other in others.items():
        if key not in notes:
            notes[key] = other
        elif key.startswith("."):
            merge(notes[key], other)
    return notes


def encode_with_numbers(state: Any) -> tuple[bytes, Notes]:
    """Is a slower `encode` that accepts arrays and non-finite floats, and returns their notes."""
    arrays: dict[str, Any] = {}

    def other(value: Any) -> Any:
        if is_array(value) and value.ndim:
            arrays[mark := f"{_ARRAY_MARK}{len(arrays)}"] = value
            return mark
        if not is_pydantic(value):
            return encode_other(value)
        dump, options = value.__pydantic_serializer__.to_python, {"by_alias": True, "round_trip": True}
        plain = dump(value, mode="json", fallback=other, **options)
        with contextlib.suppress(TypeError):  # a set of models has no dump in this mode
            plain = _refill(plain, dump(value, warnings=False, **options))
        return plain

    def replace(value: Any, notes: Notes) -> Any:
        if isinstance(value, float) and not math.isfinite(value):
            notes["float"] = True
            return _NON_FINITE[repr(value)]
        if isinstance(value, str) and value in arrays:
            return _array_items(arrays[value], notes)
        if not isinstance(value, (dict, list, tuple)):
            return value
        parts = dict(value if isinstance(value, dict) else enumerate(value))
        for key, part in parts.items():
            below: Notes = {}
            parts[key] = replace(part, below)
            if below:
                notes[f".{key}"] = below
        return parts if isinstance(value, dict) else list(parts.values())

    found: Notes = {}
    try:
        return msgspec.json.encode(replace(msgspec.to_builtins(state, str_keys=True, enc_hook=other), found)), found
    except (TypeError, ValueError, RecursionError, msgspec.EncodeError) as error:
        raise EncodingError(f"cannot encode {type(state).__name__} as JSON: {error}") from None


def has_numbers(notes: Notes) -> bool:
    """Reports whether JSON with these notes needs `with_numbers`."""
    return any(has_numbers(note) if key.startswith(".") else key in ("float", "dtype") for key, note in notes.items())


def with_numbers(plain: Any, notes: Notes) -> Any:
    """Puts the arrays and the non-finite floats back into parsed JSON."""
    if "float" in notes and plain in _NON_FINITE.values():
        return float(plain)
    if "dtype" in notes and isinstance(plain, list) and (array := array_of(plain, notes)) is not None:
        return array
    if isinstance(plain, (dict, list)):
        for key in plain if isinstance(plain, dict) else range(len(plain)):
            if below := notes.get(f".{key}"):
                plain[key] = with_numbers(plain[key], below)
    return plain


def array_of(items: list[Any], notes: Notes) -> Any:
    """Returns the array with these items and notes, or None if its dtype would change an item by more than a float's rounding."""
    import numpy  # an optional dependency

    try:
        with numpy.errstate(over="raise"):
            array = numpy.array(items, dtype=notes["dtype"])  # parses "Infinity" and "NaN"
        kind = array.dtype.kind
        if kind != "f" and (array.astype("int64") if kind in "mM" else array).tolist() != items:
            return None
        return array if array.size else array.reshape(notes.get("shape", array.shape))
    except TypeError, ValueError, ArithmeticError:
        return None


def _array_items(array: Any, notes: Notes) -> Any:
    import numpy

    kind = array.dtype.kind
    if type(array) is not numpy.ndarray:
        raise TypeError(f"a {type(array).__name__} would become a plain array; convert it with numpy.asarray")
    if kind not in "biufUmM" or (kind == "f" and array.itemsize > 8):
        raise TypeError(f"an array of {array.dtype} is not supported; use arrays of booleans, real numbers, str or times, or a list")
    notes["dtype"] = str(array.dtype)
    if not array.size:
        notes["shape"] = array.shape  # empty lists do not show it
    if kind in "mM":
        return array.astype("int64").tolist()
    if kind != "f" or numpy.isfinite(array).all():
        return array.tolist()
    items = array.astype(object)
    for found, text in ((array == math.inf, "Infinity"), (array == -math.inf, "-Infinity"), (numpy.isnan(array), "NaN")):
        items[found] = text
    return items.tolist()


def _refill(plain: Any, dumped: Any) -> Any:
    """Takes from pydantic's dump as Python the non-finite floats that its dump as JSON has replaced by None, as in untyped fields."""
    if plain is None and isinstance(dumped, float) and not math.isfinite(dumped):
        return float(dumped)
    if isinstance(plain, dict) and isinstance(dumped, dict) and len(plain) == len(dumped):
        return dict(zip(plain, map(_refill, plain.values(), dumped.values(), strict=True), strict=True))
    if isinstance(plain, list) and isinstance(dumped, (list, tuple, deque)) and len(plain) == len(dumped):
        return list(map(_refill, plain, dumped, strict=True))
    return plain
