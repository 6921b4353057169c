"""Writes src/millstream/_proto from proto/api/v1. With --check, it fails if the files there are out of date.

Run it with requirements/oldest.txt: generated code needs a protobuf runtime at least as new as its compiler.
"""

import sys
import tempfile
from pathlib import Path

from grpc_tools import protoc

PACKAGE = Path(__file__).resolve().parents[1]
SOURCES = ["actors", "apps", "error", "record", "workers"]


def generate() -> dict[str, str]:
    with tempfile.TemporaryDirectory() as out:
        options = [f"-I{PACKAGE.parents[2]}", f"--python_out={out}", f"--pyi_out={out}"]
        if protoc.main(["protoc", *options, *(f"proto/api/v1/{name}.proto" for name in SOURCES)]) != 0:
            sys.exit("protoc failed")
        return {file.name: file.read_text().replace("proto.api.v1", "millstream._proto") for file in Path(out).rglob("*_pb2.py*")}


def main() -> None:
    target = PACKAGE / "src/millstream/_proto"
    wanted = generate()
    if sys.argv[1:] != ["--check"]:
        for name, text in wanted.items():
            (target / name).write_text(text)
    elif wanted != {file.name: file.read_text() for file in target.glob("*_pb2.py*")}:
        sys.exit(f"the Python stubs differ from proto/api/v1; run {sys.executable} {Path(__file__).resolve()}")


if __name__ == "__main__":
    main()
