"""Reads an application's source files: to derive a version if it names none, and to see what its states must keep."""

import functools
import hashlib
import inspect
import marshal
import sys
import sysconfig
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from ._proto import workers_pb2 as pb

if TYPE_CHECKING:
    from .actor import Actor


def source_version(actors: Iterable[Actor], register: pb.WorkerRegister) -> str:
    """Hashes the actor types' options, their handlers' files, and the imported modules in or below the folders of those files."""
    parts, files = {each.SerializeToString(deterministic=True) for each in register.types}, set[Path]()
    for actor in actors:
        for function in actor._functions():
            code = inspect.unwrap(function).__code__
            if Path(code.co_filename).is_file():
                files.add(Path(code.co_filename).absolute())
            else:  # a notebook or an interactive session
                parts.add(marshal.dumps(code, 2))
    parts.update(file.read_bytes() for file in _with_own_modules(files))
    return hashlib.sha256(b"\0".join(sorted(parts))).hexdigest()[:12]


@functools.cache
def reads_fields_set(handler_file: str) -> bool:
    """Reports whether a program may ask which fields of a pydantic model were set. Storing that would enlarge nearly every model."""
    if not Path(handler_file).is_file():
        return True
    sources = map(Path.read_bytes, _with_own_modules({Path(handler_file).absolute()}))
    return any(b"exclude_unset" in source or b"fields_set" in source for source in sources)


def _with_own_modules(handler_files: set[Path]) -> set[Path]:
    files, folders = set(handler_files), {file.parent for file in handler_files}
    for module in list(sys.modules.values()):
        file = Path(getattr(module, "__dict__", {}).get("__file__") or "")
        if file.suffix == ".py" and any(_is_own(file, folder) for folder in folders) and file.is_file():
            files.add(file)
    return files


def _is_own(file: Path, folder: Path) -> bool:
    if not file.is_relative_to(folder):
        return False
    # A virtual environment, or Python itself, may be installed below the folder.
    below, stdlib = file.relative_to(folder).parts, Path(sysconfig.get_path("stdlib"))
    return not ({"site-packages", "dist-packages"} & set(below) or (stdlib.is_relative_to(folder) and file.is_relative_to(stdlib)))
