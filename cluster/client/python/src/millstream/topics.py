"""The options of an actor type's input and output topics."""

from dataclasses import KW_ONLY, dataclass
from typing import Literal

from ._proto import workers_pb2 as pb
from .errors import UsageError

Operation = Literal["read", "create", "update", "delete", "upsert"]

OPERATION_HEADER, OLD_ROW_HEADER = "ms-operation", "ms-old-row"


@dataclass(frozen=True)
class Input:
    """An entry of `topics` with options. Only with `same_ids_as` can a later version take the ids from elsewhere."""

    topic: str
    _: KW_ONLY
    id_from_key: str | bool = False
    """The field of the key that is the actor's id. True: the decoded key, or its field if it has only one."""
    id_from_value: str = ""
    """The field of the value, or of the row, that is the actor's id."""
    rows: bool = False
    """The topic is a captured table: a message is the row, or None for a delete. The id then defaults to `id_from_key=True`."""
    method: str = ""
    """The method that gets the records. Default: the one in each record's header ms-method."""
    same_ids_as: Input | str | None = None
    """The entry of `topics` in an earlier version. It declares that both give the same ids, as after the renaming of a field."""

    def __post_init__(self) -> None:
        if self.id_from_key and self.id_from_value:
            raise UsageError(f"the input {self.topic} takes its ids either from the key or from the value")
        if not isinstance(self.id_from_key, (str, bool)) or not isinstance(self.id_from_value, str) or not isinstance(self.method, str):
            raise UsageError('id_from_key, id_from_value and method are names, as in Input("orders", id_from_value="customer")')
        if self.same_ids_as is not None and getattr(self.same_ids_as, "topic", self.same_ids_as) != self.topic:
            raise UsageError(f'same_ids_as is the earlier entry of topics, as in Input({self.topic!r}, id_from_value="customer")')

    def _definition(self) -> pb.WorkerInput:
        earlier = Input(self.same_ids_as) if isinstance(self.same_ids_as, str) else self.same_ids_as
        return pb.WorkerInput(
            topic=self.topic,
            decode_key=self.id_from_key is True,
            key_field=self.id_from_key if isinstance(self.id_from_key, str) else "",
            value_field=self.id_from_value,
            rows=self.rows,
            method=self.method,
            same_ids_as=earlier._definition() if earlier else None,
        )


@dataclass(frozen=True)
class Output:
    """An entry of `outputs` whose records the node encodes with their schemas in the registry: Avro, Protobuf or JSON Schema."""

    topic: str
    _: KW_ONLY
    subject: str = ""
    """Values get its latest schema. Default: TOPIC-value."""
    key_subject: str = ""
    """Keys get its latest schema. Default: TOPIC-key if that exists, and otherwise keys stay text."""

    def _definition(self) -> pb.WorkerOutput:
        return pb.WorkerOutput(topic=self.topic, subject=self.subject, key_subject=self.key_subject)


def topic_of(entry: str | Input | Output) -> str:
    return entry if isinstance(entry, str) else entry.topic
