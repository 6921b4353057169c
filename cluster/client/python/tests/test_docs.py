"""Goal: the code in the documents works. Method: write its blocks to the files that their first lines name, and run those."""

import re
import runpy
import shlex
from pathlib import Path

import pytest
from processes import PACKAGE, PATIENCE, Node, Processes, until

from millstream import ActorOptions, Context
from millstream.testing import Driver

ROOT = PACKAGE.parents[2]
MANUAL = "".join((ROOT / f"docs/process/{page}.md").read_text() for page in ("python", "python-formats"))


def blocks(text: str) -> list[str]:
    return re.findall(r"```python\n(.*?)```", text, re.DOTALL)


def write_files(folder: Path, address: str) -> None:
    for block in blocks(MANUAL):
        (folder / re.match(r"# (\w+\.py)\n", block)[1]).write_text(block.replace("localhost:7070", address))


def test_manual_without_a_node(processes: Processes) -> None:
    write_files(processes.folder, "unused")
    assert processes.python("-m", "pytest", "test_fraud.py", "test_orders.py").wait(PATIENCE) == 0
    driver = Driver(runpy.run_path(processes.folder / "sensors.py")["app"])
    driver.publish_all("readings", [("a", 21), ("b", 90)])
    assert (driver.emitted("anomalies"), driver.state("sensor", "b")) == ([("b", {"celsius": 90})], 27)

    driver = Driver(runpy.run_path(processes.folder / "fraud.py")["app"])
    driver.publish("payments", "a", {"amount": 1})
    driver.app = runpy.run_path(processes.folder / "fraud_v2.py")["app"]
    driver.publish("payments", "a", {"amount": 1})
    assert driver.state("card", "a", dict) == {"payments": 2}


def test_methods_of_the_manual(processes: Processes) -> None:
    write_files(processes.folder, "unused")
    names = runpy.run_path(processes.folder / "bank.py")
    driver = Driver(names["app"])
    driver.publish("deposits", "ada", 5)
    assert driver.call(names["account"], "ada", None, method="balance") == 5
    Driver(runpy.run_path(processes.folder / "billing.py")["app"])


def test_manual_names_everything() -> None:
    assert [name for name in ActorOptions.__annotations__ if f"`{name}`" not in MANUAL] == []
    assert [name for name in dir(Context) if not name.startswith("_") and f"`ctx.{name}" not in MANUAL] == []


def test_readme() -> None:
    names = {"__name__": "readme"}
    exec(blocks((PACKAGE / "README.md").read_text())[0], names)
    driver = Driver(names["app"])
    driver.publish("clicks", "ada", {})
    assert driver.emitted("totals") == [("ada", {"clicks": 1})]


@pytest.mark.node
def test_readme_of_the_project(processes: Processes, node: Node) -> None:
    text = (ROOT / "README.md").read_text()
    (processes.folder / "visits.py").write_text(blocks(text)[0].replace("localhost:7070", node.address))
    processes.python("visits.py").await_line("is connected")
    value, produce, call = re.search(r"echo '(.*)' \| millstream (produce clicks .*)\nmillstream (.*)", text).groups()
    node.cli(*shlex.split(produce), input=f"{value}\n")
    with node.client("visits") as client:
        until(lambda: client.state("visitor", "ada") == 1)
    assert node.cli(*shlex.split(call)).strip() == "2"
    node.cli(*shlex.split(produce), input="/home\n")
    until(lambda: "write text in double quotes" in node.cli("app", "describe", "visits"))


@pytest.mark.node
def test_manual_on_a_node(processes: Processes, node: Node) -> None:
    write_files(processes.folder, node.address)
    first = processes.python("fraud.py")
    first.await_line("is connected")
    value, command = re.search(r"echo '(.*)' \| millstream (.*); done", MANUAL).groups()
    node.cli(*shlex.split(command), input=f"{value}\n" * 4)
    assert node.read("alerts", 1) == [("4242", {"card": "4242"})]
    caller = processes.python("pay.py")
    assert (caller.wait(PATIENCE), caller.log) == (0, "{'allowed': True}\nCard(attempts=1)\n")
    caller = processes.python("pay_many.py")
    assert (caller.wait(PATIENCE), caller.log) == (0, "[{'allowed': True}, {'allowed': True}]\n")

    # An edit is a new version, and so is undoing it.
    file = processes.folder / "fraud.py"
    for text in (file.read_text().replace("attempts > 3", "attempts > 5"), file.read_text()):
        file.write_text(text)
        previous, first = first, processes.python("fraud.py")
        assert previous.wait(PATIENCE) == 0
