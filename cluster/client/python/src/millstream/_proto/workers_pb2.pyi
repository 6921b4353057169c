from millstream._proto import apps_pb2 as _apps_pb2
from millstream._proto import error_pb2 as _error_pb2
from millstream._proto import record_pb2 as _record_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class WorkerErrorPolicy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WORKER_ERROR_POLICY_UNSPECIFIED: _ClassVar[WorkerErrorPolicy]
    WORKER_ERROR_POLICY_FAIL: _ClassVar[WorkerErrorPolicy]
    WORKER_ERROR_POLICY_SKIP: _ClassVar[WorkerErrorPolicy]
    WORKER_ERROR_POLICY_DEAD_LETTER: _ClassVar[WorkerErrorPolicy]
    WORKER_ERROR_POLICY_RETRY: _ClassVar[WorkerErrorPolicy]

class WorkEffectKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WORK_EFFECT_KIND_UNSPECIFIED: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_EMIT: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_SEND: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_REPLY: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_SET_TIMER: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_CANCEL_TIMER: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_ASK: _ClassVar[WorkEffectKind]
    WORK_EFFECT_KIND_REFUSE: _ClassVar[WorkEffectKind]
WORKER_ERROR_POLICY_UNSPECIFIED: WorkerErrorPolicy
WORKER_ERROR_POLICY_FAIL: WorkerErrorPolicy
WORKER_ERROR_POLICY_SKIP: WorkerErrorPolicy
WORKER_ERROR_POLICY_DEAD_LETTER: WorkerErrorPolicy
WORKER_ERROR_POLICY_RETRY: WorkerErrorPolicy
WORK_EFFECT_KIND_UNSPECIFIED: WorkEffectKind
WORK_EFFECT_KIND_EMIT: WorkEffectKind
WORK_EFFECT_KIND_SEND: WorkEffectKind
WORK_EFFECT_KIND_REPLY: WorkEffectKind
WORK_EFFECT_KIND_SET_TIMER: WorkEffectKind
WORK_EFFECT_KIND_CANCEL_TIMER: WorkEffectKind
WORK_EFFECT_KIND_ASK: WorkEffectKind
WORK_EFFECT_KIND_REFUSE: WorkEffectKind

class WorkRequest(_message.Message):
    __slots__ = ("register", "result", "heartbeat", "drain", "log", "register_with_options")
    REGISTER_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    LOG_FIELD_NUMBER: _ClassVar[int]
    REGISTER_WITH_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    register: WorkerRegister
    result: WorkResult
    heartbeat: WorkerHeartbeat
    drain: WorkerDrain
    log: WorkerLog
    register_with_options: WorkerRegister
    def __init__(self, register: _Optional[_Union[WorkerRegister, _Mapping]] = ..., result: _Optional[_Union[WorkResult, _Mapping]] = ..., heartbeat: _Optional[_Union[WorkerHeartbeat, _Mapping]] = ..., drain: _Optional[_Union[WorkerDrain, _Mapping]] = ..., log: _Optional[_Union[WorkerLog, _Mapping]] = ..., register_with_options: _Optional[_Union[WorkerRegister, _Mapping]] = ...) -> None: ...

class WorkResponse(_message.Message):
    __slots__ = ("registered", "batch", "heartbeat", "drain")
    REGISTERED_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    registered: WorkerRegistered
    batch: WorkBatch
    heartbeat: WorkerHeartbeat
    drain: WorkerDrain
    def __init__(self, registered: _Optional[_Union[WorkerRegistered, _Mapping]] = ..., batch: _Optional[_Union[WorkBatch, _Mapping]] = ..., heartbeat: _Optional[_Union[WorkerHeartbeat, _Mapping]] = ..., drain: _Optional[_Union[WorkerDrain, _Mapping]] = ...) -> None: ...

class WorkerRegister(_message.Message):
    __slots__ = ("app", "version", "types", "worker_name", "runtime", "max_in_flight", "reconnect", "rollback", "dropped_types")
    APP_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    WORKER_NAME_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_FIELD_NUMBER: _ClassVar[int]
    MAX_IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    RECONNECT_FIELD_NUMBER: _ClassVar[int]
    ROLLBACK_FIELD_NUMBER: _ClassVar[int]
    DROPPED_TYPES_FIELD_NUMBER: _ClassVar[int]
    app: str
    version: str
    types: _containers.RepeatedCompositeFieldContainer[WorkerActorType]
    worker_name: str
    runtime: str
    max_in_flight: int
    reconnect: bool
    rollback: bool
    dropped_types: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, app: _Optional[str] = ..., version: _Optional[str] = ..., types: _Optional[_Iterable[_Union[WorkerActorType, _Mapping]]] = ..., worker_name: _Optional[str] = ..., runtime: _Optional[str] = ..., max_in_flight: _Optional[int] = ..., reconnect: bool = ..., rollback: bool = ..., dropped_types: _Optional[_Iterable[str]] = ...) -> None: ...

class WorkerActorType(_message.Message):
    __slots__ = ("name", "inputs", "outputs", "state_format", "expire_after_ms", "on_error", "attempts", "timeout_ms", "max_batch", "partitions", "fail_calls", "input_options", "output_options", "methods")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    OUTPUTS_FIELD_NUMBER: _ClassVar[int]
    STATE_FORMAT_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    ON_ERROR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_BATCH_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    FAIL_CALLS_FIELD_NUMBER: _ClassVar[int]
    INPUT_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_OPTIONS_FIELD_NUMBER: _ClassVar[int]
    METHODS_FIELD_NUMBER: _ClassVar[int]
    name: str
    inputs: _containers.RepeatedScalarFieldContainer[str]
    outputs: _containers.RepeatedScalarFieldContainer[str]
    state_format: str
    expire_after_ms: int
    on_error: WorkerErrorPolicy
    attempts: int
    timeout_ms: int
    max_batch: int
    partitions: int
    fail_calls: bool
    input_options: _containers.RepeatedCompositeFieldContainer[WorkerInput]
    output_options: _containers.RepeatedCompositeFieldContainer[WorkerOutput]
    methods: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., inputs: _Optional[_Iterable[str]] = ..., outputs: _Optional[_Iterable[str]] = ..., state_format: _Optional[str] = ..., expire_after_ms: _Optional[int] = ..., on_error: _Optional[_Union[WorkerErrorPolicy, str]] = ..., attempts: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., max_batch: _Optional[int] = ..., partitions: _Optional[int] = ..., fail_calls: bool = ..., input_options: _Optional[_Iterable[_Union[WorkerInput, _Mapping]]] = ..., output_options: _Optional[_Iterable[_Union[WorkerOutput, _Mapping]]] = ..., methods: _Optional[_Iterable[str]] = ...) -> None: ...

class WorkerInput(_message.Message):
    __slots__ = ("topic", "key_field", "value_field", "rows", "method", "decode_key", "same_ids_as")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    DECODE_KEY_FIELD_NUMBER: _ClassVar[int]
    SAME_IDS_AS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key_field: str
    value_field: str
    rows: bool
    method: str
    decode_key: bool
    same_ids_as: WorkerInput
    def __init__(self, topic: _Optional[str] = ..., key_field: _Optional[str] = ..., value_field: _Optional[str] = ..., rows: bool = ..., method: _Optional[str] = ..., decode_key: bool = ..., same_ids_as: _Optional[_Union[WorkerInput, _Mapping]] = ...) -> None: ...

class WorkerOutput(_message.Message):
    __slots__ = ("topic", "subject", "key_subject")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    KEY_SUBJECT_FIELD_NUMBER: _ClassVar[int]
    topic: str
    subject: str
    key_subject: str
    def __init__(self, topic: _Optional[str] = ..., subject: _Optional[str] = ..., key_subject: _Optional[str] = ...) -> None: ...

class WorkerRegistered(_message.Message):
    __slots__ = ("node_id", "addresses", "heartbeat_interval_ms", "session_timeout_ms", "limits", "converts_to_json")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    SESSION_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    CONVERTS_TO_JSON_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    addresses: _containers.RepeatedScalarFieldContainer[str]
    heartbeat_interval_ms: int
    session_timeout_ms: int
    limits: WorkerLimits
    converts_to_json: bool
    def __init__(self, node_id: _Optional[int] = ..., addresses: _Optional[_Iterable[str]] = ..., heartbeat_interval_ms: _Optional[int] = ..., session_timeout_ms: _Optional[int] = ..., limits: _Optional[_Union[WorkerLimits, _Mapping]] = ..., converts_to_json: bool = ...) -> None: ...

class WorkerLimits(_message.Message):
    __slots__ = ("state_bytes", "message_bytes", "effects", "id_bytes", "timer_name_bytes", "result_bytes")
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    ID_BYTES_FIELD_NUMBER: _ClassVar[int]
    TIMER_NAME_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESULT_BYTES_FIELD_NUMBER: _ClassVar[int]
    state_bytes: int
    message_bytes: int
    effects: int
    id_bytes: int
    timer_name_bytes: int
    result_bytes: int
    def __init__(self, state_bytes: _Optional[int] = ..., message_bytes: _Optional[int] = ..., effects: _Optional[int] = ..., id_bytes: _Optional[int] = ..., timer_name_bytes: _Optional[int] = ..., result_bytes: _Optional[int] = ...) -> None: ...

class WorkerHeartbeat(_message.Message):
    __slots__ = ("cpu_seconds", "resident_bytes")
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    RESIDENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    cpu_seconds: float
    resident_bytes: int
    def __init__(self, cpu_seconds: _Optional[float] = ..., resident_bytes: _Optional[int] = ...) -> None: ...

class WorkerDrain(_message.Message):
    __slots__ = ("reason",)
    REASON_FIELD_NUMBER: _ClassVar[int]
    reason: _error_pb2.Error
    def __init__(self, reason: _Optional[_Union[_error_pb2.Error, _Mapping]] = ...) -> None: ...

class WorkerLog(_message.Message):
    __slots__ = ("level", "text")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    level: str
    text: str
    def __init__(self, level: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...

class WorkBatch(_message.Message):
    __slots__ = ("id", "type", "now_ms", "ids", "states", "counts", "values", "timestamps_ms", "source_indexes", "offsets", "sources", "details")
    ID_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    VALUES_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMPS_MS_FIELD_NUMBER: _ClassVar[int]
    SOURCE_INDEXES_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    id: int
    type: str
    now_ms: int
    ids: _containers.RepeatedScalarFieldContainer[bytes]
    states: _containers.RepeatedScalarFieldContainer[bytes]
    counts: _containers.RepeatedScalarFieldContainer[int]
    values: _containers.RepeatedScalarFieldContainer[bytes]
    timestamps_ms: _containers.RepeatedScalarFieldContainer[int]
    source_indexes: _containers.RepeatedScalarFieldContainer[int]
    offsets: _containers.RepeatedScalarFieldContainer[int]
    sources: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    details: _containers.RepeatedCompositeFieldContainer[WorkDetail]
    def __init__(self, id: _Optional[int] = ..., type: _Optional[str] = ..., now_ms: _Optional[int] = ..., ids: _Optional[_Iterable[bytes]] = ..., states: _Optional[_Iterable[bytes]] = ..., counts: _Optional[_Iterable[int]] = ..., values: _Optional[_Iterable[bytes]] = ..., timestamps_ms: _Optional[_Iterable[int]] = ..., source_indexes: _Optional[_Iterable[int]] = ..., offsets: _Optional[_Iterable[int]] = ..., sources: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ..., details: _Optional[_Iterable[_Union[WorkDetail, _Mapping]]] = ...) -> None: ...

class WorkDetail(_message.Message):
    __slots__ = ("message", "timer", "call", "null", "sender_type", "sender_id", "headers", "response", "tag", "failed", "json", "json_error", "method", "has_schema", "bytes_at")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    TIMER_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    NULL_FIELD_NUMBER: _ClassVar[int]
    SENDER_TYPE_FIELD_NUMBER: _ClassVar[int]
    SENDER_ID_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    JSON_ERROR_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    HAS_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    BYTES_AT_FIELD_NUMBER: _ClassVar[int]
    message: int
    timer: str
    call: bool
    null: bool
    sender_type: str
    sender_id: bytes
    headers: _containers.RepeatedCompositeFieldContainer[_record_pb2.Header]
    response: bool
    tag: str
    failed: bool
    json: bytes
    json_error: str
    method: str
    has_schema: bool
    bytes_at: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, message: _Optional[int] = ..., timer: _Optional[str] = ..., call: bool = ..., null: bool = ..., sender_type: _Optional[str] = ..., sender_id: _Optional[bytes] = ..., headers: _Optional[_Iterable[_Union[_record_pb2.Header, _Mapping]]] = ..., response: bool = ..., tag: _Optional[str] = ..., failed: bool = ..., json: _Optional[bytes] = ..., json_error: _Optional[str] = ..., method: _Optional[str] = ..., has_schema: bool = ..., bytes_at: _Optional[_Iterable[str]] = ...) -> None: ...

class WorkResult(_message.Message):
    __slots__ = ("batch_id", "states", "effects", "stops")
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    STOPS_FIELD_NUMBER: _ClassVar[int]
    batch_id: int
    states: _containers.RepeatedScalarFieldContainer[bytes]
    effects: _containers.RepeatedCompositeFieldContainer[WorkEffect]
    stops: _containers.RepeatedCompositeFieldContainer[WorkStop]
    def __init__(self, batch_id: _Optional[int] = ..., states: _Optional[_Iterable[bytes]] = ..., effects: _Optional[_Iterable[_Union[WorkEffect, _Mapping]]] = ..., stops: _Optional[_Iterable[_Union[WorkStop, _Mapping]]] = ...) -> None: ...

class WorkEffect(_message.Message):
    __slots__ = ("message", "kind", "name", "key", "value", "due_ms", "headers", "tag", "method", "bytes_at")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    BYTES_AT_FIELD_NUMBER: _ClassVar[int]
    message: int
    kind: WorkEffectKind
    name: str
    key: bytes
    value: bytes
    due_ms: int
    headers: _containers.RepeatedCompositeFieldContainer[_record_pb2.Header]
    tag: str
    method: str
    bytes_at: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, message: _Optional[int] = ..., kind: _Optional[_Union[WorkEffectKind, str]] = ..., name: _Optional[str] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., due_ms: _Optional[int] = ..., headers: _Optional[_Iterable[_Union[_record_pb2.Header, _Mapping]]] = ..., tag: _Optional[str] = ..., method: _Optional[str] = ..., bytes_at: _Optional[_Iterable[str]] = ...) -> None: ...

class WorkStop(_message.Message):
    __slots__ = ("message", "error", "traceback", "permanent", "error_type", "undecodable", "needs_json")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TRACEBACK_FIELD_NUMBER: _ClassVar[int]
    PERMANENT_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    UNDECODABLE_FIELD_NUMBER: _ClassVar[int]
    NEEDS_JSON_FIELD_NUMBER: _ClassVar[int]
    message: int
    error: str
    traceback: str
    permanent: bool
    error_type: str
    undecodable: bool
    needs_json: bool
    def __init__(self, message: _Optional[int] = ..., error: _Optional[str] = ..., traceback: _Optional[str] = ..., permanent: bool = ..., error_type: _Optional[str] = ..., undecodable: bool = ..., needs_json: bool = ...) -> None: ...

class RemoveAppRequest(_message.Message):
    __slots__ = ("name", "delete_state")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DELETE_STATE_FIELD_NUMBER: _ClassVar[int]
    name: str
    delete_state: bool
    def __init__(self, name: _Optional[str] = ..., delete_state: bool = ...) -> None: ...

class RemoveAppResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: _apps_pb2.ResetAppResponse
    def __init__(self, deleted: _Optional[_Union[_apps_pb2.ResetAppResponse, _Mapping]] = ...) -> None: ...
