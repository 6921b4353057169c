from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ActorAddress(_message.Message):
    __slots__ = ("app", "type", "id")
    APP_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    app: str
    type: str
    id: str
    def __init__(self, app: _Optional[str] = ..., type: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class CallActorRequest(_message.Message):
    __slots__ = ("actor", "message", "request_id")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    message: bytes
    request_id: str
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ..., message: _Optional[bytes] = ..., request_id: _Optional[str] = ...) -> None: ...

class CallActorResponse(_message.Message):
    __slots__ = ("reply", "request_id")
    REPLY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    reply: bytes
    request_id: str
    def __init__(self, reply: _Optional[bytes] = ..., request_id: _Optional[str] = ...) -> None: ...

class SendToActorRequest(_message.Message):
    __slots__ = ("actor", "message", "request_id")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    message: bytes
    request_id: str
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ..., message: _Optional[bytes] = ..., request_id: _Optional[str] = ...) -> None: ...

class SendToActorResponse(_message.Message):
    __slots__ = ("request_id",)
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    def __init__(self, request_id: _Optional[str] = ...) -> None: ...

class GetActorStateRequest(_message.Message):
    __slots__ = ("actor",)
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ...) -> None: ...

class GetActorStateResponse(_message.Message):
    __slots__ = ("actor",)
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: ActorSnapshot
    def __init__(self, actor: _Optional[_Union[ActorSnapshot, _Mapping]] = ...) -> None: ...

class ActorSnapshot(_message.Message):
    __slots__ = ("id", "state", "timers")
    ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TIMERS_FIELD_NUMBER: _ClassVar[int]
    id: str
    state: bytes
    timers: _containers.RepeatedCompositeFieldContainer[PendingActorTimer]
    def __init__(self, id: _Optional[str] = ..., state: _Optional[bytes] = ..., timers: _Optional[_Iterable[_Union[PendingActorTimer, _Mapping]]] = ...) -> None: ...

class PendingActorTimer(_message.Message):
    __slots__ = ("name", "due_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    due_ms: int
    def __init__(self, name: _Optional[str] = ..., due_ms: _Optional[int] = ...) -> None: ...

class ListActorTypesRequest(_message.Message):
    __slots__ = ("app",)
    APP_FIELD_NUMBER: _ClassVar[int]
    app: str
    def __init__(self, app: _Optional[str] = ...) -> None: ...

class ListActorTypesResponse(_message.Message):
    __slots__ = ("types",)
    TYPES_FIELD_NUMBER: _ClassVar[int]
    types: _containers.RepeatedCompositeFieldContainer[ListedActorType]
    def __init__(self, types: _Optional[_Iterable[_Union[ListedActorType, _Mapping]]] = ...) -> None: ...

class ListedActorType(_message.Message):
    __slots__ = ("app", "type", "partitions", "status", "job", "blocked", "methods")
    APP_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    METHODS_FIELD_NUMBER: _ClassVar[int]
    app: str
    type: str
    partitions: int
    status: str
    job: bool
    blocked: int
    methods: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, app: _Optional[str] = ..., type: _Optional[str] = ..., partitions: _Optional[int] = ..., status: _Optional[str] = ..., job: bool = ..., blocked: _Optional[int] = ..., methods: _Optional[_Iterable[str]] = ...) -> None: ...

class ListActorsRequest(_message.Message):
    __slots__ = ("app", "type", "prefix", "cursor", "limit")
    APP_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    app: str
    type: str
    prefix: str
    cursor: str
    limit: int
    def __init__(self, app: _Optional[str] = ..., type: _Optional[str] = ..., prefix: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListActorsResponse(_message.Message):
    __slots__ = ("actors", "next")
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    actors: _containers.RepeatedCompositeFieldContainer[ActorSnapshot]
    next: str
    def __init__(self, actors: _Optional[_Iterable[_Union[ActorSnapshot, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class DescribeActorRequest(_message.Message):
    __slots__ = ("actor", "brief")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    BRIEF_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    brief: bool
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ..., brief: bool = ...) -> None: ...

class DescribeActorResponse(_message.Message):
    __slots__ = ("json",)
    JSON_FIELD_NUMBER: _ClassVar[int]
    json: bytes
    def __init__(self, json: _Optional[bytes] = ...) -> None: ...

class ListBlockedActorsRequest(_message.Message):
    __slots__ = ("app", "type", "cursor", "limit")
    APP_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    app: str
    type: str
    cursor: str
    limit: int
    def __init__(self, app: _Optional[str] = ..., type: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListBlockedActorsResponse(_message.Message):
    __slots__ = ("json",)
    JSON_FIELD_NUMBER: _ClassVar[int]
    json: bytes
    def __init__(self, json: _Optional[bytes] = ...) -> None: ...

class ControlActorsRequest(_message.Message):
    __slots__ = ("actor", "command", "all", "state", "if_state_version", "if_offset", "request_id", "as_of")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    IF_STATE_VERSION_FIELD_NUMBER: _ClassVar[int]
    IF_OFFSET_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    command: str
    all: bool
    state: bytes
    if_state_version: str
    if_offset: int
    request_id: str
    as_of: str
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ..., command: _Optional[str] = ..., all: bool = ..., state: _Optional[bytes] = ..., if_state_version: _Optional[str] = ..., if_offset: _Optional[int] = ..., request_id: _Optional[str] = ..., as_of: _Optional[str] = ...) -> None: ...

class ControlActorsResponse(_message.Message):
    __slots__ = ("actors", "blocked", "request_id")
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    actors: int
    blocked: bool
    request_id: str
    def __init__(self, actors: _Optional[int] = ..., blocked: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class ResendDeadLettersRequest(_message.Message):
    __slots__ = ("actor", "topic", "partition", "offset", "calls", "cursor")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    actor: ActorAddress
    topic: str
    partition: int
    offset: int
    calls: bool
    cursor: str
    def __init__(self, actor: _Optional[_Union[ActorAddress, _Mapping]] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., calls: bool = ..., cursor: _Optional[str] = ...) -> None: ...

class ResendDeadLettersResponse(_message.Message):
    __slots__ = ("json",)
    JSON_FIELD_NUMBER: _ClassVar[int]
    json: bytes
    def __init__(self, json: _Optional[bytes] = ...) -> None: ...
