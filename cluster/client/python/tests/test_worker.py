"""Goal: a worker survives, stops and reports as documented. Method: real nodes, real processes and real signals."""

import asyncio
import json
import signal
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from processes import PATIENCE, Node, Process, Processes, until

from millstream import App, AsyncClient, Client, Context, RefusedError, Security, ServerError, UsageError
from millstream.testing import Driver

pytestmark = pytest.mark.node

COUNTER = Path(__file__).with_name("counter.py")


def start(processes: Processes, address: str, *arguments: str) -> Process:
    worker = processes.python(COUNTER, *arguments, MILLSTREAM_ADDR=address)
    worker.await_line("is connected")
    return worker


@pytest.fixture
def client(node: Node) -> Iterator[Client]:
    with node.client("counter") as client:
        yield client


@pytest.fixture
def computing(processes: Processes, node: Node, client: Client) -> Process:
    """A worker whose handler computes until the file `finish` exists."""
    worker = start(processes, node.address, "1")
    client.send("count", "a", "compute")
    worker.await_line("computing")
    return worker


@pytest.fixture
def refusing() -> Iterator[str]:
    """An address that this test owns, and on which nothing listens."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_drains(computing: Process, client: Client, tmp_path: Path, number: int) -> None:
    computing.send_signal(number)
    computing.await_line("stopping")
    (tmp_path / "finish").touch()
    assert computing.wait(PATIENCE) == 0
    assert until(lambda: client.state("count", "a")) == 1


def test_second_signal_does_not_wait(computing: Process) -> None:
    computing.send_signal(signal.SIGINT)
    computing.await_line("stopping")
    computing.send_signal(signal.SIGINT)
    assert computing.wait(PATIENCE) == -signal.SIGINT


def test_forked_children_do_not_inherit_signal_handlers(processes: Processes, node: Node) -> None:
    for form in ("run", "run_async", "own_handler"):
        worker = processes.python(COUNTER.with_name("forking.py"), form, MILLSTREAM_ADDR=node.address)
        worker.await_line("is connected")
        with node.client("forking") as client:
            assert [client.call("fork", "a", 0) for _ in range(2)] == [-signal.SIGTERM] * 2
        assert "stopping" not in worker.log
        worker.terminate()
        assert worker.wait(PATIENCE) == 0


@pytest.mark.usefixtures("computing")
def test_reports_while_a_handler_computes(node: Node) -> None:
    def report() -> dict[str, float]:
        return json.loads(node.cli("app", "describe", "counter", "--output", "json"))["workers"]["connected"][0]

    first = until(lambda: report()["cpu_seconds"])
    until(lambda: report()["cpu_seconds"] > first + 0.3)
    assert report()["memory_bytes"] > 10 << 20
    until(lambda: "computing" in node.cli("app", "logs", "counter", "--http", node.http))


def test_replacement_and_rollback(processes: Processes, node: Node, client: Client, computing: Process) -> None:
    second = start(processes, node.address, "2")
    (processes.folder / "finish").touch()
    assert computing.wait(PATIENCE) == 0
    assert client.call("count", "a", "") == ["2", 2]
    assert "computing" not in second.log

    stale = processes.python(COUNTER, "1", MILLSTREAM_ADDR=node.address)
    assert stale.wait(PATIENCE) == 1
    assert "rollback" in stale.await_line("WORKER_REPLACED")
    start(processes, node.address, "1", "rollback")
    assert second.wait(PATIENCE) == 0
    assert client.call("count", "a", "") == ["1", 3]


def test_traceback_is_shown_and_a_new_version_continues(processes: Processes, node: Node, client: Client) -> None:
    worker = start(processes, node.address, "1")
    client.send("count", "a", "bug")
    worker.await_line("count 'a' failed")
    until(lambda: "ctx.state //= 0" in node.cli("app", "describe", "counter"))
    start(processes, node.address, "2")
    assert until(lambda: client.state("count", "a")) == 1


def test_reconnects_and_repeats_no_call(processes: Processes, node: Node, refusing: str) -> None:
    worker = start(processes, f"{refusing},{node.address}", "1")
    assert "check that a node runs" in worker.log
    with Client("counter", [refusing, node.address], timeout=PATIENCE) as client:
        assert client.call("count", "a", "", request_id="first") == ["1", 1]
        node.process.kill()
        node.process.wait()
        node.start()
        assert until(lambda: client.call("count", "a", "", request_id="first")) == ["1", 1]
        assert client.call("count", "a", "") == ["1", 2]


def test_time_out_names_the_request_id(refusing: str) -> None:
    with Client("counter", refusing, timeout=0.2) as client, pytest.raises(ServerError, match="REQUEST_TIMED_OUT") as raised:
        client.call("count", "a", "")
    assert raised.value.request_id


def test_tls_and_password(processes: Processes, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node(processes, "--secure")
    monkeypatch.setenv("MILLSTREAM_TLS_CA", str(node.data / "security/ca.pem"))
    monkeypatch.setenv("MILLSTREAM_USER", "admin")
    rejected = processes.python(COUNTER, "1", MILLSTREAM_ADDR=node.address, MILLSTREAM_PASSWORD="wrong-secret")
    assert rejected.wait(PATIENCE) == 1
    assert "AUTHENTICATION_FAILED" in rejected.log
    assert "wrong-secret" not in rejected.log

    monkeypatch.setenv("MILLSTREAM_PASSWORD_FILE", str(node.data / "security/admin.password"))
    start(processes, node.address, "1")
    with node.client("counter") as client:
        assert client.call("count", "a", "") == ["1", 1]

    async def call() -> object:
        async with AsyncClient("counter", node.address, timeout=PATIENCE) as client:
            return await client.call("count", "a", "")

    assert asyncio.run(call()) == ["1", 2]
    anonymous = Security(tls_ca=node.data / "security/ca.pem")
    with Client("counter", node.address, security=anonymous) as client, pytest.raises(ServerError, match="AUTHENTICATION_FAILED"):
        client.state("count", "a")


def test_slow_handlers_overlap(node: Node) -> None:
    """No handler can end before all 16 of its type have begun."""
    app, barrier, arrived, complete = App("slow"), threading.Barrier(16, timeout=PATIENCE), set(), asyncio.Event()

    @app.actor(concurrency=16, timeout=PATIENCE)
    def blocking(ctx: Context[bool], _: int) -> None:
        if ctx.id != "first":
            barrier.wait()
        ctx.state = True

    @app.actor(timeout=PATIENCE)
    async def awaiting(ctx: Context[bool], _: int) -> None:
        if ctx.id != "first":
            arrived.add(ctx.id)
            if len(arrived) == 16:
                complete.set()
            await complete.wait()
        ctx.state = True

    actors = [(actor, str(n)) for actor in (blocking, awaiting) for n in range(16)]
    with node.serving(app) as client:
        # Until a type has a result, its batches have one message, and a second one of the same task would wait for that.
        for kind in (blocking, awaiting):
            client.send(kind, "first", 0)
        until(lambda: client.state(blocking, "first") and client.state(awaiting, "first"))
        for actor in actors:
            client.send(*actor, 0)
        until(lambda: all(client.state(*actor) for actor in actors))


@pytest.mark.parametrize("concurrency", [1, 4])
def test_slow_batch_commits_in_parts(node: Node, concurrency: int) -> None:
    """Fast messages make the batches large. The slow ones after them would take far longer than a batch's time-out."""
    app, handled = App("parts"), []

    @app.actor(topics=["in"], concurrency=concurrency, max_batch=1000, partitions=1)
    def wait(ctx: Context[int], seconds: float) -> None:
        time.sleep(seconds)
        ctx.state += 1
        handled.append(ctx.id)

    node.cli("topic", "create", "in", "--partitions", "1")
    node.publish("in", [(str(n), 0 if n < 1000 else 0.5) for n in range(5000)])
    with node.serving(app) as client:
        slow = until(lambda: next((id for id in handled if int(id) >= 1000), None))
        until(lambda: client.state(wait, slow))
    assert len(handled) == len(set(handled))


def test_hanging_handler_fails_only_its_message(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    app, release = App("hang"), threading.Event()

    @app.actor(timeout=1.5, attempts=1, on_error="skip")
    def blocking(ctx: Context[list[bool]], hang: bool) -> None:
        ctx.state.append(hang)
        if hang:
            release.wait()

    @app.actor(timeout=1.5, attempts=1, on_error="skip")
    async def awaiting(ctx: Context[list[bool]], hang: bool) -> None:
        ctx.state.append(hang)
        if hang:
            await asyncio.Event().wait()

    with node.serving(app) as client:
        for actor, line in ((blocking, "release.wait()"), (awaiting, "await asyncio.Event().wait()")):
            with pytest.raises(ServerError, match="ACTOR_FAILED"):
                client.call(actor, "a", True)
            client.call(actor, "a", False)
            release.set()
            assert client.state(actor, "a") == [False]
            assert line in caplog.text


def test_failed_call_fails_its_caller_or_blocks_its_actor(node: Node) -> None:
    app = App("failing")

    def divide(ctx: Context[int], n: int) -> None:
        ctx.state += 1
        ctx.reply(ctx.state // n)

    fails, blocks = app.actor(name="fails", fail_calls=True)(divide), app.actor(name="blocks")(divide)
    driver = Driver(app)
    with node.serving(app) as client:
        for caller in (client, driver):
            with pytest.raises(ServerError, match=r"ACTOR_FAILED.*ZeroDivisionError"):
                caller.call(fails, "a", 0)
            assert caller.call(fails, "a", 1) == 1
        for n in (0, 1):
            with pytest.raises(ServerError, match=r"ZeroDivisionError.*fail_calls") as raised:
                client.call(blocks, "a", n, request_id=f"r{n}")
            assert (raised.value.blocked, raised.value.request_id) == (True, f"r{n}")


def test_run_async_uses_the_callers_loop(node: Node) -> None:
    app = App("loop")

    @app.actor
    async def which(ctx: Context, _: int) -> None:
        ctx.reply(id(asyncio.get_running_loop()))

    async def main(client: Client) -> None:
        serving = asyncio.create_task(app.run_async(node.address))
        assert await asyncio.to_thread(until, lambda: client.call(which, "a", 0)) == id(asyncio.get_running_loop())
        serving.cancel()
        with pytest.raises(asyncio.CancelledError):
            await serving

    with node.client("loop") as client:
        asyncio.run(main(client))


def test_async_client(node: Node, refusing: str) -> None:
    """The handler runs on the client's event loop, so a client that blocks it would get no reply."""
    app = App("bank")

    @app.actor
    async def account(ctx: Context[int], amount: int) -> None:
        if amount < 0:
            raise RefusedError("no funds")
        ctx.state += amount
        ctx.timer("interest", after=3600)
        ctx.reply([ctx.state])

    account.on_timer(lambda ctx: None)
    client = AsyncClient("bank", [refusing, node.address], timeout=PATIENCE)

    async def main() -> None:
        serving = asyncio.create_task(app.run_async(node.address))
        with node.client("bank") as blocking:
            await asyncio.to_thread(until, lambda: blocking.state(account, "a") is None)
        async with client:
            replies = await asyncio.gather(*(client.call(account, "a", 1, reply=tuple[int]) for _ in range(50)))
            assert sorted(replies) == [(n + 1,) for n in range(50)]
            for _ in range(2):
                await client.send(account, "a", 100, request_id="sent")
                assert await client.call("account", "a", 1, request_id="called") == [151]
            assert (await client.state(account, "a"), await client.state("account", "b", int)) == (151, None)
            assert list(await client.timers(account, "a")) == ["interest"]
            with pytest.raises(ServerError, match=r"ACTOR_FAILED.*no funds"):
                await client.call(account, "a", -1)
            with pytest.raises(UsageError, match="another event loop"):
                await asyncio.to_thread(asyncio.run, client.state(account, "a"))
        app.stop()
        await serving
        async with AsyncClient("bank", refusing, timeout=0.2) as lost:
            with pytest.raises(ServerError, match="REQUEST_TIMED_OUT") as raised:
                await lost.call(account, "a", 1)
        assert raised.value.request_id

    asyncio.run(main())
