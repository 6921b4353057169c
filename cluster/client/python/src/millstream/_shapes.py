"""Looks into the user's types and values."""

import contextlib
import dataclasses
import typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from typing import Any, cast

import msgspec

# The containers that a state may declare beyond those of msgspec.
COLLECTIONS = (deque, Counter, defaultdict, OrderedDict)

_SCALARS = {str, int, float, bool, bytes, type(None), datetime, Decimal}


def fields_of(value: Any) -> dict[Any, Any] | None:
    """Returns the parts of a container or a model by their key, index or name, and None for a scalar."""
    if isinstance(value, dict):
        return value
    if isinstance(value, (list, tuple, set, frozenset, deque)):
        return dict(enumerate(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    if hasattr(value, "__attrs_attrs__"):
        return {field.name: getattr(value, field.name) for field in value.__attrs_attrs__}
    if is_pydantic(value):
        # Not dict(value): a RootModel often has an __iter__ of its own.
        fields = {name: part for name, part in value.__dict__.items() if name in type(value).model_fields}
        return fields | (value.__pydantic_extra__ or {})
    return None


def is_pydantic(value: object) -> bool:
    return hasattr(value, "__pydantic_validator__")


def is_array(value: object) -> bool:
    return is_array_type(type(value))


def is_array_type(kind: object) -> bool:
    """Reports whether a class is NumPy's ndarray or a subclass, without importing NumPy."""
    return isinstance(kind, type) and hasattr(kind, "__array_finalize__")


def without_alias(annotation: Any) -> Any:
    """Returns what the name of a `type` statement stands for, with its arguments filled in. NumPy's NDArray is such a name."""
    alias = typing.get_origin(annotation) or annotation
    if not isinstance(alias, typing.TypeAliasType):
        return annotation
    variables = [each for each in alias.__type_params__ if isinstance(each, typing.TypeVar)]
    if len(variables) < len(alias.__type_params__):
        return annotation  # msgspec fills in the arguments of a variadic one
    arguments = {each: each.__default__ for each in variables if each.has_default()}
    arguments.update(zip(variables, typing.get_args(annotation), strict=False))
    value = alias.__value__
    if isinstance(value, typing.TypeVar):
        value = arguments.get(value, Any)
    elif arguments and (parameters := getattr(value, "__parameters__", ())):
        value = value[tuple(arguments.get(each, each) for each in parameters)]
    value = without_alias(value)
    # Only `bytes` itself means unparsed. Behind an alias it is base64 in JSON, and 0.3.0 has stored it so.
    return annotation if value in (bytes, bytes | None) else value


def types_in(annotation: Any, seen: set[type], within: tuple[typing.TypeAliasType, ...] = ()) -> Iterator[type]:
    """Yields the classes that an annotation refers to, directly or through fields, once for each reference.

    `within` are the aliases on the way to it, since one may refer to itself.
    """
    origin = typing.get_origin(annotation) or annotation
    if isinstance(origin, typing.TypeAliasType) and origin not in within:
        yield from types_in(without_alias(annotation), seen, (*within, origin))
        return
    if is_array_type(origin):
        yield origin  # its arguments are a shape and a dtype
        return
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
            yield from types_in(argument, seen, within)


def has_attributes(kind: type) -> bool:
    """Reports whether a class is a dataclass without slots, whose instances may lack fields or have other attributes."""
    return hasattr(kind, "__dataclass_fields__") and not kind.__dict__.get("__slots__")


def irregular_dataclasses(value: Any) -> list[Any]:
    """Returns the dataclasses within a value whose attributes are not exactly their fields."""
    found, pending = [], [value]
    seen = set[int]()
    for each in pending:
        if id(each) in seen:
            continue
        seen.add(id(each))
        if has_attributes(type(each)) and getattr(each, "__dict__", {}).keys() == each.__dataclass_fields__.keys():
            parts = each.__dict__
        else:
            parts = fields_of(each) or {}
            if has_attributes(type(each)):
                found.append(each)
        pending += [part for part in parts.values() if type(part) not in _SCALARS]
    return found


def classes_in(annotation: Any) -> list[type]:
    """Is `types_in`, but also looks into msgspec's structs, TypedDicts and named tuples, and returns each class once."""
    seen: set[type] = set()
    found = list(dict.fromkeys(types_in(annotation, seen)))
    for kind in found:
        if issubclass(kind, (msgspec.Struct, tuple, dict)):
            with contextlib.suppress(NameError):
                below = [each for hint in typing.get_type_hints(kind).values() for each in types_in(hint, seen)]
                found += [each for each in dict.fromkeys(below) if each not in found]
    return found


def step_of(owner: Any, key: Any) -> str | None:
    """Returns the key in the notes that leads to a part. It follows the JSON, which has aliases, and no key for a RootModel's root."""
    if isinstance(owner, dict):
        if isinstance(key, bool):
            key = str(key).lower()
        elif type(key) not in (str, int):
            with contextlib.suppress(TypeError):
                [key] = msgspec.to_builtins({key: None}, str_keys=True)
    elif isinstance(owner, msgspec.Struct) and key in owner.__struct_fields__:
        index, config = owner.__struct_fields__.index(key), owner.__struct_config__
        key = index + (config.tag is not None) if config.array_like else cast(Any, owner).__struct_encode_fields__[index]
    elif is_pydantic(owner):
        if key == "root" and getattr(owner, "__pydantic_root_model__", False):
            return None
        fields = getattr(type(owner), "model_fields", None) or getattr(owner, "__pydantic_fields__", {})
        key = getattr(fields.get(key), "serialization_alias", None) or key
    return f".{key}"
