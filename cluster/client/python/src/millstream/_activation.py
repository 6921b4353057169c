"""One actor for the duration of one batch."""

from typing import Any

from ._state import Kept, StateCodec
from .errors import LimitError, UsageError

_NOT_LOADED: Any = object()


class Activation:
    """An actor's state, and its progress through its messages [next, end).

    `stored` is the state after the last handled message. A handler works on an object decoded from it, so dropping that object
    undoes even changes that were made in place.
    """

    __slots__ = ("_codec", "_deleted", "_state", "_unknown", "_used", "end", "id", "next", "stopped", "stored")

    def __init__(self, codec: StateCodec | None, id: bytes, stored: bytes, first: int, end: int) -> None:
        self.id = id
        self.stored = stored
        self.next = first
        self.end = end
        self.stopped = False
        self._codec = codec
        self._state = _NOT_LOADED
        self._unknown: Kept | None = None
        self._used = self._deleted = False

    def get(self) -> Any:
        if self._state is _NOT_LOADED:
            if self._codec is None:
                raise UsageError("this actor type has no state; declare one, as in @app.actor(state=dict)")
            if self.stored and not self._deleted:
                self._state, self._unknown = self._codec.load(self.stored, self.id)
            else:
                self._state, self._unknown = self._codec.new(self.id), None
        self._used = True
        return self._state

    def set(self, state: Any) -> None:
        self.get()  # finds the unknown fields
        self._state = state

    def exists(self) -> bool:
        return self._used or (bool(self.stored) and not self._deleted)

    def delete(self) -> None:
        self._state, self._used, self._deleted = _NOT_LOADED, False, True

    def prepare(self, limit: int) -> bytes:
        """Returns the next value of `stored`. The caller assigns it, or calls `roll_back`."""
        data = b"" if self._deleted else self.stored
        if self._used and self._codec:
            state = self._state
            data, self._state = self._codec.snapshot(state, self.id)
            if len(data) > limit:
                data, self._state = self._codec.snapshot(state, self.id, lean=True)
            if self._unknown:
                data = self._unknown.added_to(data)
                self._state = _NOT_LOADED  # the handler may have removed objects that had unknown fields
            if not data:
                self._state = _NOT_LOADED  # empty bytes are no state
            if len(data) > limit:
                raise LimitError(f"the state has {len(data)} bytes, and the limit is {limit}; spread it over more actors")
        self._used = self._deleted = False
        return data

    def roll_back(self) -> None:
        self._state, self._used, self._deleted = _NOT_LOADED, False, False
