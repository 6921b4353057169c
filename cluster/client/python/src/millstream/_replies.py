"""Checks the reply of a method against its return type, by decoding it as a client does."""

from collections.abc import Callable
from datetime import datetime, time
from decimal import Decimal
from typing import Any

from ._bytes import reject_secrets
from ._codec import decoder, encode
from ._shapes import fields_of
from .errors import EncodingError


def reply_decoder(annotation: Any, what: str = "the reply") -> Callable[[bytes], Any]:
    """Returns a function that decodes a reply. An empty one stands for None, except for `bytes`."""
    decode = decoder(annotation, what)
    return bytes if annotation is bytes else lambda data: decode(data or None)


def reply_check(method: str, annotation: Any) -> Callable[[object], None]:
    """Returns a function that raises if a caller would get something else than the reply that it is given."""
    if annotation is Any:  # the caller gets plain JSON, or chooses a type
        return lambda reply: reject_secrets(reply, "reply")
    decode = reply_decoder(annotation, f"the reply of {method}")

    def check(reply: object) -> None:
        if difference := _difference(reply, decode(b"" if reply is None else encode(reply)), "reply"):
            raise EncodingError(f"the caller of {method} would not get its reply: {difference}. Convert it, or declare another return type")

    return check


def _difference(value: Any, copy: Any, path: str) -> str | None:
    """Compares the data only: a tuple may arrive as a list, a dict as a dataclass, and a missing field as its default."""
    if hasattr(value, "tolist") and not isinstance(value, memoryview):
        value = value.tolist()
    parts, copies = fields_of(value), fields_of(copy)
    if parts is None or copies is None:
        # NaN equals nothing, and neither does an ambiguous time in another zone.
        has_same_text = type(value) is type(copy) and isinstance(value, (Decimal, datetime, time)) and str(value) == str(copy)
        if has_same_text or (parts is copies and value == copy):
            return None
        return f"the {type(value).__name__} in {path} is read back as a different {type(copy).__name__}"
    if isinstance(copy, (set, frozenset)):
        items = list(parts.values())
        is_same = len(items) == len(copy) and all(getattr(item, "__hash__", None) and item in copy for item in items)
        return None if is_same else f"the items of {path} are read back as a different set"
    excluded = {name for name, field in getattr(type(value), "model_fields", {}).items() if field.exclude}
    for key, part in parts.items():
        if key in excluded:
            continue
        if key not in copies:
            return f"{path}.{key} is lost, or its key changes its type"
        if difference := _difference(part, copies[key], f"{path}.{key}"):
            return difference
    return None
