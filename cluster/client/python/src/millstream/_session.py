"""One stream of the worker protocol (docs/process/worker-protocol.md)."""

import dataclasses
import queue
import threading
import time
from collections.abc import Iterator, Mapping

import grpc
import psutil

from ._batch import Batch, Limits
from ._executor import AsyncExecutor, ThreadExecutor, Work
from ._proto import workers_pb2 as pb
from ._state import log
from ._transport import Nodes, server_error
from .actor import Actor
from .errors import ServerError

TICK_SECONDS = 0.1

# After this long a batch returns what is done, so that slow handlers neither delay commits nor exceed the batch's time-out.
_SLICE_SECONDS = 1.0
_MAX_QUEUED_LOGS = 1000


class Session:
    """Registers, passes batches to the executors, and sends their results. The owner calls `tick` until `ended` is set."""

    def __init__(
        self, nodes: Nodes, register: pb.WorkerRegister, types: Mapping[str, Actor], executors: Mapping[str, ThreadExecutor | AsyncExecutor]
    ) -> None:
        self.address = nodes.current
        self.registered: pb.WorkerRegistered | None = None
        self.ended = threading.Event()
        self.error: Exception | None = None
        self._register = register
        self._types = types
        self._executors = executors
        self._limits = Limits()
        # With authentication on, the readers of `app logs` may not be allowed to read the records, whose keys are the ids.
        self._hides_ids = bool(nodes.security.user or nodes.security.token or nodes.security.tls_cert)
        self._received_at: dict[Batch, float] = {}
        self._draining = False
        self._next_heartbeat = self._next_failure_log = 0.0
        self._silent_ticks = 0  # ticks, not time: a handler that holds the GIL also keeps this process from receiving
        self._requests: queue.SimpleQueue[pb.WorkRequest | None] = queue.SimpleQueue()
        self._has_options = any(each.input_options or each.output_options or each.methods for each in register.types)
        self._requests.put(pb.WorkRequest(register_with_options=register) if self._has_options else pb.WorkRequest(register=register))
        metadata = nodes.security._metadata()
        self._channel = nodes.channel(self.address)
        work = self._channel.stream_stream("/millstream.api.v1.Workers/Work", pb.WorkRequest.SerializeToString, pb.WorkResponse.FromString)
        responses = work(iter(self._requests.get, None), metadata=metadata)
        self._receiver = threading.Thread(target=self._receive, args=(responses,), name="millstream-receiver", daemon=True)
        self._receiver.start()

    def tick(self) -> None:
        now = time.monotonic()
        for batch, received_at in self._received_at.copy().items():
            batch.overdue = self._draining or now - received_at > _SLICE_SECONDS
        if self.registered and now >= self._next_heartbeat:
            self._next_heartbeat = now + self.registered.heartbeat_interval_ms / 1000
            heartbeat = pb.WorkerHeartbeat(cpu_seconds=time.process_time(), resident_bytes=psutil.Process().memory_info().rss)
            self._requests.put(pb.WorkRequest(heartbeat=heartbeat))
        if self.registered:
            self._send_warnings()
        self._silent_ticks += 1
        timeout = self.registered.session_timeout_ms / 1000 if self.registered else 30
        if self._silent_ticks * TICK_SECONDS > timeout:
            self._end(ServerError("UNAVAILABLE", f"{self.address} has sent nothing for {timeout:g} s", retryable=True))

    def drain(self) -> None:
        """Asks the node to end the stream once the running handlers have finished."""
        if not self.registered:
            self._end(None)
        elif not self._draining:
            log.info("stopping after the running handlers")
            self._draining = True
            self._requests.put(pb.WorkRequest(drain=pb.WorkerDrain()))

    def send_log(self, line: pb.WorkerLog) -> None:
        if self.registered and self._requests.qsize() < _MAX_QUEUED_LOGS:
            self._requests.put(pb.WorkRequest(log=line))

    def close(self) -> None:
        self._requests.put(None)
        self._channel.close()
        self._receiver.join()
        for batch in self._received_at.copy():
            batch.closed = True

    def _send_warnings(self) -> None:
        for actor in self._types.values():
            while actor.state and actor.state.unreported:
                text = actor.state.unreported.popleft().line(with_id=not self._hides_ids)
                self.send_log(pb.WorkerLog(level="warn", text=text[:4096]))

    def _end(self, error: Exception | None) -> None:
        if not self.ended.is_set():
            self.error = error
            self.ended.set()

    def _receive(self, responses: Iterator[pb.WorkResponse]) -> None:
        try:
            for response in responses:
                self._silent_ticks = 0
                self._handle(response)
            self._end(None)
        except Exception as error:
            self._end(self._explained(server_error(error, self.address)) if isinstance(error, grpc.RpcError) else error)

    def _explained(self, error: ServerError) -> ServerError:
        if self._has_options and "the first message is not a registration" in error.message:  # as a node of 0.3.0 has it
            return ServerError("UNSUPPORTED_VERSION", f"{self.address} is too old for methods, Input and Output", "upgrade the nodes first")
        return error

    def _handle(self, response: pb.WorkResponse) -> None:
        match response.WhichOneof("kind"):
            case "batch":
                batch = Batch(response.batch, self._types, self._limits)
                self._received_at[batch] = time.monotonic()
                self._executors[batch.actor.name].submit(Work(batch, self._send_result))
            case "registered":
                self._limits = Limits(*(getattr(response.registered.limits, field.name) for field in dataclasses.fields(Limits)))
                self.registered = response.registered
                log.info("%s version %s is connected to %s", self._register.app, self._register.version, self.address)
            case "drain":
                self._draining = True

    def _send_result(self, batch: Batch) -> None:
        del self._received_at[batch]
        result = batch.result()
        self._requests.put(pb.WorkRequest(result=result))
        converts = self.registered and self.registered.converts_to_json
        first = next((stop for stop in result.stops if stop.error and not (stop.needs_json and converts)), None)
        if first and time.monotonic() >= self._next_failure_log:
            self._next_failure_log = time.monotonic() + 1
            # The id and the traceback may quote the record. This line stays in the worker, which has read that record anyway.
            actor = f"{batch.actor.name} {batch.id_of(first.message).decode(errors='replace')!r}"
            log.error("%s failed; `millstream app describe %s` shows the record\n%s", actor, self._register.app, first.traceback.rstrip())
