"""Real nodes and workers for tests. Everything listens on loopback, and ends with its test."""

import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from millstream import App, Client, ServerError

PACKAGE = Path(__file__).resolve().parents[1]
PATIENCE = 90


def until(fact: Callable[[], Any]) -> Any:
    """Polls until the result is true, and returns it. A ServerError counts as false."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        with contextlib.suppress(ServerError):
            if result := fact():
                return result
        time.sleep(0.1)
    result = fact()
    assert result, "timed out"
    return result


class Process(subprocess.Popen):
    def __init__(self, command: list[Any], log: Path, environment: dict[str, str]) -> None:
        self._log = log
        with log.open("w") as out:
            super().__init__(command, stdout=out, stderr=out, cwd=log.parent, env=os.environ | environment)

    @property
    def log(self) -> str:
        return self._log.read_text()

    def await_line(self, text: str) -> str:
        until(lambda: self.poll() is not None or text in self.log)
        assert text in self.log
        return next(line for line in self.log.splitlines() if text in line)


class Processes:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._started: list[Process] = []

    def start(self, *command: Any, **environment: str) -> Process:
        self._started.append(Process(list(command), self.folder / f"{len(self._started)}.log", environment))
        return self._started[-1]

    def python(self, *arguments: Any, **environment: str) -> Process:
        return self.start(sys.executable, *arguments, PYTHONPATH=str(PACKAGE / "src"), **environment)

    def close(self) -> None:
        for process in reversed(self._started):
            process.kill()
            process.wait()
            print(process.args, process.log[-4000:], sep="\n")  # pytest shows it after a failure


class Node:
    def __init__(self, processes: Processes, *options: str) -> None:
        self.data = processes.folder / "data"
        self.address = "127.0.0.1:0"
        self._binary = os.environ["TEST_MILLSTREAM_BINARY"]
        self._processes = processes
        self._options = options
        self.start()

    def start(self) -> None:
        listeners = [f"--{name}-listen=127.0.0.1:0" for name in ("kafka", "nats", "http")]
        self.process = self._processes.start(
            self._binary, "server", "--data", self.data, "--grpc-listen", self.address, *listeners, *self._options
        )
        ready = json.loads(self.process.await_line('"member ready"'))
        self.address, self.http = ready["grpc"], ready["http"]

    def cli(self, *arguments: str, input: str = "") -> str:
        environment = os.environ | {"MILLSTREAM_ADDR": self.address, "MILLSTREAM_HTTP_LISTEN": self.http}
        return subprocess.check_output([self._binary, *arguments], input=input, text=True, env=environment, timeout=PATIENCE)

    def start_cli(self, *arguments: str) -> Process:
        return self._processes.start(self._binary, *arguments, MILLSTREAM_ADDR=self.address, MILLSTREAM_HTTP_LISTEN=self.http)

    def create(self, *topics: str) -> None:
        for topic in topics:
            self.cli("topic", "create", topic, "--partitions", "3")

    def publish(self, topic: str, records: Iterable[tuple[str, object]]) -> None:
        self.cli("produce", topic, "-f", r"%k\t%v", input="".join(f"{key}\t{json.dumps(value)}\n" for key, value in records))

    def read(self, topic: str, count: int | None = None) -> list[tuple[str, Any]]:
        """Waits for `count` committed records, or returns those that are there."""
        text = self.cli("consume", topic, "--read-committed", "-f", r"%k\t%v\n", f"--number={count}" if count else "--exit-at-end")
        return [(key, json.loads(value)) for key, value in (line.split("\t") for line in text.splitlines())]

    def client(self, app: str) -> Client:
        return Client(app, self.address, timeout=PATIENCE)

    @contextlib.contextmanager
    def serving(self, app: App) -> Iterator[Client]:
        """Runs an application in this process."""
        with ThreadPoolExecutor(1) as thread, self.client(app.name) as client:
            running = thread.submit(app.run, self.address)
            try:
                until(lambda: running.done() or all(client.state(name, "nobody") is None for name in app.types))
                assert not running.done()
                yield client
            finally:
                app.stop()
                running.result(PATIENCE)
