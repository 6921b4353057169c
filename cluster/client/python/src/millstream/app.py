"""An application: actor types under one name, and the process that serves them."""

import asyncio
import contextlib
import logging
import math
import os
import platform
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Unpack, overload

from ._proto import workers_pb2 as pb
from ._signals import on_first_signal
from ._state import log
from ._transport import Nodes
from ._version import source_version
from ._worker import Worker
from .actor import Actor, ActorOptions, Function
from .errors import UsageError
from .security import Security

_MAX_BATCH_TIMEOUT_MS = 3_600_000  # that a node accepts


class App:
    """An application of actors. Processes with the same name and version share its messages; a new version replaces them.

    Without a `version`, a hash of the source code is used. `dropped_types` names actor types of the previous version that this one
    leaves out on purpose.
    """

    def __init__(self, name: str, *, version: str | None = None, dropped_types: Sequence[str] = ()) -> None:
        if isinstance(dropped_types, str):
            raise UsageError(f"dropped_types must be a list: dropped_types=[{dropped_types!r}]")
        self.name = name
        self.version = None if version is None else str(version)
        self.types: dict[str, Actor] = {}
        self.log = log.getChild(name)
        """A logger whose lines also appear in `millstream app logs`."""
        self._dropped_types = dropped_types
        self._worker: Worker | None = None

    @overload
    def actor(self, function: Function, /, **options: Unpack[ActorOptions]) -> Actor: ...
    @overload
    def actor(self, /, **options: Unpack[ActorOptions]) -> Callable[[Function], Actor]: ...
    def actor(self, function: Function | None = None, /, **options: Unpack[ActorOptions]) -> Actor | Callable[[Function], Actor]:
        """Decorates a handler `(ctx, message)`. The annotation of `message` is the type that it is decoded to."""
        if function is None:
            return lambda function: self._add(Actor(function, options))
        return self._add(Actor(function, options))

    def actor_type(self, name: str, /, **options: Unpack[ActorOptions]) -> Actor:
        """Declares a type whose handlers are all methods, which `Actor.method` adds. Give its state's type as `state`."""
        if not isinstance(name, str):
            raise UsageError('actor_type is no decorator: write account = app.actor_type("account", state=Account)')
        return self._add(Actor(None, {**options, "name": name}))

    def batch_actor(self, *, distinct: bool = True, **options: Unpack[ActorOptions]) -> Callable[[Function], Actor]:
        """Decorates a handler `(contexts, messages)`, which gets two lists of equal length.

        With `distinct`, a call has at most one message for each actor, so states can be read and written as arrays. Without it, a
        call has all waiting messages, in order for each actor, and the contexts of one actor share its state.
        """
        return lambda function: self._add(Actor(function, options, batch=True, distinct=distinct))

    def run(self, address: str | Sequence[str] | None = None, *, security: Security | None = None, rollback: bool = False) -> None:
        """Serves the handlers until SIGTERM, Ctrl-C or `stop`, or until the application is replaced or removed.

        `address` has one or more gRPC addresses; the default is MILLSTREAM_ADDR, or localhost:7070. `security` defaults to
        `Security.from_environment()`. `rollback` lets a version that was replaced become the current one again.
        Lost connections are retried without end. Raises ServerError if the cluster rejects the worker.
        """
        with self._serving(address, security, rollback) as worker, _background_loop() as loop:
            worker.run(loop)

    async def run_async(
        self, address: str | Sequence[str] | None = None, *, security: Security | None = None, rollback: bool = False
    ) -> None:
        """Is `run` with async handlers on the caller's event loop, so they can use its connections. Cancelling it drains."""
        with self._serving(address, security, rollback) as worker:
            loop = asyncio.get_running_loop()
            running = loop.run_in_executor(None, worker.run, loop)
            try:
                await asyncio.shield(running)
            except asyncio.CancelledError:
                worker.stopping = True
                await running
                raise

    def stop(self) -> None:
        """Makes `run` finish the running handlers and return. It does not wait, and may be called from any thread."""
        if worker := self._worker:
            worker.stopping = True

    def _add(self, actor: Actor) -> Actor:
        if self._worker:
            raise UsageError("declare all actor types before app.run()")
        if actor.name in self.types:
            raise UsageError(f"{self.name} already has an actor type {actor.name}; rename the function, or pass name=")
        self.types[actor.name] = actor
        return actor

    def _registration(self, rollback: bool) -> pb.WorkerRegister:
        for actor in self.types.values():
            actor._check_complete()
        register = pb.WorkerRegister(
            app=self.name,
            types=[actor.definition for actor in self.types.values()],
            worker_name=f"{socket.gethostname()[:100]}:{os.getpid()}",
            runtime=f"python {platform.python_version()}",
            max_in_flight=min(64, sum(actor.concurrency + 1 for actor in self.types.values())),
            rollback=rollback or not self.version,  # undoing an edit restores an earlier hash
            dropped_types=self._dropped_types,
        )
        for actor, definition in zip(self.types.values(), register.types, strict=True):
            # A batch may wait for a handler of each batch before it. The worker's own time-out must come first, because only the
            # worker can say which message hangs, and where.
            turns = 1 + math.ceil((register.max_in_flight - 1) / actor.concurrency)
            definition.timeout_ms = min(turns * actor.timeout_ms + 5000, max(actor.timeout_ms, _MAX_BATCH_TIMEOUT_MS))
        register.version = self.version or source_version(self.types.values(), register)
        return register

    @contextlib.contextmanager
    def _serving(self, address: str | Sequence[str] | None, security: Security | None, rollback: bool) -> Iterator[Worker]:
        if not self.types:
            raise UsageError(f"{self.name} has no actor types; decorate a handler with @app.actor(...) before app.run()")
        if self._worker:
            raise UsageError(f"{self.name} already runs in this process; for more throughput start more processes")
        _log_to_stderr_by_default()
        self._worker = Worker(Nodes(address, security), self._registration(rollback), self.types, self.log)
        try:
            with on_first_signal(self.stop):
                yield self._worker
        finally:
            self._worker = None


def _log_to_stderr_by_default() -> None:
    if not log.hasHandlers():
        handler = logging.StreamHandler()
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
        log.addHandler(handler)
        log.setLevel(log.level or logging.INFO)


@contextlib.contextmanager
def _background_loop() -> Iterator[asyncio.AbstractEventLoop]:
    loop = asyncio.new_event_loop()

    def serve() -> None:
        with contextlib.closing(loop):
            loop.run_forever()

    threading.Thread(target=serve, name="millstream-loop", daemon=True).start()
    try:
        yield loop
    finally:
        loop.call_soon_threadsafe(loop.stop)
