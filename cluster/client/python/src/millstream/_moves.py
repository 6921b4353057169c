"""Follows shared objects and zoned times through a migration hook, which sees only separate copies and text.

    {"a": [1], "b": [1], "$millstream": {".b": {"same": [".a"]}}}

If the hook renames a to x, the note of b must lead to x. A value is looked for by its identity, and else at its former place. What cannot
be followed gets a warning.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from ._notes import Notes, encode_with_numbers
from ._placeholders import Warn, children, find

Steps = tuple[str, ...]

_WITH_OFFSET = re.compile(r"(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")


class Moves:
    """Where the parts of a state were before the hook ran."""

    def __init__(self, plain: Any, notes: Notes) -> None:
        self._zones = len(list(find(notes, "zone")))
        self._aliases: defaultdict[Steps, list[Steps]] = defaultdict(list)  # the later places, by the first
        for steps, below in _notes_by_place(notes):
            if "same" in below:
                self._aliases[tuple(below["same"])].append(steps)
        self._before = dict(_by_place(plain)) if self._zones or self._aliases else {}

    def follow(self, result: Any, notes: Notes, warn: Warn) -> None:
        """Corrects the notes of the hook's result."""
        if not self._before:
            return
        after = dict(_by_place(result))
        known = {id(part) for part in self._before.values()}
        new = {steps: part for steps, part in after.items() if id(part) not in known and steps not in self._before}
        self._follow_aliases(after, any(isinstance(part, (dict, list)) for part in new.values()), notes, warn)
        zoned = {steps for steps, below in _notes_by_place(notes) if "zone" in below}
        if len(list(find(notes, "zone"))) < self._zones:
            for steps, part in new.items():
                if steps not in zoned and _has_offset(part):
                    warn(
                        f"{_place(steps)} keeps its offset, but has no time zone, because the migration made it anew. "
                        "Return a datetime with its ZoneInfo"
                    )

    def _follow_aliases(self, after: dict[Steps, Any], has_rebuilt: bool, notes: Notes, warn: Warn) -> None:
        moved = {id(part): steps for steps, part in after.items() if not isinstance(part, (str, bytes, int, float, type(None)))}
        noted = dict(_notes_by_place(notes))
        leading_to = {first: [below for below in noted.values() if below.get("same") == list(first)] for first in self._aliases}
        for first, later in self._aliases.items():
            places = [steps for steps in (first, *later) if steps in self._before]  # the others are attributes outside the JSON
            found = [moved.get(id(self._before[steps]), steps) for steps in places]
            remaining = [steps for steps in found if steps in after]
            is_split = len({encode_with_numbers(_comparable(after[steps]))[0] for steps in remaining}) > 1
            if is_split or (has_rebuilt and len(remaining) < len(found)):
                warn(
                    f"{' and '.join(map(_place, places))} were one object, and the migration has changed or rebuilt them separately. "
                    "To share it again, assign one to the other in the handler"
                )
            if remaining and first in self._before:
                for below in leading_to[first]:
                    below["same"] = list(remaining[0])
                noted.get(remaining[0], {}).pop("same", None)


def _comparable(value: Any) -> Any:
    if hasattr(value, "get_secret_value"):
        return value.get_secret_value()
    return [(key, _comparable(part)) for key, part in children(value)] or value


def _has_offset(value: Any) -> bool:
    return bool(_WITH_OFFSET.fullmatch(value)) if isinstance(value, str) else getattr(value, "tzinfo", None) is not None


def _by_place(plain: Any, steps: Steps = ()) -> Iterator[tuple[Steps, Any]]:
    yield steps, plain
    for key, part in children(plain):
        yield from _by_place(part, (*steps, f".{key}"))


def _notes_by_place(notes: Notes, steps: Steps = ()) -> Iterator[tuple[Steps, Notes]]:
    """Leaves out the attributes that are no fields, whose notes count their steps from themselves."""
    yield steps, notes
    for key, below in notes.items():
        if key.startswith(".") and "attribute" not in below:
            yield from _notes_by_place(below, (*steps, key))


def _place(steps: Steps) -> str:
    """Omits indexes, so that a list gives one warning."""
    return "state" + "".join("[]" if step[1:].isdigit() else step for step in steps)
