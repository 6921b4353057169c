"""Reads a state that another version has stored: the fields that the type lacks, and the migration hook."""

import copy
from collections import Counter, deque
from collections.abc import Callable
from datetime import datetime, time
from typing import Any
from zoneinfo import ZoneInfo

import msgspec

from ._format import StateFormat
from ._moves import Moves
from ._notes import STARS, Notes, encode_with_numbers, join, merge, raw_fields
from ._placeholders import Warn, children, find, real_values
from ._shapes import is_pydantic, step_of
from .errors import EncodingError, UsageError

# The stored fields that the state's type does not declare: their JSON by name, or another such dict for a nested object.
Unknown = dict[str, Any]

_FROM_VALUES = ("secret", "secret_bytes", "public", "float", "dtype", "shape", "attribute")  # notes that a run of a hook makes anew
_DETAILS = ("maxlen", "dtype")  # notes that a new list lacks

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


def migrate(hook: Callable[[Any], Any], format: StateFormat, data: bytes, notes: Notes, warn: Warn) -> tuple[bytes, Notes]:
    """Runs a hook on the real values of a stored state, and returns the stored form of its result."""
    migrated = _Run(format, data, notes, warn).through(hook)
    if migrated == (data, notes):
        return migrated
    # Nothing records that a state was migrated, so the hook will see its own result at each later load.
    again = _Run(format, *migrated, warn).through(hook)
    if again != migrated and _Run(format, *again, warn).values() != _Run(format, *migrated, warn).values():
        raise changed_again(hook)
    return migrated


def run_hook(hook: Callable[[Any], Any], stored: Any) -> Any:
    result = hook(stored)
    if result is None and stored is not None:
        raise UsageError(f"{hook.__name__} must return the state, also if it changes it in place or not at all")
    return result


def changed_again(hook: Callable[[Any], Any]) -> UsageError:
    return UsageError(f'{hook.__name__} changes a state that it has already migrated; test for the old form, as in `if "total" in stored`')


class _Run:
    """One run of a hook: it turns a stored state into real values, and the hook's result into JSON with placeholders and notes.

    Secrets, arrays and non-finite floats get new notes from their values. A text counts as a secret if it is new and contains one. The
    other notes follow an object that the hook moves, so a renamed deque keeps its maxlen, and else stay at their place.
    """

    def __init__(self, format: StateFormat, data: bytes, notes: Notes, warn: Warn) -> None:
        self._format, self._data, self._notes = format, data, copy.deepcopy(notes)
        self._warn = warn
        self._plain = real_values(data, self._notes, warn)
        self._known: dict[int, tuple[Any, Notes]] = {}  # the reference keeps the id from being used again
        self._secrets: set[str | bytes] = set()
        self._public: set[str] = set()
        self._new_lists: list[Notes] = []
        self._index(self._plain, self._notes)

    def values(self) -> Any:
        """Returns the real values in a form that can be compared."""
        return msgspec.json.decode(encode_with_numbers(self._plain)[0])

    def through(self, hook: Callable[[Any], Any]) -> tuple[bytes, Notes]:
        before = Counter(name for name in _DETAILS for _ in find(self._notes, name))
        moves = Moves(self._plain, self._notes)
        result = run_hook(hook, self._plain)
        plain, notes = self._conceal(result, self._notes)
        moves.follow(result, notes, self._warn)
        data, numbers = encode_with_numbers(plain)
        merge(notes, numbers)
        # Whether a new list needs what has been lost depends on its declared type, so _restore.py warns.
        if lost := [name for name in before if len(list(find(notes, name))) < before[name]]:
            for each in self._new_lists:
                each["lost"] = lost
        is_unchanged = data == msgspec.json.encode(msgspec.json.decode(self._data))  # the stored text may have longer numbers
        return self._data if is_unchanged else data, _pruned(notes)

    def _index(self, plain: Any, notes: Notes) -> None:
        if isinstance(plain, (dict, list)) or (isinstance(plain, str) and len(plain) > 1):  # Python shares other equal values
            self._known[id(plain)] = (plain, notes)
        if isinstance(plain, bytes) or (isinstance(plain, str) and notes.get("secret")):
            self._secrets.add(plain)
        elif isinstance(plain, str):
            self._public.add(plain)
        for key, part in children(plain):
            self._index(part, notes.get(f".{key}", {}))

    def _conceal(self, value: Any, at_place: Notes) -> tuple[Any, Notes]:
        """Returns a value with stars for its secrets, and its notes. `at_place` are those of the value that was in its place."""
        is_known = id(value) in self._known
        old = self._known[id(value)][1] if is_known else at_place
        if hasattr(value, "get_secret_value"):
            return STARS, _secret_note(value.get_secret_value())
        if is_pydantic(value) and STARS in value.model_dump_json():
            return self._conceal(value.model_dump(by_alias=True, round_trip=True), at_place)
        if isinstance(value, (str, bytes)) and ((is_known and old.get("secret")) or self._has_secret(value)):
            return (STARS, _secret_note(value)) if isinstance(value, str) or self._format.has_models else (value, {})
        if isinstance(value, bytes) and self._format.has_models:  # pydantic would take the letters of base64 for the bytes
            return STARS, _secret_note(value) | {"public": True}
        notes = {key: note for key, note in old.items() if key[:1] != "." and key not in _FROM_VALUES}
        if isinstance(value, (datetime, time)) and isinstance(value.tzinfo, ZoneInfo) and value.tzinfo.key:
            notes |= {"zone": value.tzinfo.key, "fold": value.fold}
        if isinstance(value, deque):
            notes |= {"maxlen": value.maxlen, "deque": True}
        elif isinstance(value, list) and not is_known and "maxlen" not in notes:
            self._new_lists.append(notes)
        # The hook cannot see an attribute that is the same object as another part, or that belongs to no JSON object.
        notes |= {key: note for key, note in old.items() if key[:1] == "." and ("value" in note or "same" in note)}
        if isinstance(value, dict):
            return self._conceal_fields(value, old, notes), notes
        if not isinstance(value, (list, tuple, deque)):
            return value, notes
        items = []
        for index, item in enumerate(value):
            item, notes[f".{index}"] = self._conceal(item, old.get(f".{index}", {}))
            items.append(item)
        return items, notes

    def _conceal_fields(self, value: dict[Any, Any], old: Notes, notes: Notes) -> dict[Any, Any]:
        fields = {}
        for key, part in value.items():
            step = step_of(value, key) or ""
            part, below = self._conceal(part, old.get(step, {}))
            if "attribute" in old.get(step, ()) or key in self._format.private_names:
                data, numbers = encode_with_numbers(part)
                below = {"value": msgspec.json.decode(join(data, _pruned(merge(below, numbers))))}
            else:
                fields[key] = part
            notes[step] = below
        return fields

    def _has_secret(self, value: str | bytes) -> bool:
        if not self._secrets or value in self._public:
            return False
        return any(_letters(secret) in _letters(value) for secret in self._secrets if _letters(secret))


def _letters(text: str | bytes) -> bytes:
    return (text.encode() if isinstance(text, str) else text).strip().lower()


def _secret_note(secret: Any) -> Notes:
    return {"secret_bytes": secret.hex()} if isinstance(secret, bytes) else {"secret": secret}


def _pruned(notes: Notes) -> Notes:
    """Returns notes without the steps that lead to none."""
    pruned = {key: _pruned(note) if key[:1] == "." else note for key, note in notes.items()}
    return {key: note for key, note in pruned.items() if key[:1] != "." or note}
