"""A worker: one session after another, until it is stopped, replaced or rejected."""

import asyncio
import logging
import time
from collections.abc import Mapping

from ._executor import AsyncExecutor, ThreadExecutor
from ._proto import workers_pb2 as pb
from ._session import TICK_SECONDS, Session
from ._state import log
from ._transport import Nodes, backoff
from .actor import Actor
from .errors import ServerError

_LONGEST_BACKOFF_SECONDS = 3.0


class Worker:
    """Serves actor types. The thread that calls `run` runs no handler, so heartbeats continue while handlers compute."""

    def __init__(self, nodes: Nodes, register: pb.WorkerRegister, types: Mapping[str, Actor], app_log: logging.Logger) -> None:
        self.stopping = False
        """Set it to drain and return. It is a plain flag, because signal handlers must take no lock."""
        self._nodes = nodes
        self._register = register
        self._types = types
        self._app_log = app_log
        self._executors: dict[str, ThreadExecutor | AsyncExecutor] = {}

    def run(self, loop: asyncio.AbstractEventLoop) -> None:
        """Blocks. Async handlers run on the loop, which another thread runs."""
        for name, actor in self._types.items():
            self._executors[name] = AsyncExecutor(actor, loop) if actor.is_async else ThreadExecutor(actor)
        try:
            self._reconnect_until_done()
        finally:
            for executor in self._executors.values():
                executor.close()

    def _reconnect_until_done(self) -> None:
        delays, reported = backoff(_LONGEST_BACKOFF_SECONDS), set[tuple[str, str]]()
        while not self.stopping:
            began = time.monotonic()
            session = self._serve()
            if session.registered:
                self._register.reconnect = True
                self._nodes.learn(session.registered.addresses)
                reported.clear()
                if time.monotonic() - began > 1:
                    delays = backoff(_LONGEST_BACKOFF_SECONDS)
            error = session.error or ServerError("UNAVAILABLE", f"{session.address} ended the stream", retryable=True)
            if not isinstance(error, ServerError):
                raise error
            if self._register.reconnect and error.code in ("WORKER_REPLACED", "UNKNOWN_APPLICATION"):
                log.info("stopped: %s", error.message)
                return
            if self.stopping:
                return
            if not error.retryable:
                raise error
            if (session.address, error.code) not in reported:
                reported.add((session.address, error.code))
                log.warning("not connected, retrying: %s", error)
            self._nodes.failed(session.address)
            self._sleep(next(delays))

    def _serve(self) -> Session:
        session = Session(self._nodes, self._register, self._types, self._executors)
        forwarder = _LogForwarder(session)
        self._app_log.addHandler(forwarder)
        try:
            while not session.ended.wait(TICK_SECONDS):
                if self.stopping:
                    session.drain()
                session.tick()
                for executor in self._executors.values():
                    executor.expire()
        finally:
            self._app_log.removeHandler(forwarder)
            session.close()
        return session

    def _sleep(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while not self.stopping and (left := until - time.monotonic()) > 0:
            time.sleep(min(left, TICK_SECONDS))


class _LogForwarder(logging.Handler):
    """Sends log lines to the cluster, for `millstream app logs`."""

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session = session

    def emit(self, record: logging.LogRecord) -> None:
        level = {"DEBUG": "debug", "WARNING": "warn", "ERROR": "error", "CRITICAL": "error"}.get(record.levelname, "info")
        try:
            self._session.send_log(pb.WorkerLog(level=level, text=self.format(record)[:4096].encode(errors="backslashreplace").decode()))
        except Exception:
            self.handleError(record)
