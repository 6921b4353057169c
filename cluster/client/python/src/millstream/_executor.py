"""Runs the jobs of batches: on threads for `def` handlers, and on an event loop for `async def` handlers."""

import asyncio
import inspect
import queue
import sys
import threading
import time
import types
from collections.abc import Callable

from ._batch import Batch, Job, Step
from .actor import Actor
from .errors import MillstreamError

# Threads that may hang in handlers beyond an actor type's concurrency, before the worker gives up.
_MAX_ABANDONED = 32


class Work:
    """The unfinished jobs of a batch. The last one to end calls `done`."""

    def __init__(self, batch: Batch, done: Callable[[Batch], None]) -> None:
        self.jobs = batch.jobs()
        self._batch = batch
        self._done = done
        self._unfinished = len(self.jobs)
        self._lock = threading.Lock()

    def job_ended(self) -> None:
        with self._lock:
            self._unfinished -= 1
            if self._unfinished:
                return
        self._done(self._batch)


class ThreadExecutor:
    """Runs the handlers of one actor type on daemon threads, so that one that hangs cannot keep the process from exiting."""

    def __init__(self, actor: Actor) -> None:
        self._actor = actor
        self._queue: queue.SimpleQueue[tuple[Work, Job] | None] = queue.SimpleQueue()
        # The running steps. Whoever removes an entry, its thread or `expire`, ends the step and continues the job.
        self._running: dict[Step, tuple[float, threading.Thread, Work, Job]] = {}
        self._abandoned: list[threading.Thread] = []
        for _ in range(actor.concurrency):
            self._start_thread(None)

    def submit(self, work: Work) -> None:
        for job in work.jobs:
            self._queue.put((work, job))

    def expire(self) -> None:
        """Fails the steps that have timed out. Python cannot end their threads, so new ones take over."""
        for step, (began, thread, work, job) in self._running.copy().items():
            if time.monotonic() - began > self._actor.timeout_ms / 1000 and self._running.pop(step, None) is not None:
                step.fail(_timed_out(self._actor).with_traceback(_stack_of(thread)))
                self._start_thread((work, job))
                self._abandoned = [each for each in (*self._abandoned, thread) if each.is_alive()]
        if len(self._abandoned) > self._actor.concurrency + _MAX_ABANDONED:
            raise MillstreamError(f"{len(self._abandoned)} handlers of {self._actor.name} hang; give their blocking calls a time-out")

    def close(self) -> None:
        for _ in range(self._actor.concurrency):
            self._queue.put(None)

    def _start_thread(self, first: tuple[Work, Job] | None) -> None:
        threading.Thread(target=self._serve, args=(first,), name=f"millstream-{self._actor.name}", daemon=True).start()

    def _serve(self, first: tuple[Work, Job] | None) -> None:
        item = first or self._queue.get()
        while item and self._run(*item):
            item = self._queue.get()

    def _run(self, work: Work, job: Job) -> bool:
        """Runs a job, and returns False if this thread has been abandoned."""
        thread, running = threading.current_thread(), self._running
        for step in job:
            running[step] = (time.monotonic(), thread, work, job)
            try:
                returned = step.call()
            except BaseException as error:  # SystemExit would end only this thread, in silence
                if not running.pop(step, None):
                    return False
                step.fail(error)
            else:
                if not running.pop(step, None):
                    return False
                step.commit(returned)
        work.job_ended()
        return True


class AsyncExecutor:
    """Runs the handlers of one actor type as tasks of an event loop. Its methods are called from another thread."""

    def __init__(self, actor: Actor, loop: asyncio.AbstractEventLoop) -> None:
        self._actor = actor
        self._loop = loop
        self._slots = asyncio.Semaphore(actor.concurrency)
        self._tasks: set[asyncio.Task[None]] = set()
        self._began: dict[asyncio.Task[None], float] = {}  # of the running steps that have not timed out

    def submit(self, work: Work) -> None:
        self._loop.call_soon_threadsafe(self._start, work)

    def expire(self) -> None:
        """Cancels the steps that have timed out."""
        self._loop.call_soon_threadsafe(self._cancel_older, self._actor.timeout_ms / 1000)

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._cancel_older, 0)

    def _start(self, work: Work) -> None:
        for job in work.jobs:
            task = self._loop.create_task(self._run(work, job))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def _cancel_older(self, seconds: float) -> None:
        for task in [task for task, began in self._began.items() if time.monotonic() - began >= seconds]:
            del self._began[task]
            task.cancel()

    async def _run(self, work: Work, job: Job) -> None:
        task = asyncio.current_task()
        assert task
        async with self._slots:
            for step in job:
                self._began[task] = time.monotonic()
                try:
                    returned = step.call()
                    step.commit(await returned if inspect.iscoroutine(returned) else returned)
                except (Exception, SystemExit, asyncio.CancelledError) as error:
                    step.fail(error if task in self._began else _timed_out(self._actor).with_traceback(error.__traceback__))
                self._began.pop(task, None)
        work.job_ended()


def _timed_out(actor: Actor) -> TimeoutError:
    return TimeoutError(f"the handler of {actor.name} ran for more than {actor.timeout_ms / 1000:g} s; its option timeout= allows more")


def _stack_of(thread: threading.Thread) -> types.TracebackType | None:
    """Returns where a thread is in its handler."""
    stack, frame = None, sys._current_frames().get(thread.ident or 0)
    while frame and frame.f_globals is not globals():
        stack, frame = types.TracebackType(stack, frame, frame.f_lasti, frame.f_lineno or 0), frame.f_back
    return stack
