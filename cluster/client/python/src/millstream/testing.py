"""Runs an application's handlers without a server, in fake time."""

import asyncio
import heapq
import inspect
import itertools
import weakref
from collections import Counter, defaultdict, deque
from collections.abc import Coroutine, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

from ._batch import Batch, Limits
from ._codec import decoder, encode
from ._format import state_decoder
from ._inputs import InputReader
from ._proto import workers_pb2 as pb
from ._replies import reply_decoder
from ._times import duration_ms, from_ms, time_ms
from .actor import Actor
from .app import App
from .context import Address, Headers, Key, header_messages, header_pairs, key_bytes
from .errors import InvalidMessageError, LimitError, MillstreamError, ServerError, UsageError

__all__ = ["Driver", "Failure", "Record"]

_START = datetime(2025, 1, 1, tzinfo=UTC)
_EXPIRY = ""  # in place of a timer's name
_MAX_TIMERS = 1000  # pending for one actor, as on a node
_MAX_HOPS = 10_000
_METHOD_HEADER = "ms-method"


class Record(NamedTuple):
    """A record that a handler has emitted."""

    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


class Failure(NamedTuple):
    """A message that was skipped or became a dead letter."""

    actor: Address
    value: bytes | None
    error: BaseException


@dataclass
class _Message:
    to: Address
    value: bytes | None
    timestamp_ms: int
    detail: pb.WorkDetail = field(default_factory=pb.WorkDetail)
    topic: str = ""
    offset: int = -1
    from_client: bool = False
    hops: int = 0
    attempts: int = 0
    done: bool = False
    reply: bytes | ServerError = b""


class Driver:
    """Does for an application what the cluster does. Each method returns once all messages that it causes are handled.

    Messages and states are encoded as in a worker. Attempts follow each other without backoff, and handlers never time out. With
    on_error="fail" the handler's exception is raised to the test, and the message is dropped.
    """

    def __init__(self, app: App, *, start: datetime = _START) -> None:
        for actor in app.types.values():
            actor._check_complete()
        self.app = app
        """Assign another version of the application to continue with the same states and timers."""
        self.skipped: list[Failure] = []
        self.dead_letters: list[Failure] = []
        self._now_ms = time_ms(start, "start")
        self._states: dict[Address, bytes] = {}
        self._mailboxes: dict[Address, deque[_Message]] = {}
        self._retrying: set[Address] = set()
        self._timers: defaultdict[Address, dict[str, tuple[int, bytes, str]]] = defaultdict(dict)
        self._schedule: list[tuple[int, Address, str]] = []  # a heap, which also has timers that were replaced or cancelled
        self._outputs: defaultdict[str, list[Record]] = defaultdict(list)
        self._offsets: Counter[str] = Counter()
        self._readers: defaultdict[tuple[str, str], InputReader] = defaultdict(InputReader)
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def now(self) -> datetime:
        """The fake time."""
        return from_ms(self._now_ms)

    def publish(self, topic: str, key: Key | None, value: object, *, headers: Headers = (), timestamp: datetime | None = None) -> None:
        """Writes a record to an input topic. Give a key or value with a schema as what it decodes to, and a row as its change event."""
        self.publish_all(topic, [(key, value)], headers=headers, timestamp=timestamp)

    def publish_all(
        self, topic: str, records: Iterable[tuple[Key | None, object]], *, headers: Headers = (), timestamp: datetime | None = None
    ) -> None:
        """Writes (key, value) pairs to an input topic, so that a batch handler gets them together."""
        inputs = sorted({name for actor in self.app.types.values() for name in actor.definition.inputs})
        if topic not in inputs:
            raise UsageError(f"no actor type reads {topic!r}; the inputs are {inputs}")
        timestamp_ms = time_ms(timestamp, "timestamp") if timestamp else self._now_ms
        pairs = header_pairs(header_messages(headers))
        for key, value in records:
            raw_key = None if key is None else encode(key) if isinstance(key, dict) else _id(key).encode()
            self._route(topic, Record(raw_key, None if value is None else encode(value), pairs), timestamp_ms, 0)
        self._settle()

    def send(self, actor: Actor | str, id: str, message: object, *, method: str = "") -> None:
        """Is `Client.send`."""
        self._enqueue(_Message(self._address(actor, id), encode(message), self._now_ms, pb.WorkDetail(method=method), from_client=True))
        self._settle()

    def call(self, actor: Actor | str, id: str, message: object, *, reply: Any = Any, method: str = "") -> Any:
        """Is `Client.call`."""
        reply = actor._reply_type(method) if reply is Any and isinstance(actor, Actor) else reply
        call = _Message(self._address(actor, id), encode(message), self._now_ms, pb.WorkDetail(call=True, method=method), from_client=True)
        self._enqueue(call)
        self._settle()
        if not call.done:
            raise ServerError("REQUEST_TIMED_OUT", "the actor is retrying a message; advance() makes the next attempt", retryable=True)
        if isinstance(call.reply, ServerError):
            raise call.reply
        return reply_decoder(reply)(call.reply)

    def advance(self, duration: timedelta | float) -> None:
        """Moves the time forward. Timers fire and actors expire, each at its own time; on_error="retry" makes another attempt."""
        until_ms = self._now_ms + duration_ms(duration, "the duration")
        if until_ms < self._now_ms:
            raise UsageError("time cannot go back")
        self._retrying.clear()
        self._settle()
        while self._schedule and self._schedule[0][0] <= until_ms:
            self._now_ms, address, name = heapq.heappop(self._schedule)
            timers = self._timers[address]
            if name not in timers or timers[name][0] != self._now_ms:
                continue
            _, payload, method = timers.pop(name)
            if name != _EXPIRY:
                self._enqueue(_Message(address, payload, self._now_ms, pb.WorkDetail(timer=name, method=method)))
                self._settle()
            elif not timers and address not in self._mailboxes:
                self._states.pop(address, None)
        self._now_ms = until_ms

    def state(self, actor: Actor | str, id: str, as_type: Any = None) -> Any:
        """Returns a copy of an actor's state, or None. Its type is `as_type`, or else the declared one."""
        address = self._address(actor, id)
        codec, stored = self.app.types[address.type].state, self._states.get(address)
        decode = codec.decode if codec and as_type is None else state_decoder(as_type or Any)
        return decode(stored) if stored else None

    def timers(self, actor: Actor | str, id: str) -> dict[str, datetime]:
        """Is `Client.timers`."""
        return {name: from_ms(due_ms) for name, (due_ms, *_) in self._timers[self._address(actor, id)].items() if name != _EXPIRY}

    def records(self, topic: str) -> list[Record]:
        """Returns all records emitted to a topic so far."""
        return list(self._outputs[topic])

    def emitted(self, topic: str, as_type: Any = Any) -> list[tuple[str | None, Any]]:
        """Returns `records` as decoded (key, value) pairs."""
        decode = decoder(as_type, "the record")
        return [(None if key is None else key.decode(), None if value is None else decode(value)) for key, value, _ in self._outputs[topic]]

    def _address(self, actor: Actor | str, id: str) -> Address:
        name = actor.name if isinstance(actor, Actor) else actor
        if name not in self.app.types:
            raise UsageError(f"there is no actor type {name!r}; this application has {', '.join(self.app.types)}")
        return Address(name, _id(id))

    def _route(self, topic: str, record: Record, timestamp_ms: int, hops: int) -> None:
        for actor in self.app.types.values():
            if topic in actor.definition.inputs:
                self._deliver(actor, topic, record, timestamp_ms, hops)
        self._offsets[topic] += 1

    def _deliver(self, actor: Actor, topic: str, record: Record, timestamp_ms: int, hops: int) -> None:
        options = next((each for each in actor.definition.input_options if each.topic == topic), pb.WorkerInput())
        try:
            deliveries = self._readers[actor.name, topic].read(options, record.key, record.value)
        except InvalidMessageError as error:  # there is no actor to block
            failures = self.skipped if actor.definition.on_error == pb.WORKER_ERROR_POLICY_SKIP else self.dead_letters
            failures.append(Failure(Address(actor.name, ""), record.value, error))
            return
        named = dict(record.headers).get(_METHOD_HEADER) if actor.definition.methods else None
        method = options.method or (named or b"").decode()
        headers = [header for header in record.headers if header[0] != _METHOD_HEADER or not actor.definition.methods]
        for id, value, added in deliveries:
            detail = pb.WorkDetail(headers=header_messages(headers + added), method=method)
            self._enqueue(_Message(Address(actor.name, id), value, timestamp_ms, detail, topic, self._offsets[topic], hops=hops))

    def _enqueue(self, message: _Message) -> None:
        if message.hops > _MAX_HOPS:
            raise MillstreamError(f"a chain of {_MAX_HOPS} messages has not ended: actors seem to message each other for ever")
        if not message.topic:
            message.topic = f"{self.app.name}-mailbox.{message.to.type}-repartition"
            message.offset = self._offsets[message.topic]
            self._offsets[message.topic] += 1
        self._mailboxes.setdefault(message.to, deque()).append(message)

    def _settle(self) -> None:
        while ready := [address for address in self._mailboxes if address not in self._retrying and address.type in self.app.types]:
            actor = self.app.types[ready[0].type]
            waiting = (message for address in ready if address.type == actor.name for message in self._mailboxes[address])
            messages = list(itertools.islice(waiting, actor.definition.max_batch))
            batch = Batch(self._request(messages), self.app.types, Limits())
            self._run(batch)
            self._apply(batch, messages)

    def _request(self, messages: list[_Message]) -> pb.WorkBatch:
        request = pb.WorkBatch(type=messages[0].to.type, now_ms=self._now_ms)
        for address, count in Counter(message.to for message in messages).items():
            request.ids.append(address.id.encode())
            request.states.append(self._states.get(address, b""))
            request.counts.append(count)
        for index, message in enumerate(messages):
            request.values.append(message.value or b"")
            request.timestamps_ms.append(message.timestamp_ms)
            request.sources.add(topic=message.topic)
            request.source_indexes.append(index)
            request.offsets.append(message.offset)
            request.details.add(message=index, null=message.value is None).MergeFrom(message.detail)
        return request

    def _run(self, batch: Batch) -> None:
        for step in itertools.chain.from_iterable(batch.jobs()):
            try:
                returned = step.call()
                step.commit(self._await(returned) if batch.actor.is_async and inspect.iscoroutine(returned) else returned)
            except (Exception, SystemExit) as error:
                step.fail(error)

    def _await(self, coroutine: Coroutine[Any, Any, object]) -> object:
        if self._loop is None:
            self._loop = asyncio.new_event_loop()
            weakref.finalize(self, self._loop.close)
        with ThreadPoolExecutor(1) as other:  # in an async test or a notebook, this thread already runs a loop
            return other.submit(self._loop.run_until_complete, coroutine).result()

    def _apply(self, batch: Batch, messages: list[_Message]) -> None:
        result = batch.result()
        self._states.update(zip(dict.fromkeys(message.to for message in messages), result.states, strict=True))
        stops = {messages[stop.message].to: stop.message for stop in result.stops}
        effects = defaultdict(list)
        for effect in result.effects:
            effects[effect.message].append(effect)
        for index, message in enumerate(messages):
            if index < stops.get(message.to, len(messages)):
                for effect in effects[index]:
                    self._apply_effect(effect, message)
                self._finish(message)
        for stop in result.stops:
            if stop.error:
                self._apply_failure(stop, messages[stop.message], batch.errors[stop.message])

    def _apply_effect(self, effect: pb.WorkEffect, cause: _Message) -> None:
        value = effect.value if effect.HasField("value") else None
        match effect.kind:
            case pb.WORK_EFFECT_KIND_EMIT:
                record = Record(effect.key if effect.HasField("key") else None, value, header_pairs(effect.headers))
                self._outputs[effect.name].append(record)
                self._route(effect.name, record, cause.timestamp_ms, cause.hops + 1)
            case pb.WORK_EFFECT_KIND_SEND | pb.WORK_EFFECT_KIND_ASK:
                detail = pb.WorkDetail(call=effect.kind == pb.WORK_EFFECT_KIND_ASK, tag=effect.tag, method=effect.method)
                self._forward(cause, Address(effect.name, effect.key.decode()), value, detail)
            case pb.WORK_EFFECT_KIND_REPLY:
                cause.reply = effect.value
            case pb.WORK_EFFECT_KIND_REFUSE:
                cause.reply = ServerError("ACTOR_FAILED", "refused: " + effect.value.decode())
            case pb.WORK_EFFECT_KIND_SET_TIMER:
                self._set_timer(cause.to, effect.name, max(effect.due_ms, self._now_ms + 1), effect.value, effect.method)
            case pb.WORK_EFFECT_KIND_CANCEL_TIMER:
                self._timers[cause.to].pop(effect.name, None)

    def _apply_failure(self, stop: pb.WorkStop, message: _Message, error: BaseException) -> None:
        definition = self.app.types[message.to.type].definition
        if definition.fail_calls and message.from_client and message.detail.call and not stop.undecodable:
            message.reply = ServerError("ACTOR_FAILED", stop.error)
            self._finish(message)
            return
        message.attempts += 1
        if message.attempts < definition.attempts and not stop.permanent:
            return
        rejected = stop.undecodable and message.from_client  # a client's mistake never reaches the error policy
        if definition.on_error == pb.WORKER_ERROR_POLICY_RETRY and not rejected:
            self._retrying.add(message.to)
            return
        message.reply = ServerError("INVALID_RECORD" if rejected else "ACTOR_FAILED", stop.error)
        self._finish(message)
        if rejected and message.detail.call:
            return
        if rejected or definition.on_error == pb.WORKER_ERROR_POLICY_DEAD_LETTER:
            self.dead_letters.append(Failure(message.to, message.value, error))
        elif definition.on_error == pb.WORKER_ERROR_POLICY_SKIP:
            self.skipped.append(Failure(message.to, message.value, error))
        else:
            raise error

    def _finish(self, message: _Message) -> None:
        message.done = True
        self._mailboxes[message.to].popleft()
        if not self._mailboxes[message.to]:
            del self._mailboxes[message.to]
        if expire_after_ms := self.app.types[message.to.type].definition.expire_after_ms:
            self._set_timer(message.to, _EXPIRY, self._now_ms + expire_after_ms, b"")
        if message.detail.call and not message.from_client:
            asker, reply = Address(message.detail.sender_type, message.detail.sender_id.decode()), message.reply
            detail = pb.WorkDetail(
                response=True, tag=message.detail.tag, method=message.detail.method, failed=isinstance(reply, ServerError)
            )
            self._forward(
                message, asker, reply.message.removeprefix("refused: ").encode() if isinstance(reply, ServerError) else reply, detail
            )

    def _forward(self, cause: _Message, to: Address, value: bytes | None, detail: pb.WorkDetail) -> None:
        detail.sender_type, detail.sender_id = cause.to.type, cause.to.id.encode()
        self._enqueue(_Message(to, value, cause.timestamp_ms, detail, hops=cause.hops + 1))

    def _set_timer(self, address: Address, name: str, due_ms: int, payload: bytes, method: str = "") -> None:
        timers = self._timers[address]
        timers[name] = (due_ms, payload, method)
        heapq.heappush(self._schedule, (due_ms, address, name))
        if len(timers) - (_EXPIRY in timers) > _MAX_TIMERS:
            raise LimitError(f"an actor may have {_MAX_TIMERS} pending timers")


def _id(id: str | bytes) -> str:
    raw = key_bytes(id)
    if not 0 < len(raw) <= Limits().id_bytes:
        raise LimitError(f"an actor's id must have 1 to {Limits().id_bytes} bytes, not {len(raw)}")
    return raw.decode()
