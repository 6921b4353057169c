"""Uses ADBC's driver for PostgreSQL. Arguments: the scenario (query or ingest) and the server's URL."""

import datetime
import sys

import pyarrow
from adbc_driver_postgresql import dbapi


def show(cursor: dbapi.Cursor, statement: str, *parameters: object) -> None:
    cursor.execute(statement, parameters or None)
    table = cursor.fetch_arrow_table()
    print(table.schema, *table.to_pylist(), sep="\n")


def query(connection: dbapi.Connection, cursor: dbapi.Cursor) -> None:
    show(cursor, "SELECT * FROM customers ORDER BY id")
    show(cursor, "SELECT * FROM orders ORDER BY customer, line")
    show(cursor, "SELECT * FROM totals WHERE customer = $1 AND total > $2", 1, 0.5)
    print(cursor.adbc_execute_schema("SELECT * FROM best"))
    print(connection.adbc_get_table_schema("orders"))
    print(sorted(connection.adbc_get_table_types()))
    objects = connection.adbc_get_objects(catalog_filter=connection.adbc_current_catalog, db_schema_filter="public")
    (catalog,) = objects.read_all().to_pylist()
    (schema,) = catalog["catalog_db_schemas"]
    for table in sorted(schema["db_schema_tables"], key=lambda table: table["table_name"]):
        print(table["table_name"], table["table_type"], *table["table_columns"], table["table_constraints"], sep="\n")


def ingest(_: dbapi.Connection, cursor: dbapi.Cursor) -> None:
    readings = pyarrow.table(
        {
            "id": [1, 2, 3],
            "place": ["Zürich", None, "a\tb"],
            "level": [0.5, -1e300, None],
            "valid": [True, None, False],
            "day": [datetime.date(2024, 2, 29), None, datetime.date(1969, 12, 31)],
            "taken": [datetime.datetime(2024, 3, 1, 10, 0, 0, 123456, datetime.UTC), None, None],
            "raw": [b"\x00\xff", b"", None],
        }
    )
    for mode in ["create", "append", "create_append", "replace"]:
        print(mode, cursor.adbc_ingest("readings", readings, mode=mode))
        show(cursor, "SELECT * FROM readings ORDER BY id")


scenario, url = sys.argv[1:]
with dbapi.connect(url) as connection, connection.cursor() as cursor:
    {"query": query, "ingest": ingest}[scenario](connection, cursor)
    connection.commit()
