"""Goal: messages give the same results through a worker with restarts as on one object in memory, or the user gets advice.

Method: Hypothesis draws a type and a sequence of changes. A handler makes one change for each message, and replies with all that it
sees of the state before and after. The examples are the same in each run; TEST_EXAMPLES asks for more, and for random ones.
"""

import logging
import logging.handlers
import os
import re
from typing import Any, NamedTuple

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st
from processes import Node
from shapes import Change, Shape, describe, leaf, shapes

from millstream import App, Context, EncodingError, UsageError
from millstream.testing import Driver

pytestmark = pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")

EXAMPLES = int(os.environ.get("TEST_EXAMPLES", "0"))
SETTINGS = settings(
    max_examples=EXAMPLES or 60,
    derandomize=not EXAMPLES,
    database=None,
    deadline=None,
    suppress_health_check=HealthCheck,
)
ADVICE = re.compile(r"\b(use|declare|convert|give|store a copy|must|does not fit the type)\b", re.IGNORECASE)


class Case(NamedTuple):
    shape: Shape
    changes: list[Change]

    def step(self, state: Any, index: int) -> tuple[Any, Any]:
        before = describe(state, [])
        state = self.changes[index](state)
        return state, [before, describe(state, [])]

    def in_memory(self) -> list[Any]:
        state, replies = self.shape.new(), []
        for index in range(len(self.changes)):
            state, reply = self.step(state, index)
            replies.append(reply)
        return replies

    def declare(self, app: App, name: str) -> None:
        @app.actor(name=name, state=self.shape.annotation, initial=self.shape.new, partitions=1, topics=["in"] * (name == "driven"))
        def handle(ctx: Context[Any], index: int) -> None:
            ctx.state, reply = self.step(ctx.state, index)
            ctx.reply(reply)
            if name == "driven":
                ctx.emit("out", reply)


@st.composite
def cases(draw: st.DrawFn, *, doubtful: bool) -> Case:
    shape = draw(shapes(doubtful=doubtful))
    return Case(shape, [*draw(st.lists(shape.changes, min_size=3, max_size=8)), lambda state: state])


def on_driver(case: Case, batch_size: int) -> list[Any]:
    """Each batch goes to a new App, which has only the stored bytes."""
    driver, indexes = Driver(App("test")), range(len(case.changes))
    for first in indexes[::batch_size]:
        driver.app = App("test")
        case.declare(driver.app, "driven")
        driver.publish_all("in", [("a", index) for index in indexes[first : first + batch_size]])
    return [reply for _, reply in driver.emitted("out")]


def check(case: Case, batch_size: int, *, may_advise: bool) -> None:
    log, warnings = logging.getLogger("millstream"), logging.handlers.BufferingHandler(1000)
    log.addHandler(warnings)
    try:
        replies = on_driver(case, batch_size)
        advice = [record.getMessage() for record in warnings.buffer]
    except (UsageError, EncodingError) as error:
        replies, advice = None, [str(error)]
    finally:
        log.removeHandler(warnings)
    if advice:
        assert may_advise, advice
        assert all(map(ADVICE.search, advice)), advice
    else:
        assert replies == case.in_memory(), "changed in silence"


@SETTINGS
@given(cases(doubtful=False), st.integers(1, 3))
def test_supported_states_survive(case: Case, batch_size: int) -> None:
    check(case, batch_size, may_advise=False)


@SETTINGS
@given(cases(doubtful=True), st.integers(1, 3))
def test_any_state_survives_or_gets_advice(case: Case, batch_size: int) -> None:
    check(case, batch_size, may_advise=True)


def test_empty_bytes_get_advice_if_they_do_not_survive() -> None:
    for initial in (b"", b"new"):
        check(Case(leaf(bytes, initial), [lambda _: b"", lambda state: state]), 1, may_advise=bool(initial))


def test_property_finds_a_lost_note(monkeypatch: pytest.MonkeyPatch) -> None:
    """The negative control: the package overlooks the maxlen of deques."""
    monkeypatch.setattr("millstream._comparison.Comparison._deque", lambda *_: None)

    @settings(SETTINGS, phases=[Phase.generate], report_multiple_bugs=False)
    @given(cases(doubtful=False))
    def run(case: Case) -> None:
        check(case, 1, may_advise=True)

    with pytest.raises(AssertionError, match="changed in silence"):
        run()


@pytest.mark.node
def test_states_survive_restarts_of_a_worker_and_a_node(node: Node) -> None:
    drawn: list[Case] = []

    @settings(SETTINGS, max_examples=60)
    @given(cases(doubtful=False))
    def collect(case: Case) -> None:
        drawn.append(case)

    collect()
    chosen = {f"type{index}": case for index, case in enumerate(drawn[4::5])}
    replies: dict[str, list[Any]] = {name: [] for name in chosen}
    for run, indexes in enumerate([range(2), range(2, 3), range(3, 9)]):
        app = App("property", version="1")
        for name, case in chosen.items():
            case.declare(app, name)
        with node.serving(app) as client:
            for name, case in chosen.items():
                replies[name] += [client.call(name, "a", index) for index in indexes if index < len(case.changes)]
        if run == 0:
            node.process.kill()
            node.process.wait()
            node.start()
    assert replies == {name: case.in_memory() for name, case in chosen.items()}
