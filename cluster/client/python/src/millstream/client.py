"""Calls actors and reads their state."""

import asyncio
import functools
import threading
import time
import uuid
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Any, TypeVar, overload

import grpc
import grpc.aio
from google.protobuf.message import Message

from ._codec import encode
from ._format import state_decoder
from ._proto import actors_pb2 as pb
from ._replies import reply_decoder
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

_decoder: Callable[[Any], Callable[[bytes], Any]] = functools.lru_cache(256)(reply_decoder)


class _BaseClient:
    """What both clients do before a request and after its response."""

    def __init__(self, app: str, address: str | Sequence[str] | None, security: Security | None, timeout: timedelta | float) -> None:
        if not isinstance(app, str) or ":" in app:
            raise UsageError(f'the name of the application comes first, as in {type(self).__name__}("bank", "localhost:7070")')
        self._app = app
        self._nodes = Nodes(address, security)
        self._timeout = duration_ms(timeout, "timeout") / 1000

    def _call(self, actor: Actor | str, id: str, message: object, reply: Any, request_id: str | None, method: str) -> _Request[Any]:
        reply = actor._reply_type(method) if reply is Any and isinstance(actor, Actor) else reply
        decode = _decoder(reply)

        def result(response: pb.CallActorResponse) -> Any:
            return decode(response.reply)

        to = self._address(actor, id, method)
        request = pb.CallActorRequest(actor=to, message=encode(message), request_id=request_id or uuid.uuid4().hex)
        return _Request(self, "CallActor", request, pb.CallActorResponse, result)

    def _send(self, actor: Actor | str, id: str, message: object, request_id: str | None, method: str) -> _Request[None]:
        to = self._address(actor, id, method)
        request = pb.SendToActorRequest(actor=to, message=encode(message), request_id=request_id or uuid.uuid4().hex)
        return _Request(self, "SendToActor", request, pb.SendToActorResponse, lambda _: None)

    def _state(self, actor: Actor | str, id: str, as_type: Any) -> _Request[Any]:
        decode = actor.state.decode if as_type is Any and isinstance(actor, Actor) and actor.state else state_decoder(as_type)
        return self._snapshot(actor, id, lambda snapshot: decode(snapshot.state) if snapshot.HasField("state") else None)

    def _timers(self, actor: Actor | str, id: str) -> _Request[dict[str, datetime]]:
        return self._snapshot(actor, id, lambda snapshot: {timer.name: from_ms(timer.due_ms) for timer in snapshot.timers})

    def _snapshot(self, actor: Actor | str, id: str, result: Callable[[pb.ActorSnapshot], T]) -> _Request[T]:
        request = pb.GetActorStateRequest(actor=self._address(actor, id))
        return _Request(self, "GetActorState", request, pb.GetActorStateResponse, lambda response: result(response.actor))

    def _address(self, actor: Actor | str, id: str, method: str = "") -> pb.ActorAddress:
        if not isinstance(id, str):
            raise UsageError(f"an actor's id must be a str, not {type(id).__name__}")
        name = actor.name if isinstance(actor, Actor) else actor
        return pb.ActorAddress(app=self._app, type=f"{name}.{method}" if method else name, id=id)


class _Request[T]:
    """One request and its attempts. It decides when to retry, and leaves the waiting to its client."""

    def __init__(self, client: _BaseClient, method: str, message: Message, response: type[M], result: Callable[[M], T]) -> None:
        self.result: Callable[[Any], T] = result
        self._nodes = client._nodes
        self._path = "/millstream.api.v1.Actors/" + method
        self._message = message
        self._parse = response.FromString
        self._deadline = time.monotonic() + client._timeout
        self._delays = backoff(1)
        self._maybe_delivered = False

    def attempt(self, channel: grpc.Channel | grpc.aio.Channel) -> Any:
        """Returns the response, or with a channel of asyncio an awaitable of it."""
        invoke = channel.unary_unary(self._path, type(self._message).SerializeToString, self._parse)
        timeout = min(self._deadline - time.monotonic(), _ATTEMPT_SECONDS)
        return invoke(self._message, timeout=timeout, metadata=self._nodes.security._metadata())

    def delay_after(self, status: grpc.RpcError, address: str) -> float:
        """Returns the seconds until the next attempt, or raises ServerError if there is none."""
        error = server_error(status, address)
        if error.blocked:
            error.request_id = getattr(self._message, "request_id", None)
            raise error from None
        if error.code in _FROM_THE_ACTOR:
            self._maybe_delivered = False
        elif error.retryable and error.code not in _NOT_DELIVERED:
            self._maybe_delivered = True
        retry = self._maybe_delivered if error.code == "APPLICATION_IS_NOT_RUNNING" else error.retryable
        if retry:
            self._nodes.failed(address)
            delay = next(self._delays)
            if time.monotonic() + delay < self._deadline:
                return delay
        if self._maybe_delivered:
            error = ServerError("REQUEST_TIMED_OUT", f"the outcome is unknown: {error}", retryable=True)
        error.request_id = getattr(self._message, "request_id", None)
        raise error from None


class Client(_BaseClient):
    """A client for the actors of one application, in any language. It is safe for use by many threads.

    `address` and `security` are those of `App.run`. Requests are retried until `timeout`, and then raise ServerError.
    """

    def __init__(
        self, app: str, address: str | Sequence[str] | None = None, *, security: Security | None = None, timeout: timedelta | float = 30
    ) -> None:
        super().__init__(app, address, security, timeout)
        self._channels: dict[str, grpc.Channel] = {}
        self._lock = threading.Lock()

    @overload
    def call(
        self, actor: Actor | str, id: str, message: object, *, reply: type[T], request_id: str | None = None, method: str = ""
    ) -> T: ...
    @overload
    def call(
        self, actor: Actor | str, id: str, message: object, *, reply: Any = ..., request_id: str | None = None, method: str = ""
    ) -> Any: ...
    def call(
        self, actor: Actor | str, id: str, message: object, *, reply: Any = Any, request_id: str | None = None, method: str = ""
    ) -> Any:
        """Delivers a message once, and returns the committed reply: as the type `reply`, or that of an Actor's method, or plain JSON.

        Repeating a call with the same `request_id` has no second effect, and returns the same reply.
        """
        return self._run(self._call(actor, id, message, reply, request_id, method))

    def send(self, actor: Actor | str, id: str, message: object, *, request_id: str | None = None, method: str = "") -> None:
        """Delivers a message once. It returns when the message is durable, and does not wait for the handler."""
        self._run(self._send(actor, id, message, request_id, method))

    @overload
    def state(self, actor: Actor | str, id: str, as_type: type[T]) -> T | None: ...
    @overload
    def state(self, actor: Actor | str, id: str, as_type: Any = ...) -> Any: ...
    def state(self, actor: Actor | str, id: str, as_type: Any = Any) -> Any:
        """Returns the committed state, or None. Its type is `as_type`, or else that of an Actor's state, or else plain JSON."""
        return self._run(self._state(actor, id, as_type))

    def timers(self, actor: Actor | str, id: str) -> dict[str, datetime]:
        """Returns when each pending timer of an actor is due."""
        return self._run(self._timers(actor, id))

    def close(self) -> None:
        """Closes the connections."""
        with self._lock:
            while self._channels:
                self._channels.popitem()[1].close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _channel(self, address: str) -> grpc.Channel:
        with self._lock:
            if address not in self._channels:
                self._channels[address] = self._nodes.channel(address)
            return self._channels[address]

    def _run(self, request: _Request[T]) -> T:
        while True:
            address = self._nodes.current
            try:
                return request.result(request.attempt(self._channel(address)))
            except grpc.RpcError as status:
                time.sleep(request.delay_after(status, address))


class AsyncClient(_BaseClient):
    """Is `Client` for asyncio. The tasks of one event loop may share it.

    A cancelled `call` or `send` may still take effect. To repeat it safely, give it a `request_id`.
    """

    def __init__(
        self, app: str, address: str | Sequence[str] | None = None, *, security: Security | None = None, timeout: timedelta | float = 30
    ) -> None:
        super().__init__(app, address, security, timeout)
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._loop: asyncio.AbstractEventLoop | None = None  # of the channels

    @overload
    async def call(
        self, actor: Actor | str, id: str, message: object, *, reply: type[T], request_id: str | None = None, method: str = ""
    ) -> T: ...
    @overload
    async def call(
        self, actor: Actor | str, id: str, message: object, *, reply: Any = ..., request_id: str | None = None, method: str = ""
    ) -> Any: ...
    async def call(
        self, actor: Actor | str, id: str, message: object, *, reply: Any = Any, request_id: str | None = None, method: str = ""
    ) -> Any:
        """Is `Client.call`."""
        return await self._run(self._call(actor, id, message, reply, request_id, method))

    async def send(self, actor: Actor | str, id: str, message: object, *, request_id: str | None = None, method: str = "") -> None:
        """Is `Client.send`."""
        await self._run(self._send(actor, id, message, request_id, method))

    @overload
    async def state(self, actor: Actor | str, id: str, as_type: type[T]) -> T | None: ...
    @overload
    async def state(self, actor: Actor | str, id: str, as_type: Any = ...) -> Any: ...
    async def state(self, actor: Actor | str, id: str, as_type: Any = Any) -> Any:
        """Is `Client.state`."""
        return await self._run(self._state(actor, id, as_type))

    async def timers(self, actor: Actor | str, id: str) -> dict[str, datetime]:
        """Is `Client.timers`."""
        return await self._run(self._timers(actor, id))

    async def close(self) -> None:
        """Closes the connections, and cancels the requests that use them."""
        while self._channels:
            await self._channels.popitem()[1].close(None)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _channel(self, address: str) -> grpc.aio.Channel:
        loop = asyncio.get_running_loop()
        if self._channels and loop is not self._loop:
            raise UsageError("this AsyncClient is connected in another event loop; close it there, or create one for each loop")
        if address not in self._channels:
            self._loop, self._channels[address] = loop, self._nodes.async_channel(address)
        return self._channels[address]

    async def _run(self, request: _Request[T]) -> T:
        while True:
            address = self._nodes.current
            try:
                return request.result(await request.attempt(self._channel(address)))
            except grpc.RpcError as status:
                await asyncio.sleep(request.delay_after(status, address))
