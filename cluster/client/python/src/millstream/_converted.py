"""Decodes the JSON that a node has made of a value with a schema, or of a captured table's row.

Three headers have what that JSON cannot say. ms-exact has the values that their fields cannot hold, and they are put back before the
handler's type sees the JSON. ms-not-finite lists the strings that are floats. ms-types names the columns that have bytes as
hex, and without a schema those that have such floats or bytes.

    {"total":null,"due":null} with {"after":{"total":{"text":"NaN"},"due":{"text":"0000-00-00"}}}  ->  {"total":"NaN","due":"0000-00-00"}
"""

import functools
import json
import re
from collections.abc import Iterator
from typing import Any

import msgspec

from ._bytes import decode_with_pointers, pointer_step, pointers_of_columns, reject_lossy_parsing, reject_misread_hex
from ._codec import UNAVAILABLE, converted_decoder, not_sent
from ._notes import raw_fields
from ._proto import workers_pb2 as pb
from ._shapes import fields_of, step_of
from .errors import InvalidMessageError
from .topics import OPERATION_HEADER

_EXACT_HEADER = "ms-exact"
_NOT_FINITE_HEADER = "ms-not-finite"
_ORIGIN_HEADER = "ms-origin"
_TYPES_HEADER = "ms-types"
_NOT_FINITE = re.compile(rb'"(NaN|-?Infinity)"')
_TEXT_FOR_FLOAT = re.compile(r"Expected `[^`]*float[^`]*`, got `str`")
_TIME_BEYOND_PYTHON = re.compile(rb'"(-?infinity"|(-\d{4,}|\+?\d{5,}|0000)-\d\d-\d\d|(-\d+|2[4-9]|[3-9]\d|\d{3}):\d\d:\d\d)')
_OFFSET_BEYOND_RFC3339 = re.compile(rb':\d\d(\.\d+)?[-+]\d\d(:\d\d:\d\d)?"')

# As msgspec and pydantic say it.
_INVALID_TIME = re.compile(r"RFC3339|epoch timestamp|valid (date|time)|out of range")
_INVALID_TIME_OF_DAY = re.compile(r"encoded time|valid time format")
_INVALID_DURATION = re.compile(r"ISO8601 duration|Duration is out of range|time_delta_parsing")
_INVALID_BASE64 = re.compile(r"Invalid base64|Base64 decoding error")
_ERROR_PATH = re.compile(r"(?<= at `\$).*(?=`$)|(?<=\n)\S.*")

_Notes = dict[str, dict[str, Any]]  # by column


def _column_types(detail: pb.WorkDetail) -> dict[str, str]:
    """Returns the header ms-types. One that no connector has written names no column."""
    try:
        return msgspec.json.decode(next((h.value for h in detail.headers if h.key == _TYPES_HEADER), b"{}"), type=dict[str, str])
    except msgspec.DecodeError:
        return {}


def reject_misread_columns(message: Any, data: bytes, detail: pb.WorkDetail) -> None:
    """Checks the plain JSON of a connector. A program for 0.3.0 may take the letters of a column as bytes, and decode them itself."""
    reject_misread_hex(message, data, _column_types(detail), "/value", allows_letters=True)
    if not isinstance(message, dict) and any(header.key == _ORIGIN_HEADER for header in detail.headers):
        reject_lossy_parsing(message, data, "/value")


def decode_converted(annotation: Any, data: bytes | None, detail: pb.WorkDetail, *, is_old_row: bool = False) -> Any:
    """Returns a message, or its old row, as the type that a handler declares."""
    what, root, side = ("the old row", "/old_row", "before") if is_old_row else ("the message", "/value", "after")
    headers = {header.key: header.value for header in detail.headers if header.value}
    exact: dict[str, _Notes] = json.loads(headers[_EXACT_HEADER]) if _EXACT_HEADER in headers else {}
    floats: list[str] = json.loads(headers[_NOT_FINITE_HEADER]) if _NOT_FINITE_HEADER in headers else []
    bytes_at, types = list(detail.bytes_at), _column_types(detail)
    if types and not detail.has_schema and data and data.lstrip().startswith(b"{"):
        bytes_at, floats = pointers_of_columns(data, types, root)
    notes, restored = exact.get(side, {}), dict[str, str]()
    if exact and data and data.lstrip().startswith(b"{"):
        fields = raw_fields(data)
        if OPERATION_HEADER not in headers and fields.keys() >= {"op", "before", "after"}:  # a change event, without rows=True
            notes = {}
            for name in exact.keys() & {"before", "after"}:
                fields[name] = msgspec.Raw(_restore(bytes(fields[name]), exact[name], f"{root}/{name}", restored))
            data = msgspec.json.encode(fields)
        else:
            data = _restore(data, notes, root, restored)
    floats += [pointer for pointer, text in restored.items() if text == "NaN"]
    decode = converted_decoder(annotation, what, strict=not floats)  # a strict msgspec takes no "NaN" for a float
    if not floats and not detail.has_schema and data and _NOT_FINITE.search(data):
        decode = functools.partial(_decode_declared_floats, annotation, what)
    try:
        value = decode_with_pointers(decode, data, root, bytes_at, floats, types, has_schema=detail.has_schema)
    except InvalidMessageError as error:
        if advice := _advice(str(error), data or b"", restored):
            raise InvalidMessageError(f"{error}. {advice}") from None
        raise
    if data and notes and not isinstance(value, bytes):
        _reject_incomplete_columns(value, data, notes)
    return value


def _advice(error: str, data: bytes, restored: dict[str, str]) -> str | None:
    """Says how to declare the column that a type has rejected."""
    if listed := ", ".join(f"{pointer} is {text}" for pointer, text in restored.items() if _is_about(error, pointer)):
        return f"In the table, {listed}; declare a number as float and a date as str, or leave it out"
    causes = []
    if _INVALID_DURATION.search(error):
        causes.append("A timedelta takes only an ISO 8601 duration within its range, without months, years or a negative part")
    elif _INVALID_TIME.search(error) and _TIME_BEYOND_PYTHON.search(data):
        causes.append("Python has no infinite date, no year outside 1 to 9999 and no time outside a day")
    if _INVALID_TIME_OF_DAY.search(error) and _OFFSET_BEYOND_RFC3339.search(data):
        causes.append("A time takes an offset only as hours and minutes")
    if _INVALID_BASE64.search(error):
        causes.append("Bytes take only standard base64, and not the text of binary.handling.mode=hex or base64-url-safe")
    return ". ".join(causes) + "; declare such a column as str, or leave it out" if causes else None


def _is_about(error: str, pointer: str) -> bool:
    """Reports whether a path in an error has the column of a pointer. msgspec writes [...] for any key of a dict."""
    column = re.sub(r"(/\d+)+$", "", pointer.split("/", 2)[2]).rpartition("/")[2].replace("~1", "/").replace("~0", "~")
    return any(path.startswith("[...]") or re.search(rf"(^|\.){re.escape(column)}($|[.\[])", path) for path in _ERROR_PATH.findall(error))


def _decode_declared_floats(annotation: Any, what: str, data: bytes) -> Any:
    """Decodes JSON in which only the declared type can tell NaN from text."""
    try:
        return converted_decoder(annotation, what, strict=True)(data)
    except InvalidMessageError as error:
        if not _TEXT_FOR_FLOAT.search(str(error)):
            raise
    return converted_decoder(annotation, what, strict=False)(data)


def _restore(row: bytes, notes: _Notes, root: str, restored: dict[str, str]) -> bytes:
    """Returns a row with the values of its notes in place of their nulls, and adds them to `restored` by pointer."""
    if not row.lstrip().startswith(b"{"):
        return row
    fields = raw_fields(row)
    for column in notes.keys() & fields.keys():
        note, pointer, written = notes[column], root + pointer_step(column), bytes(fields[column])
        if _is_value(text := note.get("text", "")) and json.loads(written) in (None, text):  # a transform may have replaced it
            fields[column], restored[pointer] = msgspec.Raw(msgspec.json.encode(text)), text
        texts = {int(index): text for index, text in note.get("elements", {}).items() if _is_value(text)}
        if texts and written.startswith(b"["):
            fields[column] = _restore_elements(fields[column], pointer, (texts.get(i) for i in range(len(written))), restored)
    return msgspec.json.encode(fields)


def _restore_elements(part: msgspec.Raw, pointer: str, texts: Iterator[str | None], restored: dict[str, str]) -> msgspec.Raw:
    """`texts` has an item for each element of the flattened array."""
    if bytes(part).startswith(b"["):
        items = enumerate(msgspec.json.decode(part, type=list[msgspec.Raw]))
        return msgspec.Raw(msgspec.json.encode([_restore_elements(item, f"{pointer}/{i}", texts, restored) for i, item in items]))
    if (text := next(texts)) and json.loads(bytes(part)) in (None, text):
        restored[pointer] = text
        return msgspec.Raw(msgspec.json.encode(text))
    return part


def _is_value(text: str) -> bool:
    """The other notes are about embedded JSON, which a handler gets as it is, or about a value that was not sent."""
    return bool(text) and not text.startswith("json:") and not UNAVAILABLE.search(text.encode())


def _reject_incomplete_columns(row: Any, data: bytes, notes: _Notes) -> None:
    received = {step_of(row, name) for name in fields_of(row) or ()}
    for column, note in notes.items():
        if f".{column}" not in received:
            continue
        if UNAVAILABLE.search(note.get("text", "").encode()):  # its type cannot hold the placeholder, as an array of numbers cannot
            raise not_sent(f"the column {column}")
        if len(note.get("bounds", ())) > 1:
            items = json.loads(data).get(column)
            if isinstance(items, list) and not all(isinstance(item, list) for item in items):
                raise InvalidMessageError(
                    f"the column {column} is an array of several dimensions, which the connector has flattened; "
                    "leave it out of the type, or capture the table as JSON without schemas"
                )
