"""Looks into the user's types and values."""

import dataclasses
import typing
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from typing import Any

import msgspec

_SCALARS = {str, int, float, bool, bytes, type(None), datetime, Decimal}


def fields_of(value: Any) -> dict[Any, Any] | None:
    """Returns the parts of a container or a model by their key, index or name, and None for a scalar."""
    if isinstance(value, dict):
        return value
    if isinstance(value, (list, tuple, set, frozenset)):
        return dict(enumerate(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    if hasattr(value, "__attrs_attrs__"):
        return {field.name: getattr(value, field.name) for field in value.__attrs_attrs__}
    if is_pydantic(value):
        return dict(value)
    return None


def is_pydantic(value: object) -> bool:
    return hasattr(value, "__pydantic_validator__")


def types_in(annotation: Any, seen: set[type]) -> Iterator[type]:
    """Yields the classes that an annotation refers to, directly or through fields, once for each reference."""
    origin = typing.get_origin(annotation) or annotation
    if isinstance(origin, type) and origin in seen:
        yield origin
    elif isinstance(origin, type) and origin.__module__ not in ("typing", "types"):
        seen.add(origin)
        yield origin
        if hasattr(origin, "model_fields"):
            hints = [field.annotation for field in origin.model_fields.values()]
        else:
            hints = list(typing.get_type_hints(origin).values()) if dataclasses.is_dataclass(origin) else []
        for hint in hints:
            yield from types_in(hint, seen)
    if origin is not typing.ClassVar:
        for argument in typing.get_args(annotation):
            yield from types_in(argument, seen)


def has_attributes(kind: type) -> bool:
    """Reports whether a class is a dataclass without slots, whose instances may lack fields or have other attributes."""
    return hasattr(kind, "__dataclass_fields__") and not kind.__dict__.get("__slots__")


def irregular_dataclasses(value: Any) -> list[Any]:
    """Returns the dataclasses within a value whose attributes are not exactly their fields."""
    found, pending = [], [value]
    for each in pending:
        if has_attributes(type(each)) and getattr(each, "__dict__", {}).keys() == each.__dataclass_fields__.keys():
            parts = each.__dict__
        else:
            parts = fields_of(each) or {}
            if has_attributes(type(each)):
                found.append(each)
        pending += [part for part in parts.values() if type(part) not in _SCALARS]
    return found
