"""Puts the real values in the place of what stored JSON only stands in for, and drops the notes that the JSON has outdated.

    {"a": "**********", "b": "new", "$millstream": {".a": {"secret": "AAA"}, ".b": {"secret": "old"}}}

is read as {"a": "AAA", "b": "new"}.

This happens before the JSON is validated, so it does not depend on the type, which may have changed. An operator or the package of 0.3.0
may have changed the JSON alone. The JSON then wins: a note applies only to a value that it fits.
"""

import copy
from collections.abc import Callable, Iterator
from typing import Any

import msgspec

from ._notes import STARS, Notes, array_of, merge, split, with_numbers
from .errors import EncodingError

Warn = Callable[[str], None]

_SECRETS = ("secret", "secret_bytes")


def children(plain: Any) -> list[tuple[Any, Any]]:
    """Returns the keys or indexes of parsed JSON, with their values."""
    return list(plain.items() if isinstance(plain, dict) else enumerate(plain) if isinstance(plain, list) else ())


def find(notes: Notes, *names: str) -> Iterator[Any]:
    """Yields the notes with one of these names, at any depth."""
    for key, note in notes.items():
        if key.startswith("."):
            yield from find(note, *names)
        elif key in names and note is not None:
            yield note


def reconcile(data: bytes, notes: Notes, warn: Warn) -> bytes:
    """Changes `notes` to fit the JSON, and returns the JSON."""
    if not any(True for _ in find(notes, *_SECRETS, "dtype", "value", "same")):
        return data
    plain = msgspec.json.decode(data)
    aliases = [(part, below) for part, below in _noted(plain, notes) if "same" in below]
    for _, below in aliases:  # only the first place of a shared object has the notes of its parts
        merge(below, copy.deepcopy(_follow(plain, notes, below["same"])[1]))
    edited = False
    for part, below in _noted(plain, notes):
        _drop_outdated(part, below, warn)
        edited |= _take_edited_attributes(part, below)
    for part, below in aliases:  # their stars are equal even if their secrets are not
        first, first_notes = _follow(plain, notes, below["same"])
        if first is not None and with_secrets(copy.deepcopy(first), first_notes) != with_secrets(copy.deepcopy(part), below):
            del below["same"]
    return msgspec.json.encode(plain) if edited else data


def with_secrets(plain: Any, notes: Notes, *, with_bytes: bool = False) -> Any:
    """Puts the secrets back into parsed JSON. JSON cannot have bytes, so _restore.py does that for a state's type."""
    if isinstance(plain, str) and plain == STARS:
        if with_bytes and "secret_bytes" in notes:
            return bytes.fromhex(notes["secret_bytes"])
        return plain if notes.get("secret") is None else notes["secret"]
    for key, part in children(plain):
        if below := notes.get(f".{key}"):
            plain[key] = with_secrets(part, below, with_bytes=with_bytes)
    return plain


def real_values(data: bytes, notes: Notes, warn: Warn) -> Any:
    """Returns parsed JSON with all that it stands in for. Attributes that are no fields become keys, and their notes say `attribute`."""
    plain = msgspec.json.decode(reconcile(data, notes, warn))
    placed = sum(below.get(name) is not None for _, below in _noted(plain, notes) for name in _SECRETS)
    has_stray_secrets = placed < len(list(find(notes, *_SECRETS)))
    owners = [(part, below) for part, below in _noted(plain, notes) if isinstance(part, dict)]
    plain = with_numbers(with_secrets(plain, notes, with_bytes=True), notes)
    if has_stray_secrets and _has_stars(plain):
        raise EncodingError(
            "the stored state has stars, and a secret in $millstream whose place is not in the JSON, so it cannot be migrated. "
            "Put the real value in the place of the stars with `millstream actor edit`"
        )
    for owner, owner_notes in owners:
        for step, below in owner_notes.items():
            if step.startswith(".") and "value" in below:
                inner_data, inner_notes = split(msgspec.json.encode(below["value"]))
                owner[step[1:]] = real_values(inner_data, inner_notes, warn)
                owner_notes[step] = inner_notes | {"attribute": True}
    return plain


def has_exposed_secret(stored: Any, notes: Notes, written: Any) -> bool:
    """Reports whether stored JSON has text where its type writes stars, and no note that makes SQL hide it. Both are parsed."""
    if not notes.keys().isdisjoint((*_SECRETS, "same")):
        return False
    if written == STARS:
        return isinstance(stored, str) and stored not in (STARS, "")
    parts = dict(children(stored))
    return any(has_exposed_secret(parts[key], notes.get(f".{key}", {}), part) for key, part in children(written) if key in parts)


def _has_stars(plain: Any) -> bool:
    return plain == STARS if isinstance(plain, str) else any(_has_stars(part) for _, part in children(plain))


def _noted(plain: Any, notes: Notes) -> Iterator[tuple[Any, Notes]]:
    """Yields each part of parsed JSON that has notes, with them."""
    yield plain, notes
    if any(key.startswith(".") for key in notes):
        for key, part in children(plain):
            if below := notes.get(f".{key}"):
                yield from _noted(part, below)


def _follow(plain: Any, notes: Notes, steps: list[str]) -> tuple[Any, Notes]:
    for step in steps:
        plain, notes = next((part for key, part in children(plain) if f".{key}" == step), None), notes.get(step, {})
    return plain, notes


def _drop_outdated(plain: Any, notes: Notes, warn: Warn) -> None:
    if plain != STARS:
        for name in _SECRETS:
            notes.pop(name, None)
    if not isinstance(plain, list):
        notes.pop("dtype", None)
        return
    if "dtype" in notes and array_of(plain, notes) is None:
        misfit, notes["dtype"] = notes["dtype"], None  # NumPy then chooses one
        if (array := array_of(plain, notes)) is None or array.dtype.kind not in "biufU":
            raise EncodingError(f"an array of the stored state does not fit its dtype {misfit}; repair it with `millstream actor edit`")
        notes["dtype"] = str(array.dtype)
        warn(f"an array of the stored state has items that do not fit its dtype {misfit}. It keeps them, and becomes {array.dtype}")
    if any(find(notes.get(f".{len(plain)}", {}), *_SECRETS)):
        warn(
            "a list of the stored state is shorter than its secrets in $millstream, which go by position. "
            "Unless its last items were removed, the others now have the wrong secrets; set them again"
        )


def _take_edited_attributes(plain: Any, notes: Notes) -> bool:
    """Lets a key of the JSON replace the attribute of that name in the notes. Reports whether it has changed the JSON."""
    names = [name for name in plain if "value" in notes.get(f".{name}", ())] if isinstance(plain, dict) else []
    for name in names:
        notes[f".{name}"] = {"value": plain.pop(name) if name.startswith("_") else plain[name]}  # no field begins with an underscore
    return bool(names)
