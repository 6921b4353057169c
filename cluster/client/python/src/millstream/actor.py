"""Actor types: their options, and what the signatures of their handlers declare."""

import annotationlib
import inspect
import re
import typing
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, TypedDict, TypeVar, overload

from ._codec import decoder
from ._proto import workers_pb2 as pb
from ._replies import reply_check
from ._shapes import without_alias
from ._state import StateCodec
from ._times import duration_ms
from ._version import reads_fields_set
from .errors import InvalidMessageError, UsageError
from .topics import Input, Output, topic_of

Function = Callable[..., Awaitable[None] | None]
F = TypeVar("F", bound=Function)
M = TypeVar("M", bound=Callable[[Any], Any])
A = TypeVar("A", bound=Callable[..., Any])

_POLICIES = {
    "fail": pb.WORKER_ERROR_POLICY_FAIL,
    "skip": pb.WORKER_ERROR_POLICY_SKIP,
    "dead_letter": pb.WORKER_ERROR_POLICY_DEAD_LETTER,
    "retry": pb.WORKER_ERROR_POLICY_RETRY,
}


class ActorOptions(TypedDict, total=False):
    """The keyword arguments of `App.actor`, `App.batch_actor` and `App.actor_type`. A duration is a timedelta or seconds."""

    name: str
    """The actor type, under which state is stored. Default: the function's name."""
    topics: Sequence[str | Input]
    """Topics whose records are messages. A record's key is the actor's id, unless an `Input` says otherwise."""
    outputs: Sequence[str | Output]
    """Topics that the handler emits to. Others are checked and created at their first use."""
    state: Any
    """The type of `ctx.state`. Default: the S of the annotation `Context[S]`, or no state."""
    initial: Callable[[], Any]
    """Returns the state of a new actor. Default: `state()`."""
    unknown_fields: Literal["keep", "drop"]
    """What happens to stored fields that `state` does not declare. Default: keep."""
    expire_after: timedelta | float
    """Deletes the state of an actor that has no timers, and has had no message for this long. Default: never."""
    on_error: Literal["fail", "skip", "dead_letter", "retry"]
    """What happens to a message after its last attempt. Default: fail."""
    fail_calls: bool
    """A client's call that raises is only its caller's error, at once; `on_error` is for the other messages.

    Default: True for a type with methods, and otherwise False.
    """
    attempts: int
    """Attempts for a message before `on_error` applies. Default: 3."""
    timeout: timedelta | float
    """A handler that runs longer fails. Default: 30 seconds."""
    concurrency: int
    """Handlers that run at a time in one worker. Default: 1 for `def`, 64 for `async def`."""
    max_batch: int
    """Messages in one batch from the cluster. Default: 1,000; fewer for concurrent handlers."""
    partitions: int
    """Partitions of the mailbox topic, when it is created."""


@dataclass(frozen=True)
class Reply[T]:
    """The outcome of `Context.ask`. `ctx.sender` is the actor that was asked."""

    tag: str
    value: T | None
    """None if the handler did not reply, or if there is an error."""
    error: str | None
    """Why the message was refused, skipped or became a dead letter."""


@dataclass(frozen=True, slots=True)
class _Method:
    """What a method declares of its reply, which is what it returns."""

    name: str
    reply: Any
    returns_none: bool
    check: Callable[[object], None]


@dataclass(frozen=True, slots=True)
class Handler:
    """A user's function, and the decoder of its second argument."""

    function: Function
    decode: Callable[[bytes | None], Any]
    takes_value: bool = True
    annotation: Any = Any
    """Of a message."""
    method: _Method | None = None


class Actor:
    """An actor type, as returned by `App.actor`. Pass it to `Context.send`, and add handlers with `method` and `on_timer`."""

    def __init__(self, function: Function | None, options: ActorOptions, *, batch: bool = False, distinct: bool = True) -> None:
        annotations = _annotations(function, (2,), "(contexts, messages)" if batch else "(ctx, message)") if function else [Any, Any]
        context, message = map(_item_type, annotations) if batch else annotations
        _validate(options)
        self.name = options.get("name") or (function.__name__ if function else "")
        self.batch = batch
        self.distinct = distinct
        self.is_async = inspect.iscoroutinefunction(function)
        self.concurrency = 1
        self.handler = Handler(function or self._no_method, decoder(message, "the message", InvalidMessageError), annotation=message)
        self._options = options
        self._takes_plain_messages = function is not None
        self._methods: dict[str, Handler] = {}
        self._files = [_file_of(function)] if function else []
        self.timer_handlers: dict[str | None, Handler] = {}
        self.reply_handlers: dict[str, Handler] = {}
        self.timeout_ms = duration_ms(options.get("timeout", 30), "timeout")

        state = without_alias(options.get("state", next(iter(typing.get_args(context)), None)))
        self.state: StateCodec | None = None
        if state not in (None, type(None), Any) or "initial" in options:
            self.state = StateCodec(
                self.name,
                type(options["initial"]()) if state is None else state,
                options.get("initial"),
                keep_unknown=options.get("unknown_fields") != "drop",
                keeps_fields_set=lambda: any(map(reads_fields_set, self._files)),
            )
        self.definition = pb.WorkerActorType(
            name=self.name,
            inputs=map(topic_of, options.get("topics") or ()),
            outputs=map(topic_of, options.get("outputs") or ()),
            input_options=[each._definition() for each in options.get("topics") or () if isinstance(each, Input)],
            output_options=[each._definition() for each in options.get("outputs") or () if isinstance(each, Output)],
            state_format="bytes" if state is bytes else "json",
            expire_after_ms=duration_ms(options.get("expire_after", 0), "expire_after"),
            on_error=_POLICIES[options.get("on_error", "fail")],
            attempts=options.get("attempts", 3),
            partitions=options.get("partitions"),
        )
        self._follow_handlers()

    @overload
    def method(self, name: str, /) -> Callable[[A], A]: ...
    @overload
    def method(self, function: A, /) -> A: ...
    def method(self, name: str | Callable[..., Any], /) -> Any:
        """Decorates a method, which takes (ctx) or (ctx, message) and returns its reply. Its name defaults to the function's."""
        if callable(name):
            return self.method(name.__name__)(name)

        def register(function: A) -> A:
            annotations = _annotations(function, (1, 2), "(ctx) or (ctx, message)")
            if not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", name):
                raise UsageError(f"the name of a method has 1 to 64 letters, digits, '_' and '-', unlike {name!r}")
            if name in self._methods:
                raise UsageError(f"{self.name} already has a method {name}")
            if self.batch:
                raise UsageError(f"{self.name} has a batch handler, and so cannot have methods")
            if not self._takes_plain_messages and not self._methods:
                self.is_async = inspect.iscoroutinefunction(function)
            self._check_async(function)
            message = annotations[1] if len(annotations) == 2 else Any
            reply = without_alias(typing.get_type_hints(function, include_extras=True).get("return", Any))
            returns_none = reply is type(None)
            reply = Any if returns_none else reply  # it may still call ctx.reply
            method = _Method(name, reply, returns_none, reply_check(name, reply))
            decode = decoder(message, "the message", InvalidMessageError)
            self._methods[name] = Handler(function, decode, len(annotations) == 2, message, method)
            self._files.append(_file_of(function))
            self._follow_handlers()
            return function

        return register

    @overload
    def on_timer(self, name: str | None = None, /) -> Callable[[F], F]: ...
    @overload
    def on_timer(self, function: F, /) -> F: ...
    def on_timer(self, name: str | Function | None = None, /) -> Any:
        """Decorates the handler of the named timer, or without a name of all others. It takes (ctx) or (ctx, payload)."""
        if callable(name):
            return self.on_timer()(name)

        def register(function: F) -> F:
            annotations = _annotations(function, (1, 2), "(ctx) or (ctx, payload)")
            if name in self.timer_handlers:
                raise UsageError(f"{self.name} already has a handler for {f'the timer {name!r}' if name else 'all timers'}")
            self._check_async(function)
            takes_payload = len(annotations) == 2
            decode = decoder(annotations[1] if takes_payload else Any, "the timer's payload")
            self.timer_handlers[name] = Handler(function, decode, takes_payload)
            self._follow_handlers()
            return function

        return register

    def on_reply(self, asked: Actor | str, /, *, method: str = "") -> Callable[[F], F]:
        """Decorates the handler of replies from an actor type, or from one of its methods. It takes (ctx, reply: Reply[T])."""
        name = asked.name if isinstance(asked, Actor) else asked
        name = f"{name}.{method}" if method else name
        if not isinstance(name, str) or name in self.reply_handlers:
            raise UsageError(f'declare one handler for each actor type that replies, as in @{self.name}.on_reply("stock")')

        def register(function: F) -> F:
            annotation = _annotations(function, (2,), "(ctx, reply)")[1]
            if (typing.get_origin(annotation) or annotation) not in (Any, Reply):
                raise UsageError(f"the second argument of {function.__name__} is a Reply, as in `reply: Reply[int]`")
            self._check_async(function)
            self.reply_handlers[name] = Handler(function, decoder(next(iter(typing.get_args(annotation)), Any), "the reply"))
            return function

        return register

    def migrate(self, function: M, /) -> M:
        """Decorates a function that gets each stored state as plain JSON, and returns it in the form of this version.

        Secrets, non-finite floats and arrays have their real values, and private attributes are keys.
        It runs whenever a state is loaded, so it must leave a state of the new form as it is.
        """
        if self.state is None:
            raise UsageError(f"{self.name} has no state to migrate")
        if self.state.migration:
            raise UsageError(f"{self.name} already migrates with {self.state.migration.__name__}; put all steps into that function")
        _annotations(function, (1,), "(stored)")
        if inspect.iscoroutinefunction(function):
            raise UsageError(f"{function.__name__} cannot be `async def`")
        self.state.migration = function
        return function

    def _check_async(self, function: Function) -> None:
        if inspect.iscoroutinefunction(function) and not self.is_async:
            first = self.name if self._takes_plain_messages else f"the first method of {self.name}"
            raise UsageError(f"{function.__name__} can be `async def` only if {first} is")

    def _follow_handlers(self) -> None:
        """Sets what depends on the handlers that are declared so far."""
        options, definition = self._options, self.definition
        self.concurrency = options.get("concurrency", 64 if self.is_async else 1)
        # A slow message delays the results of its batch, and a task has more batches in flight if they are small.
        definition.max_batch = options.get("max_batch", 1000 if self.batch else max(32, 1000 // self.concurrency))
        definition.fail_calls = options.get("fail_calls", bool(self._methods))
        # For the node, a timer of `on_timer` is a message without a method.
        plain = [""] if self._methods and (self._takes_plain_messages or self.timer_handlers) else []
        definition.methods[:] = [*plain, *sorted(self._methods)]

    def _check_complete(self) -> None:
        if not self._takes_plain_messages and not self._methods:
            raise UsageError(f"{self.name} has no methods; decorate one with @{self.name}.method")
        for each in self.definition.input_options:
            if each.method and (problem := self._method_problem(each.method)):
                raise UsageError(f"the input {each.topic}: {problem}")

    def _method_problem(self, method: str) -> str | None:
        """Says why the type takes no message with this method, in the words of a node."""
        names = ", ".join(sorted(self._methods))
        if method in self._methods or (not method and self._takes_plain_messages):
            return None
        if not method:
            return f'the message names no method, and actor type "{self.name}" needs one of: {names}'
        if not names:
            return f'the message names the method "{method}", and actor type "{self.name}" has no methods'
        return f'actor type "{self.name}" has no method "{method}", only: {names}'

    def _no_method(self, _context: object, _message: object) -> None:
        raise InvalidMessageError(self._method_problem(""))

    def _handler_of(self, method: str) -> Handler:
        if problem := self._method_problem(method):
            raise InvalidMessageError(problem)
        return self._methods[method] if method else self.handler

    def _reply_type(self, method: str) -> Any:
        declared = self._methods[method].method if method in self._methods else None
        return declared.reply if declared else Any

    def _functions(self) -> list[Function]:
        plain = [self.handler] if self._takes_plain_messages else []
        return [each.function for each in (*plain, *self._methods.values(), *self.timer_handlers.values(), *self.reply_handlers.values())]

    def __repr__(self) -> str:
        return f"<actor type {self.name}>"


def _annotations(function: Function, counts: tuple[int, ...], expected: str) -> list[Any]:
    """Returns the types of the arguments that a handler gets; Any for those without an annotation."""
    if not inspect.isroutine(function):
        raise UsageError(f'a handler must be a function, not {function!r}; options have names, as in @app.actor(topics=["a"])')
    signature = inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)
    names = list(signature.parameters)[:2]
    try:
        signature.bind(*names)
        if len(names) not in counts:
            raise TypeError
    except TypeError:
        raise UsageError(f"{function.__name__} must take {expected}, not ({', '.join(signature.parameters)})") from None
    try:
        hints = {name: without_alias(hint) for name, hint in typing.get_type_hints(function, include_extras=True).items()}
    except NameError as error:
        raise UsageError(f"the annotations of {function.__name__}: {error}; define it at module level, above the handler") from None
    return [hints.get(name, Any) for name in names]


def _file_of(function: Function) -> str:
    return str(inspect.unwrap(function).__code__.co_filename)


def _item_type(annotation: Any) -> Any:
    if annotation in (Any, list):
        return Any
    if typing.get_origin(annotation) not in (list, Sequence):
        raise UsageError("a batch handler takes two lists, as in (contexts: list[Context[State]], messages: list[Message])")
    return without_alias(typing.get_args(annotation)[0])


def _validate(options: ActorOptions) -> None:
    choices = {"on_error": list(_POLICIES), "unknown_fields": ["keep", "drop"]}
    for name, value in typing.cast(dict[str, Any], options).items():
        if name not in ActorOptions.__annotations__:
            raise UsageError(f"there is no option {name}; the options are {', '.join(ActorOptions.__annotations__)}")
        if name in choices and value not in choices[name]:
            raise UsageError(f"{name} must be one of {', '.join(choices[name])}, not {value!r}")
        if name in ("topics", "outputs") and isinstance(value, (str, Input, Output)):
            raise UsageError(f"{name} must be a list: {name}=[{value!r}]")
        if name in ("topics", "outputs") and any(isinstance(each, Output if name == "topics" else Input) for each in value or ()):
            raise UsageError("an Input belongs into topics, and an Output into outputs")
        if name in ("attempts", "concurrency", "max_batch", "partitions") and (not isinstance(value, int) or value < 1):
            raise UsageError(f"{name} must be a positive integer, not {value!r}")
        if name == "fail_calls" and not isinstance(value, bool):
            raise UsageError(f"fail_calls must be True or False, not {value!r}")
        if name == "timeout" and duration_ms(value, name) <= 0:
            raise UsageError("timeout must be positive")
        if name == "expire_after" and duration_ms(value, name) < 1000:
            raise UsageError("expire_after must be at least a second")
        if name == "state" and not (
            value is None or callable(value) or typing.get_origin(value) or isinstance(value, typing.TypeAliasType)
        ):
            raise UsageError(f"state must be a type, not a value: state={type(value).__name__}")
        if name == "initial" and not callable(value):
            raise UsageError("initial must be a function, so that actors do not share one state: initial=lambda: ...")
