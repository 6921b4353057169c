"""The exceptions of this package."""


class MillstreamError(Exception):
    """The base of all exceptions of this package."""


class UsageError(MillstreamError):
    """The program uses the package in a way that cannot work. The message says what to change."""


class EncodingError(MillstreamError):
    """A message or a state does not fit its type, or JSON would change it."""


class InvalidMessageError(EncodingError):
    """A message does not fit the handler's annotation, so the handler was not called."""


class LimitError(MillstreamError):
    """A state, a message or the number of effects exceeds the application's limit."""


_BLOCKED = "the outcome is unknown: the message waits, because a failed message blocks "  # as topology/actor/call has it


class ServerError(MillstreamError):
    """The cluster rejected a request, or could not be reached.

    `code` is a stable name such as `ACTOR_FAILED`. If `retryable` is set, the same request may succeed later.
    """

    def __init__(self, code: str, message: str, hint: str = "", retryable: bool = False) -> None:
        super().__init__(code, message, hint, retryable)
        self.code = code
        self.message = message
        self.hint = hint
        self.retryable = retryable
        self.request_id: str | None = None
        """Set by `Client.call`. Repeating the call with this id has no second effect."""

    @property
    def blocked(self) -> bool:
        """A call has ended at once because its actor is blocked. The message waits for the actor, so the outcome is unknown."""
        return self.code == "REQUEST_TIMED_OUT" and self.message.startswith(_BLOCKED)

    def __str__(self) -> str:
        return f"{self.code}: {self.message}" + (f" ({self.hint})" if self.hint else "")


class PermanentError(MillstreamError):
    """Raise it in a handler if further attempts are useless. The error policy then applies at once."""


class RefusedError(MillstreamError):
    """Raise it in a handler to refuse a message: it has no effect, its caller gets the reason, and no error policy applies."""
