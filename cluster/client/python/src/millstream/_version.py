"""Derives a version for an application that names none."""

import hashlib
import inspect
import marshal
import sys
import sysconfig
from collections.abc import Iterable
from pathlib import Path

from ._proto import workers_pb2 as pb
from .actor import Actor


def source_version(actors: Iterable[Actor], register: pb.WorkerRegister) -> str:
    """Hashes the actor types' options, their handlers' files, and the imported modules in or below the folders of those files."""
    parts, files = {each.SerializeToString(deterministic=True) for each in register.types}, set[Path]()
    for actor in actors:
        for handler in (actor.handler, *actor.timer_handlers.values(), *actor.reply_handlers.values()):
            code = inspect.unwrap(handler.function).__code__
            if Path(code.co_filename).is_file():
                files.add(Path(code.co_filename).absolute())
            else:  # a notebook or an interactive session
                parts.add(marshal.dumps(code, 2))
    folders = {file.parent for file in files}
    for module in list(sys.modules.values()):
        file = Path(getattr(module, "__dict__", {}).get("__file__") or "")
        if file.suffix == ".py" and any(_is_own(file, folder) for folder in folders) and file.is_file():
            files.add(file)
    parts.update(file.read_bytes() for file in files)
    return hashlib.sha256(b"\0".join(sorted(parts))).hexdigest()[:12]


def _is_own(file: Path, folder: Path) -> bool:
    if not file.is_relative_to(folder):
        return False
    # A virtual environment, or Python itself, may be installed below the folder.
    below, stdlib = file.relative_to(folder).parts, Path(sysconfig.get_path("stdlib"))
    return not ({"site-packages", "dist-packages"} & set(below) or (stdlib.is_relative_to(folder) and file.is_relative_to(stdlib)))
