"""Converts between Python values and record values: bytes stay as they are, everything else is JSON."""

import dataclasses
import functools
import json
import math
import re
import types
import typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Literal, NamedTuple

import msgspec

from ._shapes import (
    COLLECTIONS,
    classes_in,
    fields_of,
    has_attributes,
    irregular_dataclasses,
    is_array_type,
    is_pydantic,
    types_in,
    without_alias,
)
from .errors import EncodingError, InvalidMessageError, UsageError

Decode = Callable[[Any], Any]

UNAVAILABLE = re.compile(b"__debezium_unavailable_value|X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ")  # as text, and as base64


class Reader(NamedTuple):
    """Two ways to get a validated value of one type."""

    decode: Decode  # from JSON
    convert: Decode  # from parsed JSON, which may also have arrays and non-finite floats


def encode(value: object) -> bytes:
    """Returns the record value for a Python value, or raises EncodingError."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    try:
        data = _encoder.encode(value)
        # The encoder writes null for NaN and the infinities, so only a value with a null needs the slow search.
        if data.find(b"null") >= 0:
            _reject_non_finite(value, "$")
    except (TypeError, ValueError, RecursionError, msgspec.EncodeError) as error:
        raise EncodingError(f"cannot encode {type(value).__name__} as JSON: {error}") from None
    return data


def encode_unchecked(value: object) -> bytes:
    """Returns a value's JSON, with null for NaN and the infinities."""
    try:
        return _encoder.encode(value)
    except (TypeError, ValueError, RecursionError, msgspec.EncodeError) as error:
        raise EncodingError(f"cannot encode {type(value).__name__} as JSON: {error}") from None


def decoder(annotation: Any, what: str, raises: type[EncodingError] = EncodingError, *, exact: bool = False, strict: bool = True) -> Decode:
    """Returns a function that decodes and validates values of a type. `what` names the value in errors.

    With `exact`, a number without a declared type becomes a Decimal if a float would round it. `strict` is the option of msgspec.
    """
    annotation = without_alias(annotation)
    if annotation == bytes | None:
        return lambda data: data
    decode = bytes if annotation is bytes else _reader(annotation, what, for_state=False, exact=exact, strict=strict).decode
    return _with_advice(decode, annotation, what, raises)


@functools.lru_cache(256)
def converted_decoder(annotation: Any, what: str, *, strict: bool) -> Decode:
    """Is `decoder` for the JSON that a node has made of a value with a schema, or of a captured table's row."""
    decode = decoder(annotation, what, InvalidMessageError, exact=True, strict=strict)

    def available(data: bytes | None) -> Any:
        value = decode(data)
        # Only a column that the handler gets matters.
        if data and UNAVAILABLE.search(data) and UNAVAILABLE.search(data if isinstance(value, bytes) else encode_unchecked(value)):
            raise not_sent(what)
        return value

    return available


def not_sent(what: str) -> InvalidMessageError:
    return InvalidMessageError(
        f"{what} has a placeholder for a large value that the database did not send; "
        "set REPLICA IDENTITY FULL on the table, or leave that column out of the type"
    )


def state_reader(annotation: Any) -> Reader:
    """Is `decoder` for states, which may also declare arrays and the containers of `collections`."""
    decode, convert = _reader(annotation, "the state", for_state=True)
    return Reader(*(_with_advice(each, annotation, "the state", EncodingError) for each in (decode, convert)))


def _with_advice(decode: Decode, annotation: Any, what: str, raises: type[EncodingError]) -> Callable[[bytes | None], Any]:
    name = annotation.__name__ if isinstance(annotation, type) else str(annotation)

    def checked(data: bytes | None) -> Any:
        try:
            if data is None and annotation is bytes:
                raise ValueError
            return decode(b"null" if data is None else data)
        except (ValueError, RecursionError, msgspec.DecodeError) as error:
            if data is None:
                raise raises(f"{what} is null; to accept that, declare it as `{name} | None`") from None
            if type(error) is msgspec.DecodeError:
                quotes = "write text in double quotes, as in '\"text\"', or " if annotation in (str, str | None) else "write JSON, or "
                raise raises(f"{what} is not JSON ({error}); {quotes}declare it as `bytes` to get it unparsed") from None
            raise raises(f"{what} does not fit the type {name}: {error}") from None

    return checked


def encode_other(value: Any) -> Any:
    if is_pydantic(value):
        return msgspec.Raw(value.model_dump_json(by_alias=True, round_trip=True))
    if isinstance(value, deque):
        return list(value)
    # NumPy converts its nanosecond times to bare integers.
    if hasattr(value, "tolist") and getattr(getattr(value, "dtype", None), "kind", "") not in ("m", "M"):
        return value.tolist()
    raise TypeError(f"{type(value).__name__} is not supported; use a dataclass, a pydantic model, plain JSON values or bytes")


_encoder = msgspec.json.Encoder(enc_hook=encode_other)


def _reject_non_finite(value: Any, path: str) -> None:
    if hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, float):
        if not math.isfinite(value):
            raise ValueError(f"{path} is {value}, which JSON cannot represent; use None instead")
        return
    for key, part in (fields_of(value) or {}).items():
        if part is not None and not isinstance(part, (str, int)):
            _reject_non_finite(part, f"{path}.{key}")


def _parse_number(text: str) -> float | Decimal:
    return float(text) if Decimal(repr(float(text))) == Decimal(text) else Decimal(text)


def _reader(annotation: Any, what: str, *, for_state: bool, exact: bool = False, strict: bool = True) -> Reader:
    try:
        annotation = without_alias(annotation)
        used = list(types_in(annotation, set()))
        if any(is_pydantic(each) for each in used):
            return _pydantic_reader(annotation, has_decimals=Decimal in used, has_arrays=for_state and any(map(is_array_type, used)))
        members = tuple(map(without_alias, typing.get_args(annotation))) if isinstance(annotation, types.UnionType) else ()
        if len(members) > 1 and all(dataclasses.is_dataclass(member) for member in members):
            return _union_reader(members, what, for_state=for_state, exact=exact, strict=strict)
        for each in used:
            supported = each is object or (for_state and (each in COLLECTIONS or is_array_type(each)))
            if not supported and isinstance(msgspec.inspect.type_info(each), msgspec.inspect.CustomType):
                raise TypeError(f"{each.__name__} has no JSON form; use a @dataclass, a pydantic model, a list or a dict")
        float_hook = _parse_number if exact else None
        decode = msgspec.json.Decoder(
            annotation, dec_hook=_decode_other if for_state else None, float_hook=float_hook, strict=strict
        ).decode
        used = classes_in(annotation) if for_state else used
        return Reader(_with_defaults(decode, annotation, used), _with_defaults(lambda plain: _convert(plain, annotation), annotation, used))
    except (TypeError, NameError) as error:
        raise UsageError(f"{what} has a type that is not supported: {error}") from None
    except RecursionError:  # in msgspec
        raise UsageError(f"{what} has a type alias that refers to itself; use a dataclass for it, or put it in a pydantic model") from None


def _convert(plain: Any, annotation: Any) -> Any:
    return msgspec.convert(plain, annotation, str_keys=True, dec_hook=_decode_other)


def _decode_other(annotation: Any, plain: Any) -> Any:
    annotation = without_alias(annotation)
    kind, arguments = getattr(annotation, "__origin__", annotation), getattr(annotation, "__args__", ())
    if kind is deque:
        return deque(_convert(plain, types.GenericAlias(list, arguments or Any)))
    if kind is Counter:
        return Counter(_convert(plain, types.GenericAlias(dict, (*(arguments or (Any,)), int | float))))
    if kind in (defaultdict, OrderedDict):
        items = _convert(plain, types.GenericAlias(dict, arguments or (Any, Any)))
        return defaultdict(None, items) if kind is defaultdict else OrderedDict(items)
    if is_array_type(kind):
        import numpy  # an optional dependency

        return numpy.asarray(plain)
    return plain  # msgspec rejects it, unless it is of that type


def _with_defaults(decode: Decode, annotation: Any, used: list[type]) -> Decode:
    """Sets the fields that the JSON lacks. msgspec leaves them to the class attribute, and would then omit them when it encodes."""
    affected = [
        kind for kind in used if has_attributes(kind) and any(f.default is not dataclasses.MISSING for f in dataclasses.fields(kind))
    ]
    if not affected:
        return decode
    flat_fields = annotation.__dataclass_fields__.keys() if affected == [annotation] else None

    def complete(data: Any) -> Any:
        value = decode(data)
        if flat_fields is None or value.__dict__.keys() != flat_fields:
            for each in irregular_dataclasses(value):
                for field in dataclasses.fields(each):
                    object.__setattr__(each, field.name, getattr(each, field.name))
        return value

    return complete


def _pydantic_reader(annotation: Any, *, has_decimals: bool, has_arrays: bool) -> Reader:
    from pydantic import TypeAdapter  # an optional dependency

    # A dataclass that has arrays needs a config, which pydantic accepts only for a type around it.
    adapter = TypeAdapter(annotation | None, config={"arbitrary_types_allowed": True}) if has_arrays else TypeAdapter(annotation)

    def convert(plain: Any) -> Any:
        try:
            text = json.dumps(plain)  # with Infinity and NaN, which pydantic reads
        except TypeError:  # it has an array
            return adapter.validate_python(plain, strict=False)
        return adapter.validate_json(text)

    if not has_decimals:
        return Reader(adapter.validate_json, convert)

    # pydantic parses JSON numbers as floats, which would round a long Decimal.
    exact = msgspec.json.Decoder(float_hook=_parse_number)

    def decode(data: bytes) -> Any:
        value, parsed = adapter.validate_json(data), exact.decode(data)
        return value if parsed == msgspec.json.decode(data) else adapter.validate_python(parsed, strict=False)

    return Reader(decode, convert)


def _union_reader(members: tuple[type, ...], what: str, *, for_state: bool, exact: bool, strict: bool) -> Reader:
    """Decodes one of several dataclasses, chosen by a Literal field that they all have."""
    hints = {member: {name: without_alias(hint) for name, hint in typing.get_type_hints(member).items()} for member in members}
    for field in hints[members[0]]:
        if all(typing.get_origin(hints[member].get(field)) is Literal for member in members):
            tags = [(tag, member) for member in members for tag in typing.get_args(hints[member][field])]
            if len(dict(tags)) == len(tags):
                break
    else:
        raise TypeError('the dataclasses of a union need a field that tells them apart, such as `kind: Literal["a"] = "a"`')
    readers = {tag: _reader(member, what, for_state=for_state, exact=exact, strict=strict) for tag, member in tags}
    tagged = msgspec.defstruct("Tagged", [(field, typing.cast(Any, Literal)[tuple(readers)])])
    decode_tag = msgspec.json.Decoder(tagged).decode
    return Reader(
        lambda data: readers[getattr(decode_tag(data), field)].decode(data),
        lambda plain: readers[getattr(msgspec.convert(plain, tagged), field)].convert(plain),
    )
