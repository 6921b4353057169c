"""Turns a WorkBatch into handler calls, and their outcomes into a WorkResult. The worker and the test driver both use it.

A batch splits into jobs, which may run concurrently. A job yields steps, one after the other. Whoever runs a step invokes `call`,
and then exactly one of `commit` and `fail`.
"""

import functools
import inspect
import itertools
import threading
import traceback
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from ._activation import Activation
from ._converted import decode_converted, reject_misread_columns
from ._proto import workers_pb2 as pb
from ._state import log
from .actor import Actor, Handler, Reply
from .context import Context
from .errors import EncodingError, InvalidMessageError, LimitError, PermanentError, RefusedError, UsageError
from .topics import OPERATION_HEADER

_FRAMING_BYTES = 16  # at least what tags, lengths and an empty WorkStop add to an entry of the result
_TRACEBACK_BYTES = 16 << 10
_ERROR_BYTES = 2 << 10
_SCHEMA_ID_BYTES = 5  # with the zero before it


@dataclass(frozen=True, slots=True)
class Limits:
    """WorkerLimits, with attributes that are faster to read. The defaults are those of a node."""

    state_bytes: int = 900 << 10
    message_bytes: int = 900 << 10
    effects: int = 10_000
    id_bytes: int = 1024
    timer_name_bytes: int = 256
    result_bytes: int = 8 << 20


class Batch:
    """The messages of one WorkBatch, and the result so far."""

    def __init__(self, request: pb.WorkBatch, types: Mapping[str, Actor], limits: Limits) -> None:
        self.request = request
        self.types = types
        self.limits = limits
        self.actor = types[request.type]
        self.details = {detail.message: detail for detail in request.details}
        self.timers_and_replies = {index for index, detail in self.details.items() if detail.timer or detail.response}
        self.converted = {index for index, detail in self.details.items() if _is_converted(detail)}
        """The messages whose JSON the node has made."""
        self.values: list[bytes | None] = list(request.values)
        for index, detail in self.details.items():
            if detail.null or (detail.timer and not self.values[index]):
                self.values[index] = None
        states, bounds = list(request.states), [0, *itertools.accumulate(request.counts)]
        self._activations = list(map(Activation, itertools.repeat(self.actor.state), request.ids, states, bounds, bounds[1:]))
        self.effects: list[pb.WorkEffect] = []
        self.errors: dict[int, BaseException] = {}
        self._progressed = False  # a message has been handled or has failed, which every result needs
        self.closed = False
        """Once set, no more steps begin. The cluster delivers the remaining messages again."""
        self.overdue = False
        """Once set, only the steps begin that are needed to handle or fail one message."""
        self._started = False
        self._failures: dict[int, pb.WorkStop] = {}
        self._free_bytes = limits.result_bytes - sum(map(len, states)) - _FRAMING_BYTES * len(bounds)
        self._lock = threading.Lock()

    def jobs(self) -> list[Job]:
        if self.actor.batch:
            return [self._rounds()]
        if self.actor.concurrency == 1:
            return [self._steps(self._activations)]
        return [self._steps([activation]) for activation in self._activations]

    def result(self) -> pb.WorkResult:
        """Returns the result, once all jobs have ended."""
        unhandled = [activation.next for activation in self._activations if activation.next < activation.end]
        return pb.WorkResult(
            batch_id=self.request.id,
            states=[activation.stored for activation in self._activations],
            effects=self.effects,
            stops=[self._failures.get(index) or pb.WorkStop(message=index) for index in unhandled],
        )

    def id_of(self, message: int) -> bytes:
        """Returns the id of the actor that a message is for."""
        return next(activation.id for activation in self._activations if message < activation.end)

    def message(self, handler: Handler, index: int) -> Any:
        """Returns a message as its handler takes it."""
        value = self.values[index]
        if index in self.converted and handler.annotation not in (bytes, bytes | None):
            detail = self.details[index]
            if detail.json_error:
                raise InvalidMessageError(f"the message has a schema id, and cannot be decoded: {detail.json_error}")
            return decode_converted(handler.annotation, detail.json or value, detail)
        try:
            message = handler.decode(value)
        except InvalidMessageError:
            if value and len(value) >= _SCHEMA_ID_BYTES and value[0] == 0:
                raise _NeedsJsonError(
                    "the message is not JSON, and may begin with a schema id. Nodes after 0.3.0 decode such records of input topics; "
                    "to get it unparsed, declare it as `bytes`"
                ) from None
            raise
        if value and index in self.details and self.details[index].headers and not isinstance(message, (bytes, str)):
            reject_misread_columns(message, value, self.details[index])
        return message

    def timer_handler(self, name: str) -> Handler:
        handlers = self.actor.timer_handlers
        if not handlers and not self.actor._takes_plain_messages:
            raise UsageError(f"the timer {name!r} has no handler; pass method=, or add one with @{self.actor.name}.on_timer({name!r})")
        if not handlers:
            return Handler(lambda *_: _warn_of_unhandled_timers(self.actor), lambda payload: payload)
        if handler := handlers.get(name) or handlers.get(None):
            return handler
        raise UsageError(f"the timer {name!r} has no handler; add one with @{self.actor.name}.on_timer({name!r})")

    def reply_handler(self, asked: str, method: str) -> Handler:
        if handler := self.actor.reply_handlers.get(f"{asked}.{method}") or self.actor.reply_handlers.get(asked):
            return handler
        raise UsageError(f"replies from {asked} have no handler; add one with @{self.actor.name}.on_reply({asked!r})")

    def reserve(self, size: int) -> None:
        """Accounts for growth of the result."""
        with self._lock:
            if size > self._free_bytes:
                raise _ResultFullError(f"the state and the effects of one message exceed {self.limits.result_bytes} bytes")
            self._free_bytes -= size
            self._progressed = True

    def fail(self, activation: Activation, error: BaseException) -> None:
        """Records that an actor's next message has raised. Unless it was refused, the actor handles no more of this batch."""
        index = activation.next
        try:
            if isinstance(error, _ResultFullError) and self._progressed:
                self.closed = True
            elif isinstance(error, RefusedError):
                refusal = pb.WorkEffect(message=index, kind=pb.WORK_EFFECT_KIND_REFUSE, value=_clip(str(error), _ERROR_BYTES).encode())
                self.reserve(_size([refusal]))
                self.effects.append(refusal)
                activation.next += 1
            else:
                failure = _failure(index, error)
                self.reserve(failure.ByteSize())
                self._failures[index], self.errors[index] = failure, error
                activation.stopped = True
        except _ResultFullError:
            self.closed = True

    def _steps(self, activations: list[Activation]) -> Job:
        for activation in activations:
            while activation.next < activation.end and not (activation.stopped or self.closed or (self.overdue and self._started)):
                self._started = True
                yield MessageStep(self, activation)

    def _continues(self) -> bool:
        return not (self.closed or (self.overdue and self._progressed))

    def _rounds(self) -> Job:
        """Yields the steps of a batch handler. Timers and replies go to their own handlers, in their place among an actor's messages."""
        active = self._activations
        while self._continues() and (active := [each for each in active if each.next < each.end and not each.stopped]):
            messages: list[tuple[Activation, int]] = []
            for activation in active:
                if activation.next in self.timers_and_replies and self._continues():
                    yield MessageStep(self, activation)
                    continue
                for index in range(activation.next, activation.next + 1 if self.actor.distinct else activation.end):
                    if index in self.timers_and_replies:
                        break
                    messages.append((activation, index))
            yield from self._bisect(messages)

    def _bisect(self, messages: list[tuple[Activation, int]]) -> Job:
        """Yields one step for all messages, and if that fails, steps for their halves, until the failing ones are alone."""
        messages = [message for message in messages if not message[0].stopped]
        if messages and self._continues():
            step = GroupStep(self, messages)
            yield step
            if step.failed and len(messages) > 1:
                yield from self._bisect(messages[: len(messages) // 2])
                yield from self._bisect(messages[len(messages) // 2 :])


class MessageStep:
    """A handler call for an actor's next message, timer or reply."""

    __slots__ = ("_context",)

    def __init__(self, batch: Batch, activation: Activation) -> None:
        self._context: Context[Any] = Context(batch, activation, activation.next)

    def call(self) -> Any:
        context = self._context
        batch, index = context._batch, context._index
        if index not in batch.details and batch.actor._takes_plain_messages:  # the usual case
            return batch.actor.handler.function(context, batch.message(batch.actor.handler, index))
        detail = context._detail
        if not detail.response and (detail.method or not detail.timer):
            handler = batch.actor._handler_of(detail.method)
            context._method = handler.method
            return handler.function(context, batch.message(handler, index)) if handler.takes_value else handler.function(context)
        value = batch.values[index]
        if detail.timer:
            handler = batch.timer_handler(detail.timer)
            return handler.function(context, handler.decode(value)) if handler.takes_value else handler.function(context)
        handler = batch.reply_handler(detail.sender_type, detail.method)
        if detail.failed:
            return handler.function(context, Reply(detail.tag, None, (value or b"").decode(errors="replace")))
        return handler.function(context, Reply(detail.tag, handler.decode(value) if value else None, None))

    def commit(self, returned: object) -> None:
        context = self._context
        batch, activation, effects = context._batch, context._activation, context._effects
        try:
            method = context._method
            if returned is not None:
                if not method or inspect.isawaitable(returned):
                    raise _returned_value(returned)
                if method.returns_none:
                    raise UsageError(f"{method.name} has returned a value, and its return type is None; declare the type of its reply")
                context.reply(returned)
            elif method and context.is_call and not context._has_replied():
                method.check(None)
            context._open = False
            state = activation.prepare(batch.limits.state_bytes)
            batch.reserve(len(state) - len(activation.stored) + (_size(effects) if effects else 0))
        except Exception as error:
            self.fail(error)
        else:
            activation.stored = state
            activation.next += 1
            batch.effects.extend(effects)

    def fail(self, error: BaseException) -> None:
        self._context._open = False
        self._context._activation.roll_back()
        self._context._batch.fail(self._context._activation, error)


class GroupStep:
    """A call of a batch handler. It succeeds or fails for all of its messages."""

    def __init__(self, batch: Batch, messages: list[tuple[Activation, int]]) -> None:
        self.failed = False
        self._batch = batch
        self._contexts: list[Context[Any]] = [Context(batch, activation, index) for activation, index in messages]
        self._last = dict(messages)

    def call(self) -> Any:
        handler, message = self._batch.actor.handler, self._batch.message
        if self._batch.details:
            for context in self._contexts:
                self._batch.actor._handler_of(context.method)  # a node has checked that, but the test driver has not
        return handler.function(list(self._contexts), [message(handler, context._index) for context in self._contexts])

    def commit(self, returned: object) -> None:
        self._close()
        effects = [effect for context in self._contexts for effect in context._effects]
        try:
            if returned is not None:
                raise _returned_value(returned)
            states = [activation.prepare(self._batch.limits.state_bytes) for activation in self._last]
            self._batch.reserve(sum(map(len, states)) - sum(len(activation.stored) for activation in self._last) + _size(effects))
        except Exception as error:
            self.fail(error)
        else:
            for (activation, index), state in zip(self._last.items(), states, strict=True):
                activation.stored, activation.next = state, index + 1
            self._batch.effects.extend(effects)

    def fail(self, error: BaseException) -> None:
        self._close()
        self.failed = True
        for activation in self._last:
            activation.roll_back()
        if len(self._contexts) == 1:
            self._batch.fail(self._contexts[0]._activation, error)

    def _close(self) -> None:
        for context in self._contexts:
            context._open = False


Step = MessageStep | GroupStep
Job = Iterator[Step]


class _ResultFullError(LimitError):
    pass


class _NeedsJsonError(InvalidMessageError):
    pass


def _is_converted(detail: pb.WorkDetail) -> bool:
    return bool(detail.json or detail.json_error) or any(header.key == OPERATION_HEADER for header in detail.headers)


def _size(effects: list[pb.WorkEffect]) -> int:
    return sum(map(pb.WorkEffect.ByteSize, effects)) + _FRAMING_BYTES * len(effects)


def _returned_value(value: object) -> UsageError:
    return UsageError(f"the handler returned a {type(value).__name__}, which would be lost; use ctx.reply, ctx.emit or ctx.state")


def _failure(index: int, error: BaseException) -> pb.WorkStop:
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next  # begin at the user's code
    report = traceback.TracebackException(type(error), error, frames)
    needs_json = isinstance(error, _NeedsJsonError)
    kind = (InvalidMessageError if needs_json else type(error)).__name__
    return pb.WorkStop(
        message=index,
        error=_clip(f"{kind}: {report}", _ERROR_BYTES),
        error_type=kind,
        needs_json=needs_json,
        traceback=_clip("".join(report.format()), _TRACEBACK_BYTES),
        permanent=isinstance(error, (PermanentError, EncodingError, LimitError, UsageError)),
        undecodable=isinstance(error, InvalidMessageError),
    )


def _clip(text: str, limit: int) -> str:
    """Returns valid UTF-8 of at most `limit` bytes, with the middle left out."""
    data, half = text.encode(errors="backslashreplace"), limit // 2 - 3
    return (data if len(data) <= limit else data[:half] + b" ... " + data[-half:]).decode(errors="ignore")


@functools.cache
def _warn_of_unhandled_timers(actor: Actor) -> None:
    log.warning("the timers of %s fire without effect; add a handler with @%s.on_timer", actor.name, actor.name)
