"""Stops workers at SIGINT and SIGTERM, and keeps that handling out of the processes that they fork."""

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

_DEFAULTS: dict[int, Any] = {signal.SIGINT: signal.default_int_handler, signal.SIGTERM: signal.SIG_DFL}

# A signal is meant for all applications of the process.
_stops: list[Callable[[], None]] = []
# The handlers that `_handle` has replaced, by signal.
_replaced: dict[int, Any] = {}
# Its attribute `mask` is the signal mask of a thread from before its fork.
_forking = threading.local()


@contextlib.contextmanager
def on_first_signal(stop: Callable[[], None]) -> Iterator[None]:
    """Calls `stop` at the first SIGINT or SIGTERM, unless the program handles it. A second signal has its usual effect."""
    numbers = _DEFAULTS if threading.current_thread() is threading.main_thread() else ()
    usual = (signal.SIG_DFL, signal.SIG_IGN, signal.default_int_handler)
    previous = {number: handler for number in numbers if (handler := signal.getsignal(number)) in usual}
    _stops.append(stop)
    _replaced.update(previous)
    for number in previous:
        signal.signal(number, _handle)
    try:
        yield
    finally:
        _stops.remove(stop)
        if previous:
            _restore()


def _handle(*_: object) -> None:
    _restore()
    for stop in list(_stops):
        stop()


def _restore() -> None:
    for number, handler in _replaced.copy().items():
        if signal.getsignal(number) is _handle:
            signal.signal(number, handler)


def _before_fork() -> None:
    # Python discards the signals that a child gets before `_in_child`. Blocked ones wait instead.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _DEFAULTS) if _stops else None


def _unblock() -> None:
    if _forking.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _in_child() -> None:
    if _forking.mask is None:
        return
    _restore()
    # Under `run_async`, the event loop may handle signals. It does not run here, and its socket would pass them to the parent.
    signal.set_wakeup_fd(-1)
    for number, default in _DEFAULTS.items():
        handler = signal.getsignal(number)
        function = getattr(handler, "func", handler)  # asyncio.run installs a partial
        if str(getattr(function, "__module__", "")).startswith(("asyncio.", "uvloop.")):
            signal.signal(number, default)
    _unblock()


if hasattr(os, "register_at_fork"):  # not on Windows
    os.register_at_fork(before=_before_fork, after_in_parent=_unblock, after_in_child=_in_child)
