"""Keeps bytes and text apart in the values that a node converts from and to a schema.

In JSON, b"i\\xb7\\x1d" and "abcd" are the same string. So the places of bytes travel beside the JSON, as JSON Pointers (RFC 6901):

    {"name": "abcd", "raw": b"i\\xb7\\x1d"}  <->  {"name":"abcd","raw":"abcd"} and ["/value/raw"]

For an emit they are taken from the value, and the node checks them against the schema. For an input the node takes them from the schema,
and they are checked against the value that the handler's type has made of the JSON.
"""

import base64
from collections.abc import Collection, Iterator
from datetime import date, datetime
from typing import Any, NamedTuple

import msgspec

from ._codec import Decode, encode, encode_unchecked
from ._shapes import fields_of, is_pydantic, step_of
from .errors import EncodingError, UsageError

_BYTES = (bytes, bytearray, memoryview)
_NEVER_BASE64 = frozenset({int, float, bool, type(None), date, datetime})
_NO_TYPE_FITS: Any = [{"": []}, 0, ""]  # except Any


class _Leaf(NamedTuple):
    pointer: str
    owner: Any
    key: Any
    value: Any


def encode_for_schema(value: object, root: str) -> tuple[bytes, list[str]]:
    """Returns the JSON of a key or a value for an Output, and the pointers to its bytes. `root` is "/key" or "/value"."""
    data = encode_unchecked(value) if isinstance(value, _BYTES) else encode(value)
    pointers, plain = [], None
    for leaf in _leaves([value], 0, value, "", reading=False, with_text=False):
        is_secret = hasattr(leaf.value, "get_secret_value")
        if not is_secret and not isinstance(leaf.value, _BYTES):
            continue
        plain = msgspec.json.decode(data) if plain is None else plain
        if (text := _text_at(plain, leaf.pointer)) is None:  # a model excludes it
            continue
        if is_secret:
            if set(text) == {"*"}:
                raise EncodingError(f"{root}{leaf.pointer} is a secret, and would be written as stars; emit its get_secret_value()")
        elif _from_base64(text) == leaf.value:
            pointers.append(root + leaf.pointer)
        else:
            raise UsageError(f"{root}{leaf.pointer} would not be written as bytes; in a model, declare it as pydantic.Base64Bytes")
    return data, pointers


def decode_with_bytes(decode: Decode, data: bytes | None, root: str, bytes_at: Collection[str] | None) -> Any:
    """Decodes JSON that a node has made. Bytes without a declared type become bytes. `bytes_at` is None if there was no schema."""
    holder = [decode(data)]
    if not data:
        return holder[0]
    marked = {pointer.removeprefix(root) for pointer in bytes_at or () if pointer.startswith(root)}
    plain, undeclared = None, []
    for leaf in _leaves(holder, 0, holder[0], "", reading=True, with_text=bool(marked)):
        is_bytes = isinstance(leaf.value, _BYTES)
        if not is_bytes and leaf.pointer not in marked:
            continue
        plain = msgspec.json.decode(data) if plain is None else plain
        if (text := _text_at(plain, leaf.pointer)) is None:  # it has its default
            continue
        is_text = bytes_at is not None and leaf.pointer not in marked
        if not is_bytes:
            if _has_letters(leaf.value, text):
                undeclared.append(leaf)
        elif text and is_text and leaf.value == _from_base64(text):
            raise UsageError(f"{root}{leaf.pointer} is text in its schema, and would be decoded as base64; declare it as str")
        elif text and not is_text and leaf.value == text.encode():
            raise UsageError(f"{root}{leaf.pointer} would get the letters of base64; declare it as pydantic.Base64Bytes")
    all_fit = not undeclared or _takes_anything(decode, data, undeclared)
    for leaf in undeclared:
        fits = all_fit or _takes_anything(decode, data, [leaf])
        if not fits or not isinstance(leaf.owner, (dict, list)):
            raise UsageError(f"{root}{leaf.pointer} is bytes in its schema, and would arrive as base64; declare it as bytes")
        leaf.owner[leaf.key] = _from_base64(leaf.value)
    return holder[0]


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


def _leaves(owner: Any, key: Any, value: Any, pointer: str, *, reading: bool, with_text: bool) -> Iterator[_Leaf]:
    """Yields the scalars in a value that could be a JSON string with base64."""
    if hasattr(value, "tolist") and not isinstance(value, memoryview):
        value = value.tolist()
    parts = fields_of(value)
    if parts is None:
        yield _Leaf(pointer, owner, key, value)
        return
    for name, part in parts.items():
        if isinstance(name, bytes):
            raise UsageError("the keys of a map in a schema are no bytes; declare them as str")
        if type(part) not in _NEVER_BASE64 and (with_text or type(part) is not str):
            yield from _leaves(value, name, part, pointer + _step(value, name, reading), reading=reading, with_text=with_text)


def _step(owner: Any, key: Any, reading: bool) -> str:
    step = step_of(owner, key)
    if step is None:
        return ""
    name = step[1:]
    if reading and is_pydantic(owner):
        fields = getattr(type(owner), "model_fields", None) or getattr(owner, "__pydantic_fields__", {})
        alias = getattr(fields.get(key), "validation_alias", None)
        name = alias if isinstance(alias, str) else key
    return "/" + name.replace("~", "~0").replace("/", "~1")


def _place(plain: Any, pointer: str) -> tuple[Any, Any]:
    """Returns the container and the key that a pointer leads to."""
    for step in pointer.split("/")[1:]:
        owner, key = plain, int(step) if isinstance(plain, list) else step.replace("~1", "/").replace("~0", "~")
        plain = owner[key]
    return owner, key


def _text_at(plain: Any, pointer: str) -> str | None:
    try:
        owner, key = _place([plain], "/0" + pointer)
    except (LookupError, TypeError, ValueError):
        return None
    return owner[key] if isinstance(owner[key], str) else None


def _from_base64(text: str) -> bytes | None:
    try:
        return base64.b64decode(text.replace("\n", ""), validate=True)  # older releases of pydantic break it into lines
    except ValueError:
        return None
