"""Converts between Python values and record values: bytes stay as they are, everything else is JSON."""

import dataclasses
import math
import types
import typing
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Literal

import msgspec

from ._shapes import fields_of, has_attributes, irregular_dataclasses, is_pydantic, types_in
from .errors import EncodingError, UsageError

Decode = Callable[[bytes], Any]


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


def decoder(annotation: Any, what: str, raises: type[EncodingError] = EncodingError) -> Callable[[bytes | None], Any]:
    """Returns a function that decodes and validates values of a type. `what` names the value in errors."""
    if annotation == bytes | None:
        return lambda data: data
    decode = bytes if annotation is bytes else _json_decoder(annotation, what)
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
                raise raises(f"{what} is not JSON ({error}); to get it unparsed, declare it as `bytes`") from None
            raise raises(f"{what} does not fit the type {name}: {error}") from None

    return checked


def _encode_other(value: Any) -> Any:
    if is_pydantic(value):
        return msgspec.Raw(value.model_dump_json(by_alias=True, round_trip=True))
    # NumPy converts its nanosecond times to bare integers.
    if hasattr(value, "tolist") and getattr(getattr(value, "dtype", None), "kind", "") not in ("m", "M"):
        return value.tolist()
    raise TypeError(f"{type(value).__name__} is not supported; use a dataclass, a pydantic model, plain JSON values or bytes")


_encoder = msgspec.json.Encoder(enc_hook=_encode_other)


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


def _json_decoder(annotation: Any, what: str) -> Decode:
    try:
        used = list(types_in(annotation, set()))
        if any(is_pydantic(each) for each in used):
            return _pydantic_decoder(annotation, has_decimals=Decimal in used)
        members = typing.get_args(annotation) if typing.get_origin(annotation) in (typing.Union, types.UnionType) else ()
        if len(members) > 1 and all(dataclasses.is_dataclass(member) for member in members):
            return _union_decoder(members, what)
        for each in used:
            if each is not object and isinstance(msgspec.inspect.type_info(each), msgspec.inspect.CustomType):
                raise TypeError(f"{each.__name__} has no JSON form; use a @dataclass, a pydantic model, a list or a dict")
        return _with_defaults(msgspec.json.Decoder(annotation).decode, annotation, used)
    except (TypeError, NameError) as error:
        raise UsageError(f"{what} has a type that is not supported: {error}") from None


def _with_defaults(decode: Decode, annotation: Any, used: list[type]) -> Decode:
    """Sets the fields that the JSON lacks. msgspec leaves them to the class attribute, and would then omit them when it encodes."""
    affected = [
        kind for kind in used if has_attributes(kind) and any(f.default is not dataclasses.MISSING for f in dataclasses.fields(kind))
    ]
    if not affected:
        return decode
    flat_fields = annotation.__dataclass_fields__.keys() if affected == [annotation] else None

    def complete(data: bytes) -> Any:
        value = decode(data)
        if flat_fields is None or value.__dict__.keys() != flat_fields:
            for each in irregular_dataclasses(value):
                for field in dataclasses.fields(each):
                    object.__setattr__(each, field.name, getattr(each, field.name))
        return value

    return complete


def _pydantic_decoder(annotation: Any, *, has_decimals: bool) -> Decode:
    from pydantic import TypeAdapter  # an optional dependency

    adapter = TypeAdapter(annotation)
    if not has_decimals:
        return adapter.validate_json

    # pydantic parses JSON numbers as floats, which would round a long Decimal.
    def parse_number(text: str) -> float | Decimal:
        return float(text) if Decimal(repr(float(text))) == Decimal(text) else Decimal(text)

    exact = msgspec.json.Decoder(float_hook=parse_number)

    def decode(data: bytes) -> Any:
        value, parsed = adapter.validate_json(data), exact.decode(data)
        return value if parsed == msgspec.json.decode(data) else adapter.validate_python(parsed, strict=False)

    return decode


def _union_decoder(members: tuple[type, ...], what: str) -> Decode:
    """Decodes one of several dataclasses, chosen by a Literal field that they all have."""
    hints = {member: typing.get_type_hints(member) for member in members}
    for field in hints[members[0]]:
        if all(typing.get_origin(hints[member].get(field)) is Literal for member in members):
            tags = [(tag, member) for member in members for tag in typing.get_args(hints[member][field])]
            if len(dict(tags)) == len(tags):
                break
    else:
        raise TypeError('the dataclasses of a union need a field that tells them apart, such as `kind: Literal["a"] = "a"`')
    decoders = {tag: _json_decoder(member, what) for tag, member in tags}
    tagged = msgspec.json.Decoder(msgspec.defstruct("Tagged", [(field, typing.cast(Any, Literal)[tuple(decoders)])]))
    return lambda data: decoders[getattr(tagged.decode(data), field)](data)
