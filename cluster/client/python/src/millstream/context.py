"""What a handler can read and do."""

from __future__ import annotations  # so that mocks can read the signature of Context

import re
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from types import EllipsisType
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from ._bytes import encode_for_schema
from ._codec import encode
from ._converted import decode_converted
from ._proto import workers_pb2 as pb
from ._proto.record_pb2 import Header
from ._times import duration_ms, from_ms, time_ms
from .actor import Actor, _Method
from .errors import InvalidMessageError, LimitError, UsageError
from .topics import OLD_ROW_HEADER, OPERATION_HEADER, Operation

if TYPE_CHECKING:
    from ._activation import Activation
    from ._batch import Batch

Key = str | bytes | dict[str, Any]
Headers = Mapping[str, str | bytes | None] | Sequence[tuple[str, str | bytes | None]]

_NO_DETAIL = pb.WorkDetail()
_ENDED = "the handler of this context has ended; use ctx only while it runs, and set a timer for later work"


class Address(NamedTuple):
    """An actor of the same application."""

    type: str
    id: str


class Source(NamedTuple):
    """Where a message is stored. It is the same in every attempt, so it can serve as an idempotency key."""

    topic: str
    partition: int
    offset: int


class Context[S]:
    """One actor handling one message. The state change and all effects are committed together, or not at all if the handler raises."""

    __slots__ = ("_activation", "_batch", "_effects", "_index", "_method", "_open")

    def __init__(self, batch: Batch, activation: Activation, index: int) -> None:
        self._batch = batch
        self._activation = activation
        self._index = index
        self._effects: list[pb.WorkEffect] = []
        self._open = True
        self._method: _Method | None = None

    @property
    def id(self) -> str:
        """The actor's id."""
        return self._activation.id.decode()

    @property
    def state(self) -> S:
        """The actor's state: change it in place, or assign it. Its first use creates it."""
        if not self._open:
            raise UsageError(_ENDED)
        state: S = self._activation.get()
        return state

    @state.setter
    def state(self, state: S) -> None:
        if not self._open:
            raise UsageError(_ENDED)
        self._activation.set(state)

    @property
    def has_state(self) -> bool:
        """Whether the state exists. Unlike `state`, this does not create it."""
        return self._activation.exists()

    def delete_state(self) -> None:
        """Deletes the state. Timers stay."""
        if not self._open:
            raise UsageError(_ENDED)
        self._activation.delete()

    @property
    def now(self) -> datetime:
        """The cluster's clock when it sent the message, in UTC. In the test driver it is the fake time."""
        return from_ms(self._batch.request.now_ms)

    @property
    def timestamp(self) -> datetime:
        """The timestamp of the message's record, in UTC."""
        return from_ms(self._batch.request.timestamps_ms[self._index])

    @property
    def source(self) -> Source:
        """The message's record: in its input topic, or else in the mailbox."""
        request = self._batch.request
        source = request.sources[request.source_indexes[self._index]]
        return Source(source.topic, source.partition, request.offsets[self._index])

    @property
    def headers(self) -> list[tuple[str, bytes | None]]:
        """The headers of the message's record. Names may repeat."""
        return header_pairs(self._detail.headers)

    @property
    def sender(self) -> Address | None:
        """The actor that sent the message, if one did."""
        detail = self._detail
        return Address(detail.sender_type, detail.sender_id.decode()) if detail.sender_type else None

    @property
    def is_call(self) -> bool:
        """Whether a caller or an asking actor waits for `reply`."""
        return self._detail.call

    @property
    def timer_name(self) -> str:
        """The name of the timer that is due; empty for a message."""
        return self._detail.timer

    @property
    def method(self) -> str:
        """The method of the message, or for a reply the one that was asked; empty if there is none."""
        return self._detail.method

    @property
    def operation(self) -> Operation | None:
        """What has happened to the row of an `Input` with `rows`. "upsert" is a row whose connector does not say."""
        operation = dict(self.headers).get(OPERATION_HEADER)
        return cast(Operation, operation.decode()) if operation else None

    def old_row(self, as_type: Any = Any) -> Any:
        """Returns the row before an update or a delete, as far as the database has logged it, or None."""
        row, detail = dict(self.headers).get(OLD_ROW_HEADER), self._detail
        if not row:
            return None
        try:
            return decode_converted(as_type, row, detail, is_old_row=True)
        except InvalidMessageError as error:
            if not re.search("missing required field|Field required|got `null`|input_value=None", str(error)):
                raise
            raise InvalidMessageError(f"{error}; PostgreSQL logs more than an old row's key only with REPLICA IDENTITY FULL") from None

    def emit(self, topic: str, value: object, *, key: Key | EllipsisType | None = ..., headers: Headers = ()) -> None:
        """Writes a record to a topic. The key defaults to the actor's id. A value of None is a tombstone.

        For an `Output`, the key may also be a dict with the fields of its schema.
        """
        if not isinstance(topic, str) or not topic:
            raise UsageError('emit takes the name of a topic first, as in ctx.emit("alerts", value)')
        outputs = self._batch.actor.definition.output_options
        has_schema = bool(outputs) and any(output.topic == topic for output in outputs)
        bytes_at = ["/key"] if has_schema and isinstance(key, bytes) else []
        if isinstance(key, dict):
            if not has_schema:
                raise UsageError(f"a dict as a key needs a schema; declare outputs=[Output({topic!r})], or convert it with str()")
            key, bytes_at = encode_for_schema(key, "/key")
        if has_schema and value is not None:
            value, in_value = encode_for_schema(value, "/value")
            bytes_at += in_value
        raw_key = self._activation.id if key is ... else None if key is None else key_bytes(key)
        effect = self._add(pb.WORK_EFFECT_KIND_EMIT, topic, raw_key, value, header_messages(headers) if headers else None)
        if bytes_at:
            effect.bytes_at.extend(bytes_at)

    def send(self, to: Actor | str, id: str, message: object, *, method: str = "") -> None:
        """Sends a message to an actor of this application, and does not wait for it."""
        self._add(pb.WORK_EFFECT_KIND_SEND, *self._recipient(to, id, method), message).method = method

    def ask(self, to: Actor | str, id: str, message: object, *, tag: str = "", method: str = "") -> None:
        """Is `send`, but the outcome comes back with the tag, to the handler that `Actor.on_reply` declares."""
        name, raw_id = self._recipient(to, id, method)
        self._batch.reply_handler(name, method)
        if tag != "":
            self._check_name(tag, "a tag")
        effect = self._add(pb.WORK_EFFECT_KIND_ASK, name, raw_id, message)
        effect.tag, effect.method = tag, method

    def reply(self, value: object) -> None:
        """Sets the reply, which the caller gets after the commit. Without a caller it does nothing."""
        if self.is_call:
            if self._has_replied():
                raise UsageError("a handler can reply only once")
            if self._method:
                self._method.check(value)
            self._add(pb.WORK_EFFECT_KIND_REPLY, "", None, value)

    def timer(
        self, name: str, *, after: timedelta | float | None = None, at: datetime | None = None, payload: object = None, method: str = ""
    ) -> None:
        """Sets a durable timer, replacing this actor's timer of the same name.

        Its handler is `method`, which gets the payload as its message, or else the one that `Actor.on_timer` declares.
        """
        if after is not None and at is None:
            due_ms = self._batch.request.now_ms + duration_ms(after, "after")
        elif at is not None and after is None:
            due_ms = time_ms(at, "at")
        else:
            raise UsageError("a timer needs either after= or at=")
        self._check_name(name, "a timer's name")
        # A misspelled name fails now, not when the timer is due.
        if not method:
            self._batch.timer_handler(name)
        elif problem := self._batch.actor._method_problem(method):
            raise UsageError(problem)
        effect = self._add(pb.WORK_EFFECT_KIND_SET_TIMER, name, None, payload)
        effect.due_ms, effect.method = due_ms, method

    def cancel_timer(self, name: str) -> None:
        """Cancels a timer, if it is set."""
        self._check_name(name, "a timer's name")
        self._add(pb.WORK_EFFECT_KIND_CANCEL_TIMER, name, None, None)

    @property
    def _detail(self) -> pb.WorkDetail:
        return self._batch.details.get(self._index, _NO_DETAIL)

    def _has_replied(self) -> bool:
        return any(effect.kind == pb.WORK_EFFECT_KIND_REPLY for effect in self._effects)

    def _recipient(self, to: Actor | str, id: str, method: str) -> tuple[str, bytes]:
        name = to.name if isinstance(to, Actor) else to
        if name not in self._batch.types:
            raise UsageError(f"there is no actor type {name!r}; this application has {', '.join(self._batch.types)}")
        if problem := self._batch.types[name]._method_problem(method):
            raise UsageError(problem)
        raw_id = key_bytes(id)
        if not 0 < len(raw_id) <= self._batch.limits.id_bytes:
            raise LimitError(f"an actor's id must have 1 to {self._batch.limits.id_bytes} bytes, not {len(raw_id)}")
        return name, raw_id

    def _check_name(self, name: str, what: str) -> None:
        if not isinstance(name, str) or not 0 < len(name.encode()) <= self._batch.limits.timer_name_bytes:
            raise LimitError(f"{what} must be a str of 1 to {self._batch.limits.timer_name_bytes} bytes")

    def _add(
        self, kind: pb.WorkEffectKind, name: str, key: bytes | None, value: object, headers: list[Header] | None = None
    ) -> pb.WorkEffect:
        if not self._open:
            raise UsageError(_ENDED)
        limits = self._batch.limits
        if len(self._effects) >= limits.effects:
            raise LimitError(f"one message may cause {limits.effects} effects; send the rest of the work to this actor as a message")
        data = None if value is None else encode(value)
        size = len(key or b"") + len(data or b"")
        if headers:
            size += sum(len(header.key.encode()) + len(header.value) for header in headers)
        if size > limits.message_bytes:
            raise LimitError(f"the message has {size} bytes, and the limit is {limits.message_bytes}")
        effect = pb.WorkEffect(message=self._index, kind=kind, name=name, key=key, value=data, headers=headers)
        self._effects.append(effect)
        return effect


def key_bytes(key: str | bytes) -> bytes:
    if isinstance(key, str):
        return key.encode()
    if not isinstance(key, bytes):
        raise UsageError(f"an id or a key must be str or bytes, not {type(key).__name__}; convert it with str()")
    return key


def header_messages(headers: Headers) -> list[Header]:
    pairs = headers.items() if isinstance(headers, Mapping) else headers
    return [Header(key=name, value=value.encode() if isinstance(value, str) else value) for name, value in pairs]


def header_pairs(headers: Sequence[Header]) -> list[tuple[str, bytes | None]]:
    return [(header.key, header.value if header.HasField("value") else None) for header in headers]
