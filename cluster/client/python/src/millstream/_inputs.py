"""Does for the test driver what a node does with the records of an input that has options (cluster/internal/workerapps/input_reader.go)."""

import json
from typing import NamedTuple

import msgspec

from ._notes import raw_fields
from ._proto import workers_pb2 as pb
from .errors import InvalidMessageError
from .topics import OLD_ROW_HEADER, OPERATION_HEADER

_OPERATIONS = {"r": "read", "c": "create", "u": "update"}


class Delivery(NamedTuple):
    id: str
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


class InputReader:
    """Turns the records of one input into messages for one actor type."""

    def __init__(self) -> None:
        self._deleted: bytes | None = None  # the key of a delete event whose tombstone is still to come

    def read(self, options: pb.WorkerInput, key: bytes | None, value: bytes | None) -> list[Delivery]:
        """Raises InvalidMessageError for a record that is no message for any actor."""
        if not options.rows:
            is_raw = not (options.decode_key or options.key_field or options.value_field)
            if is_raw:
                return [Delivery(key.decode(), value, [])] if key else []
            return [Delivery(_id_of(options, key, value), value, [])]
        operation, before, after = ("delete", None, None) if value is None else _change(value)
        if operation == "delete" and value is not None:
            self._deleted = key
        elif key is not None and key == self._deleted:
            self._deleted = None
            if value is None:
                return []
        old, new = _fields(before).get(options.value_field), _fields(after).get(options.value_field, b"null")
        if operation == "update" and options.value_field and old is not None and _text(old) != _text(new):
            gone = [_row(_text(old), "delete", before, None)] if old != b"null" else []
            return gone + ([_row(_text(new), "create", None, after)] if new != b"null" else [])
        return [_row(_id_of(options, key, before if operation == "delete" else after), operation, before, after)]


def _row(id: str, operation: str, before: bytes | None, after: bytes | None) -> Delivery:
    return Delivery(id, after, [(OPERATION_HEADER, operation.encode()), *([(OLD_ROW_HEADER, before)] if before else [])])


def _change(value: bytes) -> tuple[str, bytes | None, bytes | None]:
    if not value.lstrip().startswith(b"{"):
        raise InvalidMessageError("the value is neither a change event nor a row")
    fields = _fields(value)
    before, after, source = (fields[name] if fields.get(name, b"")[:1] == b"{" else None for name in ("before", "after", "source"))
    op = _text(fields.get("op", b""))
    if op in _OPERATIONS and after:
        return _OPERATIONS[op], before, after
    if op == "d" and (before or source):
        return "delete", before, None
    if op == "t" and source:
        raise InvalidMessageError("the table was truncated, which no actor is told")
    return "upsert", None, value


def _id_of(options: pb.WorkerInput, key: bytes | None, value: bytes | None) -> str:
    if options.value_field:
        return _id_in(value, options.value_field, "value")
    if not key:
        raise InvalidMessageError("the record has no key; take the id from a field of the value")
    names = [options.key_field] if options.key_field else list(_fields(key))
    return _id_in(key, names[0], "key") if len(names) == 1 else _text(key)


def _id_in(data: bytes | None, name: str, what: str) -> str:
    field = _fields(data).get(name)
    if field is None:
        raise InvalidMessageError(f"the {what} has no field {name!r} for the actor's id")
    if field == b"null" or field[:1] in b"{[":
        raise InvalidMessageError(f"the field {name!r} of the {what} is null, an object or an array, and so no actor's id")
    return _text(field)


def _fields(data: bytes | None) -> dict[str, bytes]:
    try:
        return {name: bytes(field) for name, field in raw_fields(data or b"").items()}
    except msgspec.DecodeError:
        return {}


def _text(data: bytes) -> str:
    try:
        compact = msgspec.json.format(data, indent=-1).decode()
    except msgspec.DecodeError:
        return data.decode()
    return str(json.loads(compact)) if compact.startswith('"') else compact
