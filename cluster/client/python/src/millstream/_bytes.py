"""Keeps bytes and text apart in the values that a node converts from and to a schema.

In JSON, b"i\\xb7\\x1d" and "abcd" are the same string. So the places of bytes travel beside the JSON, as JSON Pointers (RFC 6901):

    {"name": "abcd", "raw": b"i\\xb7\\x1d"}  <->  {"name":"abcd","raw":"abcd"} and ["/value/raw"]

For an emit they are taken from the value, and the node checks them against the schema. For an input the node takes them from the schema,
and they are checked against the value that the handler's type has made of the JSON. So are the places of NaN and the infinities,
which are strings too, and the digits of times.
"""

import base64
import dataclasses
import functools
import re
import sys
from collections.abc import Callable, Collection, Iterator
from datetime import date, datetime, time, timedelta
from typing import Any, NamedTuple

import msgspec

from ._codec import Decode, encode, encode_unchecked
from ._notes import raw_fields
from ._shapes import fields_of, is_pydantic, step_of
from .errors import EncodingError, UsageError

_BYTES = (bytes, bytearray, memoryview)
_NEVER_BASE64 = frozenset({int, float, bool, type(None), date, datetime})
_NEVER_BYTES = _NEVER_BASE64 | {str}
_NOT_FINITE = ("NaN", "Infinity", "-Infinity")
_BEYOND_MICROSECONDS = re.compile(rb":\d\d\.\d{6}0*[1-9]")
_MONTHS = re.compile(rb"P(0+Y)?[0.]*[1-9][\d.]*[YM]")  # or years, in a duration of ISO 8601
_NO_TYPE_FITS: Any = [{"": []}, 0, ""]  # except Any


class _Leaf(NamedTuple):
    pointer: str
    owner: Any
    key: Any
    value: Any


class _Walk(NamedTuple):
    skipped: Collection[object]  # types
    source: Callable[[], Any] | None = None  # returns the parsed JSON that the value was read from; None if it is being written
    has_schema: bool = True


def encode_for_schema(value: object, root: str) -> tuple[bytes, list[str]]:
    """Returns the JSON of a key or a value for an Output, and the pointers to its bytes. `root` is "/key" or "/value"."""
    data = encode_unchecked(value) if isinstance(value, _BYTES) else encode(value)
    pointers, plain = [], None
    for leaf in _leaves([value], 0, value, "", _Walk(_NEVER_BYTES)):
        is_secret = hasattr(leaf.value, "get_secret_value")
        if not is_secret and not isinstance(leaf.value, _BYTES):
            continue
        plain = msgspec.json.decode(data) if plain is None else plain
        if (text := _text_at(plain, leaf.pointer)) is None:  # a model excludes it
            continue
        if is_secret:
            _reject_stars(text, root + leaf.pointer)
        elif _from_base64(text) == leaf.value:
            pointers.append(root + leaf.pointer)
        else:
            raise UsageError(f"{root}{leaf.pointer} would not be written as bytes; in a model, declare it as pydantic.Base64Bytes")
    return data, pointers


def reject_secrets(value: object, root: str) -> None:
    """Raises if the JSON of a value would have stars for one of pydantic's secrets."""
    for leaf in _leaves([value], 0, value, "", _Walk(_NEVER_BYTES, has_schema=False)):
        if hasattr(leaf.value, "get_secret_value"):
            _reject_stars(_text_at(msgspec.json.decode(encode(value)), leaf.pointer) or "", root + leaf.pointer)


def _reject_stars(text: str, where: str) -> None:
    if set(text) == {"*"}:
        raise EncodingError(f"{where} is a secret, and would be written as stars; give its get_secret_value()")


def pointers_of_columns(row: bytes, types: dict[str, str], root: str) -> tuple[list[str], list[str]]:
    """Returns the pointers to the strings that are bytes and floats, in a row whose connector has named those columns."""
    return (  # a transform may have replaced a value
        [leaf.pointer for leaf in _strings_of("bytes", row, types, root) if _from_base64(leaf.value) is not None],
        [leaf.pointer for leaf in _strings_of("float", row, types, root) if leaf.value in _NOT_FINITE],
    )


def _strings_of(kind: str, row: bytes, types: dict[str, str], root: str) -> Iterator[_Leaf]:
    chosen = {name: msgspec.json.decode(field) for name, field in raw_fields(row).items() if types.get(name) == kind}
    return _leaves([chosen], 0, chosen, root, _Walk(_NEVER_BASE64))


def reject_misread_hex(value: Any, data: bytes, types: dict[str, str], root: str, *, allows_letters: bool = False) -> None:
    """Raises if a type has taken a hex column of a row, or of a change event, for base64 or for the bytes themselves."""
    if "hex" not in types.values() or not data.lstrip().startswith(b"{"):
        return
    fields = raw_fields(data)
    rows = {f"/{side}": bytes(fields[side]) for side in ("before", "after")} if fields.keys() >= {"op", "before", "after"} else {}
    rows = {pointer: row for pointer, row in rows.items() if row.startswith(b"{")} or {"": data}
    texts = {leaf.pointer: leaf.value for pointer, row in rows.items() for leaf in _strings_of("hex", row, types, pointer)}
    source = functools.cache(lambda: msgspec.json.decode(data))
    for leaf in _leaves([value], 0, value, "", _Walk(_NEVER_BASE64, source, has_schema=False)):
        if not (text := texts.get(leaf.pointer)):
            continue
        is_decoded = (leaf.value.encode() if isinstance(leaf.value, str) else leaf.value) == _from_base64(text)
        if is_decoded or (leaf.value == text.encode() and not allows_letters):
            raise UsageError(f"{root}{leaf.pointer} is hex text, because of binary.handling.mode; declare it as str, and use bytes.fromhex")


def decode_with_pointers(
    decode: Decode, data: bytes | None, root: str, bytes_at: list[str], floats_at: list[str], types: dict[str, str], *, has_schema: bool
) -> Any:
    """Decodes JSON that a node has made. Bytes and floats without a declared type get theirs. Only a schema lists all bytes."""
    holder = [decode(data)]
    if not data:
        return holder[0]
    reject_misread_hex(holder[0], data, types, root)
    reject_lossy_parsing(holder[0], data, root)
    marked, floats = ({pointer.removeprefix(root) for pointer in each if pointer.startswith(root)} for each in (bytes_at, floats_at))
    source = functools.cache(lambda: msgspec.json.decode(data))
    if _BEYOND_MICROSECONDS.search(data):
        _reject_rounded_times(holder[0], source, root)
    undeclared = []
    for leaf in _leaves(holder, 0, holder[0], "", _Walk(_NEVER_BASE64 if marked or floats else _NEVER_BYTES, source)):
        if leaf.pointer in floats and isinstance(leaf.value, str) and leaf.value in _NOT_FINITE:
            undeclared.append(leaf)
            continue
        is_bytes = isinstance(leaf.value, _BYTES)
        if not is_bytes and leaf.pointer not in marked:
            continue
        if (text := _text_at(source(), leaf.pointer)) is None:  # it has its default
            continue
        is_text = has_schema and leaf.pointer not in marked
        if not is_bytes:
            if _has_letters(leaf.value, text):
                undeclared.append(leaf)
        elif text and is_text and leaf.value == _from_base64(text):
            raise UsageError(f"{root}{leaf.pointer} is text in its schema, and would be decoded as base64; declare it as str")
        elif text and not is_text and leaf.value == text.encode():
            raise UsageError(f"{root}{leaf.pointer} would get the letters of base64; declare it as pydantic.Base64Bytes")
    all_fit = not undeclared or _takes_anything(decode, data, undeclared)
    for leaf in undeclared:
        is_float = leaf.pointer in floats
        fits = all_fit or _takes_anything(decode, data, [leaf])
        if fits and isinstance(leaf.owner, (dict, list)):
            leaf.owner[leaf.key] = float(leaf.value) if is_float else _from_base64(leaf.value)
        elif is_float:
            raise UsageError(f"{root}{leaf.pointer} is {leaf.value}, and would arrive as text; declare it as float or Decimal")
        else:
            raise UsageError(f"{root}{leaf.pointer} is bytes in its schema, and would arrive as base64; declare it as bytes")
    return holder[0]


def _reject_rounded_times(value: Any, source: Callable[[], Any], root: str) -> None:
    for leaf in _leaves([value], 0, value, "", _Walk({int, float, str}, source)):
        if type(leaf.value) in (datetime, time) and _BEYOND_MICROSECONDS.search((_text_at(source(), leaf.pointer) or "").encode()):
            raise UsageError(f"{root}{leaf.pointer} has nanoseconds, which a {type(leaf.value).__name__} would lose; declare it as str")


def reject_lossy_parsing(value: Any, data: bytes, root: str) -> None:
    """Raises if pydantic has dropped letters of base64, or has counted months as days."""
    if "pydantic" not in sys.modules:
        return
    source = functools.cache(lambda: msgspec.json.decode(data))
    for leaf in _leaves([value], 0, value, "", _Walk(_NEVER_BYTES, source, has_schema=False)):
        if isinstance(leaf.value, bytes) and _has_lost_url_safe_letters(leaf.value, _text_at(source(), leaf.pointer) or ""):
            raise UsageError(f"{root}{leaf.pointer} has - or _, which standard base64 would drop; declare it as str")
        if type(leaf.value) is timedelta and _MONTHS.search((_text_at(source(), leaf.pointer) or "").encode()):
            raise UsageError(f"{root}{leaf.pointer} has months or years, which are no fixed number of days; declare it as str")


def _has_lost_url_safe_letters(value: bytes, text: str) -> bool:
    """pydantic's Base64Bytes skips the letters that only URL-safe base64 has."""
    try:
        return ("-" in text or "_" in text) and value == base64.b64decode(text)
    except ValueError:
        return False


def _has_letters(value: Any, text: str) -> bool:
    """Reports whether a value is still the text that it was read from. A validator may have decoded that."""
    if hasattr(value, "get_secret_value"):
        value = value.get_secret_value()
    return value == text.encode() if isinstance(value, bytes) else str(value) == text


def _takes_anything(decode: Decode, data: bytes, leaves: list[_Leaf]) -> bool:
    """Reports whether a type leaves these places undeclared. Trying it out works for all that msgspec and pydantic can declare."""
    holder = [msgspec.json.decode(data)]
    for leaf in leaves:
        owner, key = _place(holder, "/0" + leaf.pointer)
        owner[key] = _NO_TYPE_FITS
    try:
        decode(msgspec.json.encode(holder[0]))
    except Exception:  # also from the user's validators
        return False
    return True


def _leaves(owner: Any, key: Any, value: Any, pointer: str, walk: _Walk, within: tuple[int, ...] = ()) -> Iterator[_Leaf]:
    """Yields the scalars in a value. `within` has the ids of the objects around it, since a part may refer back to one."""
    if id(value) in within:
        return
    if hasattr(value, "tolist") and not isinstance(value, memoryview):
        value = value.tolist()
    parts: dict[Any, Any] | None
    if dataclasses.is_dataclass(value):  # a field with init=False may have no value
        parts = {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    else:
        parts = fields_of(value)
    if parts is None:
        yield _Leaf(pointer, owner, key, value)
        return
    for name, part in parts.items():
        if isinstance(name, bytes) and walk.has_schema:
            raise UsageError("the keys of a map in a schema are no bytes; declare them as str")
        if type(part) not in walk.skipped:
            yield from _leaves(value, name, part, _pointer_to(value, name, pointer, walk), walk, (*within, id(value)))


def pointer_step(name: str) -> str:
    return "/" + name.replace("~", "~0").replace("/", "~1")


def _pointer_to(owner: Any, key: Any, base: str, walk: _Walk) -> str:
    """Returns the pointer to a part of the owner at `base`. pydantic reads a field from the first of its aliases that the JSON has."""
    step = step_of(owner, key)
    if step is None:
        return base
    if not walk.source or not is_pydantic(owner):
        return base + pointer_step(step[1:])
    fields = getattr(type(owner), "model_fields", None) or getattr(owner, "__pydantic_fields__", {})
    if alias := getattr(fields.get(key), "validation_alias", None):
        for choice in getattr(alias, "choices", [alias]):
            if pointer := _follow(walk.source(), base, getattr(choice, "path", [choice])):
                return pointer
    return base + pointer_step(key)


def _follow(plain: Any, pointer: str, path: list[str | int]) -> str | None:
    """Returns a pointer with the steps of an AliasPath added, or None if the JSON has nothing there."""
    try:
        owner, key = _place([plain], "/0" + pointer)
        part = owner[key]
        for step in path:
            if isinstance(part, str):
                return None
            part, pointer = part[step], pointer + pointer_step(step if isinstance(step, str) else str(step % len(part)))
    except LookupError, TypeError, ValueError, ZeroDivisionError:
        return None
    return pointer


def _place(plain: Any, pointer: str) -> tuple[Any, Any]:
    """Returns the container and the key that a pointer leads to."""
    for step in pointer.split("/")[1:]:
        owner, key = plain, int(step) if isinstance(plain, list) else step.replace("~1", "/").replace("~0", "~")
        plain = owner[key]
    return owner, key


def _text_at(plain: Any, pointer: str) -> str | None:
    try:
        owner, key = _place([plain], "/0" + pointer)
    except LookupError, TypeError, ValueError:
        return None
    return owner[key] if isinstance(owner[key], str) else None


def _from_base64(text: str) -> bytes | None:
    try:
        return base64.b64decode(text.replace("\n", ""), validate=True)  # older releases of pydantic break it into lines
    except ValueError:
        return None
