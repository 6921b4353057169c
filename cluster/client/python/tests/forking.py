"""A worker for test_worker.py, whose handler forks. Usage: forking.py run|run_async|own_handler"""

import asyncio
import multiprocessing
import signal
import sys
import time

import millstream

app = millstream.App("forking", version="1")


@app.actor(timeout=300)
def fork(ctx: millstream.Context, _: int) -> None:
    processes = multiprocessing.get_context("fork")
    with processes.Pool(2) as pool:
        next(pool.imap_unordered(time.sleep, [0, 600]))
    child = processes.Process(target=time.sleep, args=(600,))
    child.start()
    child.terminate()  # most likely before the child has run any Python
    child.join()
    ctx.reply(child.exitcode)


async def main() -> None:
    if sys.argv[1] == "own_handler":
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, app.stop)
    await app.run_async()


if sys.argv[1] == "run":
    app.run()
else:
    asyncio.run(main())
