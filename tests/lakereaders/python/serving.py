"""Answers each line of JSON with one. The first has Go's Catalog, and the others name a method of the reader."""

import base64
import json
import os
import sys
from collections.abc import Callable

Catalog = dict[str, str]


def authorization(catalog: Catalog) -> str:
    """Returns the value of that header, or nothing."""
    if catalog["User"]:
        return "Basic " + base64.b64encode(f"{catalog['User']}:{catalog['Password']}".encode()).decode()
    return f"Bearer {catalog['Token']}" if catalog["Token"] else ""


def serve(start: Callable[[Catalog], object]) -> None:
    with os.fdopen(os.dup(1), "w") as responses:
        os.dup2(2, 1)  # libraries and Spark's JVM print too
        reader = start(json.loads(sys.stdin.readline()))
        print('{"result": null}', file=responses, flush=True)
        for line in sys.stdin:
            request = json.loads(line)
            try:
                response = {"result": getattr(reader, request["method"])(*request["args"])}
            except Exception as error:
                response = {"error": f"{type(error).__name__}: {str(error)[:4000]}"}
            print(json.dumps(response, sort_keys=True), file=responses, flush=True)
