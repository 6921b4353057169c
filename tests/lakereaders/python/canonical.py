"""Gives Arrow's values and Iceberg's types the forms that doc.go describes."""

import json
import uuid
from decimal import Decimal
from itertools import pairwise
from typing import Any

import pyarrow as pa

Rows = list[dict[str, Any]]


def rows(table: pa.Table) -> Rows:
    columns = [[value for chunk in column.chunks for value in values(chunk)] for column in table.columns]
    return [unique(list(zip(table.column_names, row, strict=True))) for row in zip(*columns, strict=True)]


def values(array: pa.Array) -> list[Any]:
    """Never makes a datetime, which would reject years after 9999."""
    kind, types = array.type, pa.types
    if types.is_dictionary(kind):
        return values(array.dictionary_decode())
    if types.is_struct(kind):
        fields = rows(pa.table(array.flatten(), names=[field.name for field in kind]))
        return [row if valid else None for row, valid in zip(fields, array.is_valid().to_pylist(), strict=True)]
    if types.is_map(kind):
        return [None if pairs is None else mapping(pairs, kind) for pairs in lists(array)]
    if types.is_list(kind) or types.is_large_list(kind):
        return lists(array)
    if types.is_floating(kind):
        return [None if text is None else shortest(text) for text in array.cast(pa.string()).to_pylist()]
    if types.is_timestamp(kind):
        array = array.cast(pa.timestamp("us", kind.tz)).cast(pa.int64())
    elif types.is_time(kind):
        array = array.cast(pa.time64("us")).cast(pa.int64())
    elif types.is_date32(kind):
        array = array.cast(pa.int32())
    return [scalar(value) for value in array.to_pylist()]


def lists(array: pa.Array) -> list[Any]:
    items, bounds = values(array.values), pairwise(array.offsets.to_pylist())
    return [items[start:end] if valid else None for (start, end), valid in zip(bounds, array.is_valid().to_pylist(), strict=True)]


def mapping(pairs: Rows, kind: pa.MapType) -> dict[str, Any]:
    keys = [pair[kind.key_field.name] for pair in pairs]
    texts = [key if isinstance(key, str) else json.dumps(key, sort_keys=True, separators=(",", ":")) for key in keys]
    return unique([(text, pair[kind.item_field.name]) for text, pair in zip(texts, pairs, strict=True)])


def unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    result = dict(pairs)
    if len(result) < len(pairs):
        raise ValueError(f"a name or a key is repeated: {[name for name, _ in pairs]}")
    return result


def scalar(value: object) -> object:
    if value is None or isinstance(value, bool | str):
        return value
    if isinstance(value, int | uuid.UUID):
        return str(value)
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, bytes):
        return value.hex()
    raise TypeError(f"{type(value).__name__} has no canonical form")


def shortest(text: str) -> str:
    """Writes Arrow's shortest digits as Go's format g does."""
    number = Decimal(text).normalize()
    if not number.is_finite():
        return "NaN" if number.is_nan() else "-Inf" if number < 0 else "+Inf"
    if -4 <= (exponent := number.adjusted()) < 6:
        return format(number, "f")
    return f"{number.scaleb(-exponent):f}e{exponent:+03d}"


def columns(schema_json: str) -> Rows:
    return [{"name": f["name"], "type": type_name(f["type"]), "required": f["required"]} for f in json.loads(schema_json)["fields"]]


def type_name(kind: str | dict[str, Any]) -> str:
    if isinstance(kind, str):
        return kind
    if kind["type"] == "list":
        return f"list<{type_name(kind['element'])}>"
    if kind["type"] == "map":
        return f"map<{type_name(kind['key'])}, {type_name(kind['value'])}>"
    return "struct<" + ", ".join(f"{f['name']}: {type_name(f['type'])}" for f in kind["fields"]) + ">"
