"""Stores values of one type so that they are read back the same, or says why it cannot.

To store a state:
1. Encode it as plain JSON, and decode a copy from that.
2. Compare the two (_comparison.py). Without a difference, which is usual, the JSON is the stored form.
3. Otherwise apply the comparison's notes to the copy (_restore.py), and compare again. The JSON and the notes are stored together
   (_notes.py). A difference that is left is an error, or a warning if the package of 0.3.0 has accepted it.
"""

import annotationlib
import contextlib
import dataclasses
import functools
import marshal
import re
import typing
from collections.abc import Callable
from typing import Any

import msgspec

from ._codec import encode_unchecked, state_reader
from ._comparison import Comparison, Difference, Severity, steps_of
from ._defaults import Defaults, place_of
from ._notes import STARS, Notes, encode_with_numbers, has_numbers, join, merge, split, with_numbers
from ._placeholders import Warn, find, reconcile, with_secrets
from ._restore import Restoration, warn_of_stars
from ._shapes import COLLECTIONS, classes_in, fields_of, is_array_type, is_pydantic, without_alias
from .errors import EncodingError, UsageError

_SCALARS = (str, int, float, bool)
_MOVE_ADVICE = ". It is kept if the state is a dataclass, or a model that ignores extra fields"


class StateFormat:
    """The stored form of one type. `initial` is a value whose factories and bounds count as defaults."""

    def __init__(self, annotation: Any, initial: Any = None, keeps_fields_set: Callable[[], bool] = lambda: True) -> None:
        self._reader = state_reader(annotation)
        self.defaults = Defaults(annotation, initial)
        self.keeps_fields_set = keeps_fields_set
        self._attributes: dict[tuple[type, str], StateFormat] = {}
        used = classes_in(annotation)
        self._has_arrays = any(map(is_array_type, used))
        self.has_models = any(map(is_pydantic, used))
        self.private_names = {name for kind in used for name in getattr(kind, "__private_attributes__", ())}
        self._is_flat = _is_flat(annotation)
        self._is_model = hasattr(annotation, "__pydantic_fields_set__")
        self._is_new_type = self._has_arrays or (not self.has_models and any(kind in COLLECTIONS for kind in used))
        """Whether the package of 0.3.0 refuses the type."""

    def decode(self, stored: bytes, warn: Warn = lambda _: None) -> Any:
        """Returns a stored value."""
        return self.read(*split(stored), warn)[0]

    def read(self, data: bytes, notes: Notes, warn: Warn) -> tuple[Any, bytes]:
        """Returns the value of JSON with notes, and the JSON that it was read from, with its placeholders."""
        data = revealed = reconcile(data, notes, warn) if notes else data
        if secrets := list(find(notes, "secret")):
            revealed = msgspec.json.encode(with_secrets(msgspec.json.decode(data), notes))
        try:
            value = self.parse(revealed, notes)
        except EncodingError as error:
            raise EncodingError(_without_secrets(str(error), secrets)) if secrets else error from None
        if notes:
            value = Restoration(self, warn).restore(value, notes)
        if self.has_models and STARS.encode() in revealed:
            warn_of_stars(value, warn)
        return value, data

    def parse(self, data: bytes, notes: Notes) -> Any:
        """Validates JSON, with the arrays and the non-finite floats of its notes."""
        if not (notes and has_numbers(notes)):
            return self._reader.decode(data)
        return self._reader.convert(with_numbers(msgspec.json.decode(data), notes))

    def store(self, state: Any, *, lean: bool = False) -> tuple[bytes, Any, list[str]]:
        """Returns the stored form, a copy read from it, and warnings. `lean` leaves out what 0.3.0 did not count towards the limit."""
        if self._is_flat and (copied := self._store_flat(state)):
            return copied
        try:
            data, notes, copy, found = self._compare(state, lean)
            if not found.differences:
                return join(data, notes), copy, []
            needs_notes = bool(notes) or found.essential or self._is_new_type
            if found.notes and (needs_notes or (_ignores_unknown_fields(copy) and not lean)):
                copy = Restoration(self, lambda _: None).restore(copy, found.notes)
                left = Comparison(self, state, copy, lean=lean).differences
                return join(data, merge(found.notes, notes)), copy, _judge(left, state, copy) if left else []
        except RecursionError:
            raise EncodingError("the state is nested too deeply") from None
        # After a rollback, the package of 0.3.0 would fail on notes in this state, or take them for its data.
        left = [each._replace(problem=each.problem + _MOVE_ADVICE) if each.has_note and not lean else each for each in found.differences]
        return join(data, notes), copy, _judge(left, state, copy)

    def json_of(self, value: Any) -> bytes:
        """Returns a value's JSON for a look at its shape: it may have null for a non-finite float."""
        if not self._has_arrays:
            with contextlib.suppress(EncodingError):
                return encode_unchecked(value)
        return encode_with_numbers(value)[0]

    def have_same_json(self, a: Any, b: Any) -> bool:
        try:
            return a == b if isinstance(a, set) else self.json_of(a) == self.json_of(b)
        except EncodingError:  # only the model around them can encode them, as with a list of secrets
            return type(a) is type(b) and len(fields_of(a) or ()) == len(fields_of(b) or ())

    def of_attribute(self, owner: Any, name: str) -> StateFormat:
        """Returns the format of an attribute that is no field, such as a private one of pydantic."""
        if (owner, name) not in self._attributes:
            private = getattr(owner, "__private_attributes__", {}).get(name)
            initial = (private.default_factory() if private.default_factory else private.default) if private else None
            self._attributes[owner, name] = StateFormat(_declared_type(owner, name), initial, self.keeps_fields_set)
        return self._attributes[owner, name]

    def _store_flat(self, state: Any) -> tuple[bytes, Any, list[str]] | None:
        """Is a shortcut for the usual state, which has only scalars. Their marshalled bytes show their types and all their bits."""
        try:
            data = encode_unchecked(state)
            copy = self._reader.decode(data)
            seen, seen_in_copy = getattr(state, "__dict__", state), getattr(copy, "__dict__", copy)
            # Later versions of the format depend on reference counts.
            same = type(state) is type(copy) and marshal.dumps(seen, 2) == marshal.dumps(seen_in_copy, 2)
        except EncodingError, ValueError:
            return None
        if same and self._is_model and state.__pydantic_fields_set__ != copy.__pydantic_fields_set__:
            same = not self.keeps_fields_set()
        return (join(data, {}), copy, []) if same else None

    def _compare(self, state: Any, lean: bool) -> tuple[bytes, Notes, Any, Comparison]:
        # The fast encoder writes null for a non-finite float, and a bare list for an array that no type declares. Both are found by
        # their effect: an error, or a difference without a note.
        if not self._has_arrays:
            try:
                data = encode_unchecked(state)
                copy = self._reader.decode(data)
                found = Comparison(self, state, copy, lean=lean)
                unexplained = any(not each.has_note and each.severity is not Severity.WARNING for each in found.differences)
                # A model can be configured to write these bare. That is no JSON, so notes could not be split from it.
                if not unexplained and not (found.notes and (b"Infinity" in data or b"NaN" in data)):
                    return data, {}, copy, found
            except EncodingError:
                pass
        data, notes = encode_with_numbers(state)
        copy = self.parse(data, notes)
        return data, notes, copy, Comparison(self, state, copy, lean=lean)


@functools.lru_cache(256)
def state_decoder(annotation: Any) -> Callable[[bytes], Any]:
    """Returns a function that reads a stored state as a type, outside of a worker. For Any it returns plain JSON."""
    if annotation in (bytes, bytes | None):
        return bytes
    format = StateFormat(annotation)
    return (lambda stored: format.parse(split(stored)[0], {})) if annotation is Any else format.decode


def _without_secrets(error: str, secrets: list[str]) -> str:
    """Removes the secrets from an error of validation. pydantic quotes its input, and may shorten it."""
    error = re.sub(r"input_value=.*, (?=input_type=)", "", error)
    for secret in filter(None, secrets):
        error = error.replace(secret, STARS)
    return error


def _is_flat(annotation: Any) -> bool:
    """Reports whether a type is a scalar, or a class with only such fields, and nothing outside the __dict__ of its instances."""
    if not isinstance(annotation, type):
        return False
    kind: Any = annotation
    if hasattr(kind, "__pydantic_fields_set__") and not kind.__private_attributes__ and kind.model_config.get("extra") != "allow":
        hints = [field.annotation for field in kind.model_fields.values()]
    elif hasattr(kind, "__dataclass_fields__") and not hasattr(kind, "__slots__") and not hasattr(kind, "__post_init__"):
        hints = list(typing.get_type_hints(kind).values())
    else:
        hints = [kind]
    return all(hint in _SCALARS or hint in [scalar | None for scalar in _SCALARS] for hint in hints)


def _judge(differences: list[Difference], state: Any, copy: Any) -> list[str]:
    """Raises the first difference that is an error. Otherwise it returns the warnings."""
    errors = [each for each in differences if each.severity is Severity.ERROR]
    if not errors and (errors := [each for each in differences if each.severity is not Severity.WARNING]) and _are_equal(state, copy):
        errors = []
    if errors:
        raise EncodingError(errors[0].problem.replace("{}", "state" + "".join(steps_of(errors[0].path))))
    return [each.problem.replace("{}", place_of(each.path)) for each in differences]


def _are_equal(state: Any, copy: Any) -> bool:
    """Is the test with which the package of 0.3.0 accepted a state."""
    try:
        return type(copy) is type(state) and bool(getattr(copy, "__dict__", copy) == getattr(state, "__dict__", state))
    except ValueError:  # NumPy arrays have no truth value
        return False


def _ignores_unknown_fields(state: Any) -> bool:
    if isinstance(state, msgspec.Struct):
        return not (state.__struct_config__.array_like or state.__struct_config__.forbid_unknown_fields)
    config = getattr(state, "model_config", None) or getattr(state, "__pydantic_config__", None) or {}
    is_object = dataclasses.is_dataclass(state) or (is_pydantic(state) and not state.__pydantic_root_model__)
    return is_object and config.get("extra") in (None, "ignore")


def _declared_type(owner: type, name: str) -> Any:
    for base in owner.__mro__:
        if name in (declared := annotationlib.get_annotations(base, format=annotationlib.Format.FORWARDREF)):
            # Resolves only this annotation: others of the class may have names that exist only for a type checker.
            holder = type("Holder", (), {"__annotations__": {name: declared[name]}, "__module__": base.__module__})
            try:
                return without_alias(typing.get_type_hints(holder, include_extras=True)[name])
            except NameError as error:
                raise UsageError(str(error)) from None
    return Any
