"""Reports a sensor whose reading is far from its last five readings."""

import json
import statistics
import sys
from collections import defaultdict, deque

recent = defaultdict(lambda: deque(maxlen=5))

for line in sys.stdin:
    record = json.loads(line)
    celsius, history = float(record["value"]["celsius"]), recent[record["key"]]
    usual = statistics.median(history) if history else celsius
    history.append(celsius)
    alert = {"value": {"celsius": celsius, "usual": usual}}
    print(json.dumps(alert if abs(celsius - usual) > 10 else None))
