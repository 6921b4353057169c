from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListAppsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListAppsResponse(_message.Message):
    __slots__ = ("apps",)
    APPS_FIELD_NUMBER: _ClassVar[int]
    apps: _containers.RepeatedCompositeFieldContainer[ListedApp]
    def __init__(self, apps: _Optional[_Iterable[_Union[ListedApp, _Mapping]]] = ...) -> None: ...

class ListedApp(_message.Message):
    __slots__ = ("name", "state", "tasks", "running", "failed", "cpu_seconds", "memory_bytes", "disk_bytes", "degraded", "workers", "job", "blocked_actors", "pause_reason")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_BYTES_FIELD_NUMBER: _ClassVar[int]
    DEGRADED_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_ACTORS_FIELD_NUMBER: _ClassVar[int]
    PAUSE_REASON_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: str
    tasks: int
    running: int
    failed: int
    cpu_seconds: float
    memory_bytes: int
    disk_bytes: int
    degraded: Degraded
    workers: AppWorkers
    job: AppJob
    blocked_actors: int
    pause_reason: str
    def __init__(self, name: _Optional[str] = ..., state: _Optional[str] = ..., tasks: _Optional[int] = ..., running: _Optional[int] = ..., failed: _Optional[int] = ..., cpu_seconds: _Optional[float] = ..., memory_bytes: _Optional[int] = ..., disk_bytes: _Optional[int] = ..., degraded: _Optional[_Union[Degraded, _Mapping]] = ..., workers: _Optional[_Union[AppWorkers, _Mapping]] = ..., job: _Optional[_Union[AppJob, _Mapping]] = ..., blocked_actors: _Optional[int] = ..., pause_reason: _Optional[str] = ...) -> None: ...

class Degraded(_message.Message):
    __slots__ = ("records", "reason", "detail", "at_ms", "warnings")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    records: int
    reason: str
    detail: str
    at_ms: int
    warnings: int
    def __init__(self, records: _Optional[int] = ..., reason: _Optional[str] = ..., detail: _Optional[str] = ..., at_ms: _Optional[int] = ..., warnings: _Optional[int] = ...) -> None: ...

class DescribeAppRequest(_message.Message):
    __slots__ = ("name", "count_rows")
    NAME_FIELD_NUMBER: _ClassVar[int]
    COUNT_ROWS_FIELD_NUMBER: _ClassVar[int]
    name: str
    count_rows: bool
    def __init__(self, name: _Optional[str] = ..., count_rows: bool = ...) -> None: ...

class DescribeAppResponse(_message.Message):
    __slots__ = ("name", "state", "lag_records", "subtopologies", "stores", "tasks", "rows_counted", "hosts", "degraded", "workers", "job", "findings")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    LAG_RECORDS_FIELD_NUMBER: _ClassVar[int]
    SUBTOPOLOGIES_FIELD_NUMBER: _ClassVar[int]
    STORES_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    ROWS_COUNTED_FIELD_NUMBER: _ClassVar[int]
    HOSTS_FIELD_NUMBER: _ClassVar[int]
    DEGRADED_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: str
    lag_records: int
    subtopologies: _containers.RepeatedCompositeFieldContainer[AppSub]
    stores: _containers.RepeatedCompositeFieldContainer[AppStore]
    tasks: _containers.RepeatedCompositeFieldContainer[AppTask]
    rows_counted: bool
    hosts: _containers.RepeatedCompositeFieldContainer[AppHost]
    degraded: Degraded
    workers: AppWorkers
    job: AppJob
    findings: _containers.RepeatedCompositeFieldContainer[AppFinding]
    def __init__(self, name: _Optional[str] = ..., state: _Optional[str] = ..., lag_records: _Optional[int] = ..., subtopologies: _Optional[_Iterable[_Union[AppSub, _Mapping]]] = ..., stores: _Optional[_Iterable[_Union[AppStore, _Mapping]]] = ..., tasks: _Optional[_Iterable[_Union[AppTask, _Mapping]]] = ..., rows_counted: bool = ..., hosts: _Optional[_Iterable[_Union[AppHost, _Mapping]]] = ..., degraded: _Optional[_Union[Degraded, _Mapping]] = ..., workers: _Optional[_Union[AppWorkers, _Mapping]] = ..., job: _Optional[_Union[AppJob, _Mapping]] = ..., findings: _Optional[_Iterable[_Union[AppFinding, _Mapping]]] = ...) -> None: ...

class AppHost(_message.Message):
    __slots__ = ("member_id", "workers", "fingerprint", "caught_up", "error", "address")
    MEMBER_ID_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    member_id: int
    workers: int
    fingerprint: str
    caught_up: _containers.RepeatedScalarFieldContainer[str]
    error: str
    address: str
    def __init__(self, member_id: _Optional[int] = ..., workers: _Optional[int] = ..., fingerprint: _Optional[str] = ..., caught_up: _Optional[_Iterable[str]] = ..., error: _Optional[str] = ..., address: _Optional[str] = ...) -> None: ...

class AppSub(_message.Message):
    __slots__ = ("id", "inputs", "outputs", "stores", "tasks")
    ID_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    OUTPUTS_FIELD_NUMBER: _ClassVar[int]
    STORES_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    id: int
    inputs: _containers.RepeatedScalarFieldContainer[str]
    outputs: _containers.RepeatedScalarFieldContainer[str]
    stores: _containers.RepeatedScalarFieldContainer[str]
    tasks: int
    def __init__(self, id: _Optional[int] = ..., inputs: _Optional[_Iterable[str]] = ..., outputs: _Optional[_Iterable[str]] = ..., stores: _Optional[_Iterable[str]] = ..., tasks: _Optional[int] = ...) -> None: ...

class AppStore(_message.Message):
    __slots__ = ("name", "kind", "subtopology", "key_format", "value_format", "in_memory", "changelog", "window_ms", "retention_ms", "rows", "bytes", "calendar", "sliding", "gap_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SUBTOPOLOGY_FIELD_NUMBER: _ClassVar[int]
    KEY_FORMAT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FORMAT_FIELD_NUMBER: _ClassVar[int]
    IN_MEMORY_FIELD_NUMBER: _ClassVar[int]
    CHANGELOG_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    CALENDAR_FIELD_NUMBER: _ClassVar[int]
    SLIDING_FIELD_NUMBER: _ClassVar[int]
    GAP_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: str
    subtopology: int
    key_format: str
    value_format: str
    in_memory: bool
    changelog: str
    window_ms: int
    retention_ms: int
    rows: int
    bytes: int
    calendar: str
    sliding: bool
    gap_ms: int
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[str] = ..., subtopology: _Optional[int] = ..., key_format: _Optional[str] = ..., value_format: _Optional[str] = ..., in_memory: bool = ..., changelog: _Optional[str] = ..., window_ms: _Optional[int] = ..., retention_ms: _Optional[int] = ..., rows: _Optional[int] = ..., bytes: _Optional[int] = ..., calendar: _Optional[str] = ..., sliding: bool = ..., gap_ms: _Optional[int] = ...) -> None: ...

class AppTask(_message.Message):
    __slots__ = ("task", "state", "epoch", "restarts", "restoring", "error", "topic", "partition", "offset", "lag_records", "state_bytes", "inputs", "late", "skipped", "passed", "clock", "member_id", "moves_to", "standbys", "unmatched", "misplaced", "load", "skew", "last_errors", "blocked_actors", "waiting_messages", "cache_hits", "cache_misses")
    TASK_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    RESTORING_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAG_RECORDS_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    LATE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    PASSED_FIELD_NUMBER: _ClassVar[int]
    CLOCK_FIELD_NUMBER: _ClassVar[int]
    MEMBER_ID_FIELD_NUMBER: _ClassVar[int]
    MOVES_TO_FIELD_NUMBER: _ClassVar[int]
    STANDBYS_FIELD_NUMBER: _ClassVar[int]
    UNMATCHED_FIELD_NUMBER: _ClassVar[int]
    MISPLACED_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    SKEW_FIELD_NUMBER: _ClassVar[int]
    LAST_ERRORS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_ACTORS_FIELD_NUMBER: _ClassVar[int]
    WAITING_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    CACHE_HITS_FIELD_NUMBER: _ClassVar[int]
    CACHE_MISSES_FIELD_NUMBER: _ClassVar[int]
    task: str
    state: str
    epoch: int
    restarts: int
    restoring: _containers.RepeatedCompositeFieldContainer[AppRestoring]
    error: str
    topic: str
    partition: int
    offset: int
    lag_records: int
    state_bytes: int
    inputs: _containers.RepeatedCompositeFieldContainer[AppInput]
    late: int
    skipped: int
    passed: _containers.RepeatedCompositeFieldContainer[AppPassed]
    clock: AppClock
    member_id: int
    moves_to: int
    standbys: _containers.RepeatedScalarFieldContainer[int]
    unmatched: int
    misplaced: int
    load: AppLoad
    skew: float
    last_errors: _containers.RepeatedCompositeFieldContainer[AppTaskError]
    blocked_actors: int
    waiting_messages: int
    cache_hits: int
    cache_misses: int
    def __init__(self, task: _Optional[str] = ..., state: _Optional[str] = ..., epoch: _Optional[int] = ..., restarts: _Optional[int] = ..., restoring: _Optional[_Iterable[_Union[AppRestoring, _Mapping]]] = ..., error: _Optional[str] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., lag_records: _Optional[int] = ..., state_bytes: _Optional[int] = ..., inputs: _Optional[_Iterable[_Union[AppInput, _Mapping]]] = ..., late: _Optional[int] = ..., skipped: _Optional[int] = ..., passed: _Optional[_Iterable[_Union[AppPassed, _Mapping]]] = ..., clock: _Optional[_Union[AppClock, _Mapping]] = ..., member_id: _Optional[int] = ..., moves_to: _Optional[int] = ..., standbys: _Optional[_Iterable[int]] = ..., unmatched: _Optional[int] = ..., misplaced: _Optional[int] = ..., load: _Optional[_Union[AppLoad, _Mapping]] = ..., skew: _Optional[float] = ..., last_errors: _Optional[_Iterable[_Union[AppTaskError, _Mapping]]] = ..., blocked_actors: _Optional[int] = ..., waiting_messages: _Optional[int] = ..., cache_hits: _Optional[int] = ..., cache_misses: _Optional[int] = ...) -> None: ...

class AppJob(_message.Message):
    __slots__ = ("instances", "error", "failed_ms")
    INSTANCES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    FAILED_MS_FIELD_NUMBER: _ClassVar[int]
    instances: int
    error: str
    failed_ms: int
    def __init__(self, instances: _Optional[int] = ..., error: _Optional[str] = ..., failed_ms: _Optional[int] = ...) -> None: ...

class AppLoad(_message.Message):
    __slots__ = ("records", "window_ms", "busy", "backpressure", "cause", "topic")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    BUSY_FIELD_NUMBER: _ClassVar[int]
    BACKPRESSURE_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    records: int
    window_ms: int
    busy: float
    backpressure: float
    cause: str
    topic: str
    def __init__(self, records: _Optional[int] = ..., window_ms: _Optional[int] = ..., busy: _Optional[float] = ..., backpressure: _Optional[float] = ..., cause: _Optional[str] = ..., topic: _Optional[str] = ...) -> None: ...

class AppTaskError(_message.Message):
    __slots__ = ("at_ms", "outcome", "operator", "message", "count", "topic", "partition", "offset")
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    OPERATOR_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    at_ms: int
    outcome: str
    operator: str
    message: str
    count: int
    topic: str
    partition: int
    offset: int
    def __init__(self, at_ms: _Optional[int] = ..., outcome: _Optional[str] = ..., operator: _Optional[str] = ..., message: _Optional[str] = ..., count: _Optional[int] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...

class AppFinding(_message.Message):
    __slots__ = ("kind", "tasks", "text", "hint")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    kind: str
    tasks: _containers.RepeatedScalarFieldContainer[str]
    text: str
    hint: str
    def __init__(self, kind: _Optional[str] = ..., tasks: _Optional[_Iterable[str]] = ..., text: _Optional[str] = ..., hint: _Optional[str] = ...) -> None: ...

class AppPassed(_message.Message):
    __slots__ = ("node", "place", "why", "records")
    NODE_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    WHY_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    node: str
    place: str
    why: str
    records: int
    def __init__(self, node: _Optional[str] = ..., place: _Optional[str] = ..., why: _Optional[str] = ..., records: _Optional[int] = ...) -> None: ...

class AppClock(_message.Message):
    __slots__ = ("stream_time_ms", "moved_by", "ahead", "last_ahead", "newest_ms", "held_by")
    STREAM_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    MOVED_BY_FIELD_NUMBER: _ClassVar[int]
    AHEAD_FIELD_NUMBER: _ClassVar[int]
    LAST_AHEAD_FIELD_NUMBER: _ClassVar[int]
    NEWEST_MS_FIELD_NUMBER: _ClassVar[int]
    HELD_BY_FIELD_NUMBER: _ClassVar[int]
    stream_time_ms: int
    moved_by: AppTimedRecord
    ahead: int
    last_ahead: AppTimedRecord
    newest_ms: int
    held_by: AppHold
    def __init__(self, stream_time_ms: _Optional[int] = ..., moved_by: _Optional[_Union[AppTimedRecord, _Mapping]] = ..., ahead: _Optional[int] = ..., last_ahead: _Optional[_Union[AppTimedRecord, _Mapping]] = ..., newest_ms: _Optional[int] = ..., held_by: _Optional[_Union[AppHold, _Mapping]] = ...) -> None: ...

class AppHold(_message.Message):
    __slots__ = ("app", "topic", "partition", "reason")
    APP_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    app: str
    topic: str
    partition: int
    reason: str
    def __init__(self, app: _Optional[str] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class AppTimedRecord(_message.Message):
    __slots__ = ("topic", "partition", "offset", "time_ms")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    offset: int
    time_ms: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., time_ms: _Optional[int] = ...) -> None: ...

class AppRestoring(_message.Message):
    __slots__ = ("store", "next", "end", "records")
    STORE_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    store: str
    next: int
    end: int
    records: int
    def __init__(self, store: _Optional[str] = ..., next: _Optional[int] = ..., end: _Optional[int] = ..., records: _Optional[int] = ...) -> None: ...

class AppInput(_message.Message):
    __slots__ = ("topic", "partition", "committed", "end", "lag_records")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    LAG_RECORDS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    committed: int
    end: int
    lag_records: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., committed: _Optional[int] = ..., end: _Optional[int] = ..., lag_records: _Optional[int] = ...) -> None: ...

class AppWorkers(_message.Message):
    __slots__ = ("version", "owner", "problem", "connected", "failures", "error")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    CONNECTED_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    version: str
    owner: str
    problem: str
    connected: _containers.RepeatedCompositeFieldContainer[AppWorker]
    failures: _containers.RepeatedCompositeFieldContainer[AppFailure]
    error: str
    def __init__(self, version: _Optional[str] = ..., owner: _Optional[str] = ..., problem: _Optional[str] = ..., connected: _Optional[_Iterable[_Union[AppWorker, _Mapping]]] = ..., failures: _Optional[_Iterable[_Union[AppFailure, _Mapping]]] = ..., error: _Optional[str] = ...) -> None: ...

class AppWorker(_message.Message):
    __slots__ = ("name", "version", "runtime", "node_id", "draining", "connected_ms", "cpu_seconds", "cpu_cores", "memory_bytes", "messages", "in_flight")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    CONNECTED_MS_FIELD_NUMBER: _ClassVar[int]
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CPU_CORES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    runtime: str
    node_id: int
    draining: bool
    connected_ms: int
    cpu_seconds: float
    cpu_cores: float
    memory_bytes: int
    messages: int
    in_flight: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., runtime: _Optional[str] = ..., node_id: _Optional[int] = ..., draining: bool = ..., connected_ms: _Optional[int] = ..., cpu_seconds: _Optional[float] = ..., cpu_cores: _Optional[float] = ..., memory_bytes: _Optional[int] = ..., messages: _Optional[int] = ..., in_flight: _Optional[int] = ...) -> None: ...

class AppFailure(_message.Message):
    __slots__ = ("actor_type", "version", "error_type", "at_ms", "blocking", "topic", "partition", "offset", "redacted", "actor_id", "timer", "value", "error", "traceback", "source")
    ACTOR_TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ERROR_TYPE_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    BLOCKING_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    REDACTED_FIELD_NUMBER: _ClassVar[int]
    ACTOR_ID_FIELD_NUMBER: _ClassVar[int]
    TIMER_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TRACEBACK_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    actor_type: str
    version: str
    error_type: str
    at_ms: int
    blocking: bool
    topic: str
    partition: int
    offset: int
    redacted: bool
    actor_id: str
    timer: str
    value: str
    error: str
    traceback: str
    source: str
    def __init__(self, actor_type: _Optional[str] = ..., version: _Optional[str] = ..., error_type: _Optional[str] = ..., at_ms: _Optional[int] = ..., blocking: bool = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., redacted: bool = ..., actor_id: _Optional[str] = ..., timer: _Optional[str] = ..., value: _Optional[str] = ..., error: _Optional[str] = ..., traceback: _Optional[str] = ..., source: _Optional[str] = ...) -> None: ...

class DrawAppRequest(_message.Message):
    __slots__ = ("name", "form")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FORM_FIELD_NUMBER: _ClassVar[int]
    name: str
    form: str
    def __init__(self, name: _Optional[str] = ..., form: _Optional[str] = ...) -> None: ...

class DrawAppResponse(_message.Message):
    __slots__ = ("text",)
    TEXT_FIELD_NUMBER: _ClassVar[int]
    text: str
    def __init__(self, text: _Optional[str] = ...) -> None: ...

class PauseAppRequest(_message.Message):
    __slots__ = ("name", "paused")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    name: str
    paused: bool
    def __init__(self, name: _Optional[str] = ..., paused: bool = ...) -> None: ...

class PauseAppResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ResetAppRequest(_message.Message):
    __slots__ = ("name", "execute")
    NAME_FIELD_NUMBER: _ClassVar[int]
    EXECUTE_FIELD_NUMBER: _ClassVar[int]
    name: str
    execute: bool
    def __init__(self, name: _Optional[str] = ..., execute: bool = ...) -> None: ...

class ResetAppResponse(_message.Message):
    __slots__ = ("name", "done", "topics", "states", "offsets")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    name: str
    done: bool
    topics: _containers.RepeatedScalarFieldContainer[str]
    states: _containers.RepeatedScalarFieldContainer[str]
    offsets: _containers.RepeatedCompositeFieldContainer[AppOffset]
    def __init__(self, name: _Optional[str] = ..., done: bool = ..., topics: _Optional[_Iterable[str]] = ..., states: _Optional[_Iterable[str]] = ..., offsets: _Optional[_Iterable[_Union[AppOffset, _Mapping]]] = ...) -> None: ...

class AppOffset(_message.Message):
    __slots__ = ("topic", "partition", "offset")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    offset: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...

class SkipRecordRequest(_message.Message):
    __slots__ = ("name", "topic", "partition", "offset", "execute")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    EXECUTE_FIELD_NUMBER: _ClassVar[int]
    name: str
    topic: str
    partition: int
    offset: int
    execute: bool
    def __init__(self, name: _Optional[str] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., execute: bool = ...) -> None: ...

class SkipRecordResponse(_message.Message):
    __slots__ = ("to", "damage", "dead_letter_topic", "committed", "running", "done")
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    DAMAGE_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_TOPIC_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    to: int
    damage: str
    dead_letter_topic: str
    committed: int
    running: bool
    done: bool
    def __init__(self, to: _Optional[int] = ..., damage: _Optional[str] = ..., dead_letter_topic: _Optional[str] = ..., committed: _Optional[int] = ..., running: bool = ..., done: bool = ..., **kwargs) -> None: ...

class StoreTarget(_message.Message):
    __slots__ = ("app", "store", "window", "key_format", "value_format")
    APP_FIELD_NUMBER: _ClassVar[int]
    STORE_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    KEY_FORMAT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FORMAT_FIELD_NUMBER: _ClassVar[int]
    app: str
    store: str
    window: bool
    key_format: str
    value_format: str
    def __init__(self, app: _Optional[str] = ..., store: _Optional[str] = ..., window: bool = ..., key_format: _Optional[str] = ..., value_format: _Optional[str] = ...) -> None: ...

class GetRowRequest(_message.Message):
    __slots__ = ("target", "row", "owner", "partition")
    TARGET_FIELD_NUMBER: _ClassVar[int]
    ROW_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    target: StoreTarget
    row: bytes
    owner: bytes
    partition: int
    def __init__(self, target: _Optional[_Union[StoreTarget, _Mapping]] = ..., row: _Optional[bytes] = ..., owner: _Optional[bytes] = ..., partition: _Optional[int] = ...) -> None: ...

class GetRowResponse(_message.Message):
    __slots__ = ("found", "value", "partition", "window_ms")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    found: bool
    value: bytes
    partition: int
    window_ms: int
    def __init__(self, found: bool = ..., value: _Optional[bytes] = ..., partition: _Optional[int] = ..., window_ms: _Optional[int] = ...) -> None: ...

class ScanRowsRequest(_message.Message):
    __slots__ = ("target", "lo", "hi", "of", "partition", "reverse", "max_bytes")
    TARGET_FIELD_NUMBER: _ClassVar[int]
    LO_FIELD_NUMBER: _ClassVar[int]
    HI_FIELD_NUMBER: _ClassVar[int]
    OF_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    target: StoreTarget
    lo: bytes
    hi: bytes
    of: bytes
    partition: int
    reverse: bool
    max_bytes: int
    def __init__(self, target: _Optional[_Union[StoreTarget, _Mapping]] = ..., lo: _Optional[bytes] = ..., hi: _Optional[bytes] = ..., of: _Optional[bytes] = ..., partition: _Optional[int] = ..., reverse: bool = ..., max_bytes: _Optional[int] = ..., **kwargs) -> None: ...

class ScanCursor(_message.Message):
    __slots__ = ("partition", "after")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    partition: int
    after: bytes
    def __init__(self, partition: _Optional[int] = ..., after: _Optional[bytes] = ...) -> None: ...

class ScanRowsResponse(_message.Message):
    __slots__ = ("rows", "next", "window_ms")
    ROWS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    rows: _containers.RepeatedCompositeFieldContainer[StoreRow]
    next: ScanCursor
    window_ms: int
    def __init__(self, rows: _Optional[_Iterable[_Union[StoreRow, _Mapping]]] = ..., next: _Optional[_Union[ScanCursor, _Mapping]] = ..., window_ms: _Optional[int] = ...) -> None: ...

class StoreRow(_message.Message):
    __slots__ = ("partition", "key", "value", "window_ms")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    partition: int
    key: bytes
    value: bytes
    window_ms: int
    def __init__(self, partition: _Optional[int] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., window_ms: _Optional[int] = ...) -> None: ...
