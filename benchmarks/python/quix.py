"""Does what worker.py does, with Quix Streams. Usage: quix.py ADDRESS NAME EMIT_EVERY COMMIT_EVERY GUARANTEE"""

import sys

from quixstreams import Application, State

address, name, emit_every = sys.argv[1], sys.argv[2], int(sys.argv[3])
started = False


def card(payment: dict, store: State) -> dict:
    global started
    if not started:
        started = True
        print("start", flush=True)  # after it has joined its group
    state = store.get("card") or {"count": 0, "cents": 0}
    state["count"] += 1
    state["cents"] += payment["cents"]
    store.set("card", state)
    return state


app = Application(
    broker_address=address,
    consumer_group=name,
    auto_offset_reset="earliest",
    # Commits go by count, so that the last results do not wait for an interval.
    commit_interval=600,
    commit_every=int(sys.argv[4]),
    processing_guarantee=sys.argv[5],
    # With the default of a second, librdkafka would leave the application idle whenever its queue has been full.
    consumer_extra_config={"fetch.queue.backoff.ms": 10},
    producer_extra_config={"linger.ms": 100, "transaction.timeout.ms": 600_000},
    loglevel="WARNING",
)
totals = app.dataframe(app.topic("payments")).apply(card, stateful=True)
if emit_every > 1:
    totals = totals.filter(lambda state: state["count"] % emit_every == 0)
totals.to_topic(app.topic(name))
app.run()
