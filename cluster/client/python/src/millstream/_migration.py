"""Reads a state that another version has stored: the fields that the type lacks, and the migration hook."""

from collections.abc import Callable
from typing import Any

import msgspec

from ._codec import encode
from ._notes import Notes, merge, raw_fields
from .errors import EncodingError, UsageError

# The stored fields that the state's type does not declare: their JSON by name, or another such dict for a nested object.
Unknown = dict[str, Any]

_raw_items = msgspec.json.Decoder(list[msgspec.Raw]).decode


class Mismatch:
    """How stored JSON differs from `known`, the JSON of the object that was decoded from it."""

    def __init__(self, stored: bytes, known: bytes, *, keep_unknown: bool) -> None:
        self.renamed: list[tuple[list[str], list[str]]] = []
        """The unknown and the missing fields of each object that has both."""
        self._keep_unknown = keep_unknown
        self.unknown = self._compare(stored, known, "$")

    def _compare(self, stored: bytes, known: bytes, path: str) -> Unknown:
        unknown: Unknown = {}
        if stored == known:
            return unknown
        kinds = stored.lstrip()[:1] + known[:1]
        if kinds == b"{{":
            fields, declared = raw_fields(stored), raw_fields(known)
            for name, value in fields.items():
                if name not in declared:
                    unknown[name] = value
                elif nested := self._compare(bytes(value), bytes(declared[name]), f"{path}.{name}"):
                    unknown[name] = nested
            if (extra := fields.keys() - declared.keys()) and (missing := declared.keys() - fields.keys()):
                self.renamed.append((sorted(extra), sorted(missing)))
        elif kinds == b"[[":
            # A handler may reorder a list, so there is no telling which item would get the fields back.
            for item, declared_item in zip(_raw_items(stored), _raw_items(known), strict=False):
                if (nested := self._compare(bytes(item), bytes(declared_item), f"{path}[]")) and self._keep_unknown:
                    raise EncodingError(
                        f"the items of {path} in the stored state have fields that this version would lose: {', '.join(nested)}. "
                        'Declare them, migrate them, or pass unknown_fields="drop"'
                    )
        return unknown


def with_unknown(data: bytes, unknown: Unknown) -> bytes:
    """Puts unknown fields back into the objects that they came from, where those still exist."""
    if not data.startswith(b"{"):
        return data
    fields = raw_fields(data)
    for name, kept in unknown.items():
        if not isinstance(kept, dict):
            fields.setdefault(name, kept)
        elif name in fields:
            fields[name] = msgspec.Raw(with_unknown(bytes(fields[name]), kept))
    return msgspec.json.encode(fields)


def notes_of_unknown(notes: Notes, unknown: Unknown) -> Notes:
    """Returns the notes that belong to unknown fields."""
    found = {}
    for name, kept in unknown.items():
        below = notes.get(f".{name}", {})
        if below := notes_of_unknown(below, kept) if isinstance(kept, dict) else below:
            found[f".{name}"] = below
    return found


def migrate(hook: Callable[[Any], Any], data: bytes, notes: Notes) -> tuple[bytes, Notes]:
    """Runs a hook on stored JSON. The notes follow the values that it moves, so a renamed deque keeps its maxlen."""
    plain = msgspec.json.decode(data)
    before = msgspec.json.encode(plain)
    noted: dict[int, tuple[Any, Notes]] = {}
    _index_notes(plain, notes, noted)
    result = run_hook(hook, plain)
    migrated = encode(result)
    if migrated == before:
        return data, notes
    # Nothing records that a state was migrated, so the hook will see its own result at each later load.
    if msgspec.json.decode(encode(run_hook(hook, msgspec.json.decode(migrated)))) != msgspec.json.decode(migrated):
        raise changed_again(hook)
    return migrated, merge(_find_notes(result, noted), notes) if notes else notes


def run_hook(hook: Callable[[Any], Any], stored: Any) -> Any:
    result = hook(stored)
    if result is None and stored is not None:
        raise UsageError(f"{hook.__name__} must return the state, also if it changes it in place or not at all")
    return result


def changed_again(hook: Callable[[Any], Any]) -> UsageError:
    return UsageError(f'{hook.__name__} changes a state that it has already migrated; test for the old form, as in `if "total" in stored`')


def _children(plain: Any) -> list[tuple[Any, Any]]:
    return list(plain.items() if isinstance(plain, dict) else enumerate(plain) if isinstance(plain, list) else ())


def _index_notes(plain: Any, notes: Notes, noted: dict[int, tuple[Any, Notes]]) -> None:
    if isinstance(plain, (dict, list)) or (isinstance(plain, str) and len(plain) > 1):  # Python shares other equal values
        noted[id(plain)] = (plain, notes)  # the reference keeps the id from being used again
    for key, part in _children(plain):
        if below := notes.get(f".{key}"):
            _index_notes(part, below, noted)


def _find_notes(plain: Any, noted: dict[int, tuple[Any, Notes]]) -> Notes:
    found = {f".{key}": below for key, part in _children(plain) if (below := _find_notes(part, noted))}
    return merge(found, noted[id(plain)][1]) if id(plain) in noted else found
