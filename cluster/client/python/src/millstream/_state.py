"""Loads and stores the state of an actor, so that the next message sees exactly what the last one left."""

import functools
import json
import logging
from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple

from ._codec import encode
from ._format import StateFormat
from ._migration import Mismatch, Unknown, changed_again, migrate, notes_of_unknown, run_hook, with_unknown
from ._notes import STARS, Notes, join, merge, split
from ._placeholders import Warn, has_exposed_secret
from .errors import EncodingError, UsageError

log = logging.getLogger("millstream")

_MAX_WARNINGS = 100  # for one actor type


class Kept(NamedTuple):
    """What a stored state has beyond its type."""

    fields: Unknown
    notes: Notes

    def added_to(self, stored: bytes) -> bytes:
        data, notes = split(stored)
        return join(with_unknown(data, self.fields), merge(notes, self.notes))


class StateWarning(NamedTuple):
    actor_type: str
    id: bytes  # empty for the state of a new actor, at the start
    text: str

    def line(self, *, with_id: bool = True) -> str:
        actor = f" {self.id.decode(errors='replace')!r}" if with_id and self.id else ""
        return f"{self.actor_type}{actor}: {self.text}"


class StateCodec:
    """The encoding of one actor type's state."""

    def __init__(
        self, name: str, annotation: Any, initial: Callable[[], Any] | None, *, keep_unknown: bool, keeps_fields_set: Callable[[], bool]
    ) -> None:
        self.migration: Callable[[Any], Any] | None = None
        self.unreported: deque[StateWarning] = deque()
        """Warnings that are in the worker's log, and still have to be sent to the cluster."""
        self._name = name
        self._initial = initial or annotation
        self._keep_unknown = keep_unknown
        self._warned: set[str] = set()
        self._is_bytes = annotation in (bytes, bytes | None)
        try:
            state = self._initial()
        except (TypeError, ValueError) as error:
            StateFormat(annotation)  # a type that is not supported is the better advice
            raise UsageError(
                f"cannot create the state of a new actor: {error}. Give every field a default, or pass initial=lambda: ..."
            ) from None
        self._format = StateFormat(annotation, state, keeps_fields_set)
        self._starts_with_bytes = self._is_bytes and bool(state)
        self.snapshot(state, b"")

    def decode(self, stored: bytes) -> Any:
        """Returns a stored state as a handler would see it."""
        if self._is_bytes:
            return self._migrated_bytes(stored)
        return self._format.read(*self._migrated(stored, lambda _: None), lambda _: None)[0]

    def load(self, stored: bytes, id: bytes) -> tuple[Any, Kept | None]:
        """Returns a stored state, and what its type leaves out."""
        if self._is_bytes:
            return self._migrated_bytes(stored), None
        warn, kept = functools.partial(self._warn, id), None
        data, notes = self._migrated(stored, warn)
        state, data = self._format.read(data, notes, warn)
        if (known := self._format.json_of(state)) != data:
            if STARS.encode() in known:
                _warn_of_exposed_secret(stored, known, warn)
            mismatch = Mismatch(data, known, keep_unknown=self._keep_unknown)
            for unknown, missing in mismatch.renamed:
                self._warn(
                    id,
                    f"the stored state has {', '.join(unknown)}, which its class lacks, and lacks {', '.join(missing)}, which gets its "
                    f"default. After a rename, move the value in a function with @{self._name}.migrate; otherwise remove it there",
                )
            if self._keep_unknown and mismatch.unknown:
                kept = Kept(mismatch.unknown, notes_of_unknown(notes, mismatch.unknown))
        return state, kept

    def new(self, id: bytes) -> Any:
        """Returns the state of a new actor. It is a copy, in case `initial` returns a shared object."""
        return self.snapshot(self._initial(), id)[1]

    def snapshot(self, state: Any, id: bytes, *, lean: bool = False) -> tuple[bytes, Any]:
        """Returns a state's stored form, and a copy read from it. Raises EncodingError, or warns, if the copy differs."""
        if self._is_bytes:
            if not isinstance(state, (bytes, bytearray, memoryview)):
                raise EncodingError(f"state would change when it is stored: this {type(state).__name__} is read back as bytes. Convert it")
            if not state and self._starts_with_bytes:
                self._warn(id, "empty bytes are no state, so the next message gets the initial one. Use a dataclass with a field of bytes")
            return bytes(state), bytes(state)
        stored, copy, warnings = self._format.store(state, lean=lean)
        for warning in warnings:
            self._warn(id, warning)
        return stored, copy

    def _migrated(self, stored: bytes, warn: Warn) -> tuple[bytes, Notes]:
        return migrate(self.migration, self._format, *split(stored), warn) if self.migration else split(stored)

    def _migrated_bytes(self, stored: bytes) -> bytes:
        if not self.migration:
            return stored
        migrated = encode(run_hook(self.migration, stored))
        if migrated != stored and run_hook(self.migration, migrated) != migrated:
            raise changed_again(self.migration)
        return migrated

    def _warn(self, id: bytes, text: str) -> None:
        """Logs each text once, with the first actor that it applies to."""
        if text not in self._warned and len(self._warned) < _MAX_WARNINGS:
            self._warned.add(text)
            warning = StateWarning(self._name, id, text)
            log.warning("%s", warning.line())
            self.unreported.append(warning)


def _warn_of_exposed_secret(stored: bytes, written: bytes, warn: Warn) -> None:
    data, notes = split(stored)
    if has_exposed_secret(json.loads(data), notes, json.loads(written)):
        warn(
            "an edit or an earlier version has stored a secret as ordinary text, so SQL has shown it, and the topics of views may keep it. "
            "If their readers must not know it, replace it: after this message, `millstream actor edit` can write one over its stars"
        )
