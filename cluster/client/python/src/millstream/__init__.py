"""Virtual actors on Millstream: a handler for each key, with durable state, timers and exactly-once messages.

`App` declares and runs handlers, `Client` and `AsyncClient` call actors, and `millstream.testing.Driver` runs them without a server.
"""

from .actor import Actor, ActorOptions, Reply
from .app import App
from .client import AsyncClient, Client
from .context import Address, Context, Source
from .errors import EncodingError, InvalidMessageError, LimitError, MillstreamError, PermanentError, RefusedError, ServerError, UsageError
from .security import Security
from .topics import Input, Output

__all__ = [
    "Actor",
    "ActorOptions",
    "Address",
    "App",
    "AsyncClient",
    "Client",
    "Context",
    "EncodingError",
    "Input",
    "InvalidMessageError",
    "LimitError",
    "MillstreamError",
    "Output",
    "PermanentError",
    "RefusedError",
    "Reply",
    "Security",
    "ServerError",
    "Source",
    "UsageError",
]
