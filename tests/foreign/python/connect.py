"""kafka-connect-py against a member: connect.py URL.

It takes a generator through its life, and prints a line for each fact.
"""
import sys
import time

from kafka_connect import KafkaConnect
from requests import HTTPError

client = KafkaConnect(sys.argv[1])
config = {"connector.class": "generator", "topic": "numbers", "rate": 50, "tasks.max": 1}


def becomes(state):
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        status = client.get_connector_status("numbers")
        if {status["connector"]["state"]} | {task["state"] for task in status["tasks"]} == {state}:
            print("state", state)
            return
        time.sleep(0.02)
    sys.exit(f"not {state}: {status}")


def refused(call, *args):
    try:
        call(*args)
    except HTTPError as e:
        print("refused", e.response.json()["error_code"])


print("fact", client.get_cluster_info()["commit"])
print("fact", "generator" in [plugin["class"] for plugin in client.list_connector_plugins()])
print("fact", client.validate_connector_config("generator", {**config, "name": "numbers", "rate": "fast"})["error_count"])
print("fact", client.create_connector({"name": "numbers", "config": config})["type"])
refused(client.create_connector, {"name": "numbers", "config": config})
becomes("RUNNING")
client.pause_all_connectors(state="running")
becomes("PAUSED")
client.resume_connector("numbers")
becomes("RUNNING")
print("fact", client.update_connector("numbers", {**config, "rate": 60})["config"]["rate"])
print("fact", client.restart_connector("numbers", include_tasks=True)["name"])
client.restart_connector("numbers")
client.restart_connector_task("numbers", client.list_connector_tasks("numbers")[0]["id"]["task"])
becomes("RUNNING")
client.reset_connector_topics("numbers")
print("fact", *client.list_connector_topics("numbers"))
client.stop_connector("numbers")
becomes("STOPPED")
client.delete_connector("numbers")
print("fact", len(client.list_connectors()))
refused(client.get_connector, "numbers")
