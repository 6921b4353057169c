"""Appends rows to the tables of this package's own test, and prints the metadata file of all_types."""

import json
import sys
import uuid
from decimal import Decimal
from typing import Any

import pyarrow as pa
from pyiceberg.catalog.rest import RestCatalog
from read_pyiceberg import properties

SCHEMA = pa.schema(
    [
        pa.field("id", pa.int32(), nullable=False),
        ("flag", pa.bool_()),
        ("big", pa.int64()),
        ("single", pa.float32()),
        ("doubles", pa.list_(pa.float64())),
        ("amount", pa.decimal128(38, 18)),
        ("day", pa.date32()),
        ("local", pa.timestamp("us")),
        ("instant", pa.timestamp("us", "UTC")),
        ("text", pa.string()),
        ("token", pa.uuid()),
        ("four", pa.binary(4)),
        ("bytes", pa.binary()),
        ("pairs", pa.map_(pa.int32(), pa.string())),
        ("nested", pa.struct([("price", pa.decimal128(9, 2)), ("days", pa.list_(pa.date32()))])),
    ]
)

ROWS: list[dict[str, Any]] = [
    {
        "id": 1,
        "flag": True,
        "big": -(2**63),
        "single": 0.1,
        "doubles": [0.1, -0.0, 100000.0, 1234567.0, 0.0001, 0.00001, 5e-324, float("nan"), float("inf"), float("-inf"), None],
        "amount": Decimal("-99999999999999999999.999999999999999999"),
        "day": -719162,
        "local": -1,
        "instant": 253402300799999999,
        "text": "Zo\u00eb\n\U0001f600",
        "token": uuid.UUID("f79c3e09-677c-4bbd-a479-3f349cb785e7").bytes,
        "four": b"\x00\x01\xfe\xff",
        "bytes": b"\xff\x00",
        "pairs": [(2, "b"), (1, None)],
        "nested": {"price": Decimal("1.5"), "days": [1, None]},
    },
    {"id": 2},
    {"id": 3, "flag": False, "doubles": [], "amount": Decimal(0), "text": "", "bytes": b"", "pairs": [], "nested": {"days": []}},
]

if __name__ == "__main__":
    namespace, *ids = sys.argv[1:]
    catalog = RestCatalog("lake", **properties(json.load(sys.stdin)))
    catalog.create_namespace_if_not_exists(namespace)
    if not catalog.table_exists((namespace, "all_types")):
        catalog.create_table((namespace, "all_types"), SCHEMA)
        times = pa.table({"time": pa.array([86399999999], pa.time64("us"))})
        catalog.create_table((namespace, "times"), times.schema).append(times)
    table = catalog.load_table((namespace, "all_types"))
    table.append(pa.Table.from_pylist([row for row in ROWS if str(row["id"]) in ids], SCHEMA))
    print(table.metadata_location)
