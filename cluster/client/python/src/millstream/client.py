"""Calls actors and reads their state."""

import functools
import threading
import time
import uuid
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Any, TypeVar, overload

import grpc
from google.protobuf.message import Message

from ._codec import decoder, encode
from ._proto import actors_pb2 as pb
from ._times import duration_ms, from_ms
from ._transport import Nodes, backoff, server_error
from .actor import Actor
from .errors import ServerError, UsageError
from .security import Security

T = TypeVar("T")
M = TypeVar("M", bound=Message)

# A node that has not responded after this long may be frozen or cut off, so the next one is tried.
_ATTEMPT_SECONDS = 10.0
_FROM_THE_ACTOR = ("ACTOR_FAILED", "INVALID_RECORD", "REQUEST_ID_REUSED")
_NOT_DELIVERED = ("APPLICATION_IS_NOT_RUNNING", "TOO_MANY_CALLS", "THROTTLING_QUOTA_EXCEEDED")

_decoder: Callable[[Any, str], Callable[[bytes | None], Any]] = functools.lru_cache(256)(decoder)


class Client:
    """A client for the actors of one application, in any language. It is safe for use by many threads.

    `address` and `security` are those of `App.run`. Requests are retried until `timeout`, and then raise ServerError.
    """

    def __init__(
        self, app: str, address: str | Sequence[str] | None = None, *, security: Security | None = None, timeout: timedelta | float = 30
    ) -> None:
        if not isinstance(app, str) or ":" in app:
            raise UsageError('the name of the application comes first, as in Client("bank", "localhost:7070")')
        self._app = app
        self._nodes = Nodes(address, security)
        self._timeout = duration_ms(timeout, "timeout") / 1000
        self._channels: dict[str, grpc.Channel] = {}
        self._lock = threading.Lock()

    @overload
    def call(self, actor: Actor | str, id: str, message: object, *, reply: type[T], request_id: str | None = None) -> T: ...
    @overload
    def call(self, actor: Actor | str, id: str, message: object, *, reply: Any = ..., request_id: str | None = None) -> Any: ...
    def call(self, actor: Actor | str, id: str, message: object, *, reply: Any = Any, request_id: str | None = None) -> Any:
        """Delivers a message once, and returns the committed reply: as the type `reply`, or else as plain JSON or None.

        Repeating a call with the same `request_id` has no second effect, and returns the same reply.
        """
        decode = _decoder(reply, "the reply")
        request = pb.CallActorRequest(actor=self._address(actor, id), message=encode(message), request_id=request_id or uuid.uuid4().hex)
        data = self._request("CallActor", request, pb.CallActorResponse).reply
        return data if reply is bytes else decode(data or None)

    def send(self, actor: Actor | str, id: str, message: object, *, request_id: str | None = None) -> None:
        """Delivers a message once. It returns when the message is durable, and does not wait for the handler."""
        request = pb.SendToActorRequest(actor=self._address(actor, id), message=encode(message), request_id=request_id or uuid.uuid4().hex)
        self._request("SendToActor", request, pb.SendToActorResponse)

    @overload
    def state(self, actor: Actor | str, id: str, as_type: type[T]) -> T | None: ...
    @overload
    def state(self, actor: Actor | str, id: str, as_type: Any = ...) -> Any: ...
    def state(self, actor: Actor | str, id: str, as_type: Any = Any) -> Any:
        """Returns the committed state, or None. Its type is `as_type`, or else that of an Actor's state, or else plain JSON."""
        decode = actor.state.decode if as_type is Any and isinstance(actor, Actor) and actor.state else _decoder(as_type, "the state")
        snapshot = self._snapshot(actor, id)
        return decode(snapshot.state) if snapshot.HasField("state") else None

    def timers(self, actor: Actor | str, id: str) -> dict[str, datetime]:
        """Returns when each pending timer of an actor is due."""
        return {timer.name: from_ms(timer.due_ms) for timer in self._snapshot(actor, id).timers}

    def close(self) -> None:
        """Closes the connections."""
        with self._lock:
            while self._channels:
                self._channels.popitem()[1].close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _address(self, actor: Actor | str, id: str) -> pb.ActorAddress:
        if not isinstance(id, str):
            raise UsageError(f"an actor's id must be a str, not {type(id).__name__}")
        return pb.ActorAddress(app=self._app, type=actor.name if isinstance(actor, Actor) else actor, id=id)

    def _snapshot(self, actor: Actor | str, id: str) -> pb.ActorSnapshot:
        return self._request("GetActorState", pb.GetActorStateRequest(actor=self._address(actor, id)), pb.GetActorStateResponse).actor

    def _channel(self, address: str) -> grpc.Channel:
        with self._lock:
            if address not in self._channels:
                self._channels[address] = self._nodes.channel(address)
            return self._channels[address]

    def _request(self, method: str, request: Message, response: type[M]) -> M:
        deadline, delays, maybe_delivered = time.monotonic() + self._timeout, backoff(1), False
        while True:
            address = self._nodes.current
            invoke = self._channel(address).unary_unary(
                "/millstream.api.v1.Actors/" + method, type(request).SerializeToString, response.FromString
            )
            try:
                return invoke(
                    request, timeout=min(deadline - time.monotonic(), _ATTEMPT_SECONDS), metadata=self._nodes.security._metadata()
                )
            except grpc.RpcError as status:
                error = server_error(status, address)
            if error.code in _FROM_THE_ACTOR:
                maybe_delivered = False
            elif error.retryable and error.code not in _NOT_DELIVERED:
                maybe_delivered = True
            retry, delay = maybe_delivered if error.code == "APPLICATION_IS_NOT_RUNNING" else error.retryable, next(delays)
            if retry:
                self._nodes.failed(address)
            if not retry or time.monotonic() + delay >= deadline:
                break
            time.sleep(delay)
        if maybe_delivered:
            error = ServerError("REQUEST_TIMED_OUT", f"the outcome is unknown: {error}", retryable=True)
        error.request_id = getattr(request, "request_id", None)
        raise error
