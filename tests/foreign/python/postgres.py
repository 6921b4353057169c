"""Connects, lists, describes and queries with one PostgreSQL client, and prints what it got.

    postgres.py CLIENT URL
"""
import asyncio
import datetime
import decimal
import sys
from typing import Any

UTC = datetime.timezone.utc
TABLES = """SELECT table_name, table_type FROM information_schema.tables
            WHERE table_schema = 'public' AND table_type IN ('BASE TABLE', 'VIEW') ORDER BY 1"""
COLUMNS = """SELECT column_name, data_type, is_nullable, numeric_precision, numeric_scale, udt_name
             FROM information_schema.columns WHERE table_name = %s ORDER BY ordinal_position"""
QUERIES: list[tuple[str, tuple[Any, ...]]] = [
    (TABLES, ()),
    (COLUMNS, ("customers",)),
    (COLUMNS, ("orders",)),
    ("SELECT * FROM customers ORDER BY id", ()),
    ("SELECT * FROM orders ORDER BY placed", ()),
    ("SELECT * FROM totals WHERE customer = %s", (1,)),
    ("SELECT id FROM customers WHERE name = %s AND balance > %s", ("Zoë 'Z'", decimal.Decimal("-1.5"))),
    ("SELECT name FROM customers WHERE id = ANY(%s) ORDER BY 1 LIMIT %s", ([1, 2, 70000], 5)),
    ("SELECT count(*) FROM orders WHERE placed > %s AND paid = %s AND amount < %s",
     (datetime.datetime(2024, 3, 1, 10, 0, 1, 123456, UTC), True, 99.5)),
    ("SELECT quantity FROM orders WHERE due = %s AND receipt = %s", (datetime.date(2024, 3, 31), b"\x00\xff")),
    ("""SELECT max(placed) - min(placed), avg(quantity), '{"a": [1, null]}'::jsonb, NULL, TIME '12:30:01.5' FROM orders""", ()),
]


def show(rows: Any) -> None:
    for row in rows:
        print([bytes(value) if isinstance(value, memoryview) else value for value in row])


def use_dbapi(module: Any, url: str, **cursor_options: bool) -> None:
    connection = module.connect(url)
    cursor = connection.cursor(**cursor_options)
    cursor.execute("SET TIME ZONE 'Asia/Kolkata'")
    connection.commit()
    for query, parameters in QUERIES:
        cursor.execute(query, parameters)
        show(cursor.fetchall())
    cursor.execute("SELECT * FROM customers, orders LIMIT 0")
    show((c.name, c.type_code, c.precision, c.scale) for c in cursor.description)
    for _ in range(8):  # psycopg 3 prepares a statement at its sixth use
        cursor.execute("SELECT name FROM customers WHERE id = %s", (2,))
    show(cursor.fetchall())
    with connection.cursor("portions", **cursor_options) as portions:
        portions.execute("SELECT quantity FROM orders WHERE quantity > %s ORDER BY placed", (0,))
        print(portions.fetchmany(2), portions.fetchall())
    for query in ["SELECT id FROM nowhere", "SELECT 1"]:
        try:
            cursor.execute(query)
        except module.Error as error:
            print(error.diag.sqlstate, error.diag.statement_position, int(connection.info.transaction_status))
    connection.rollback()
    cursor.executemany("INSERT INTO notes (id, body) VALUES (%s, %s)", [(1, "a\\b"), (2, None)])
    print(cursor.rowcount)
    connection.commit()
    cursor.execute("SELECT DISTINCT * FROM notes ORDER BY id")
    show(cursor.fetchall())
    connection.close()


async def use_asyncpg(url: str) -> None:
    import asyncpg

    async with asyncpg.create_pool(url, min_size=1, max_size=1) as pool, pool.acquire() as connection:
        for query, parameters in QUERIES:
            show(await connection.fetch(query % tuple(f"${n + 1}" for n in range(len(parameters))), *parameters))
        statement = await connection.prepare("SELECT * FROM orders WHERE customer = $1 AND placed > $2")
        print([p.name for p in statement.get_parameters()], [(a.name, a.type.name) for a in statement.get_attributes()])
        async with connection.transaction():
            show([row async for row in connection.cursor("SELECT quantity FROM orders ORDER BY placed", prefetch=2)])
        try:
            await connection.fetchval("SELECT 1 / (id - id) FROM customers")
        except asyncpg.PostgresError as error:
            print(error.sqlstate)


def use_sqlalchemy(url: str, driver: str) -> None:
    import sqlalchemy as sa

    engine = sa.create_engine(sa.make_url(url).set(drivername="postgresql+" + driver), pool_pre_ping=True)
    inspector = sa.inspect(engine)
    print(inspector.default_schema_name, inspector.get_schema_names(), sorted(inspector.get_table_names()))
    print(inspector.get_view_names(), inspector.get_materialized_view_names(), inspector.get_sequence_names())
    print(inspector.has_table("orders"), inspector.has_table("nowhere"), "orders" in inspector.get_view_definition("large_orders"))
    metadata = sa.MetaData()
    metadata.reflect(engine, views=True)
    for name, table in sorted(metadata.tables.items()):
        print(name, table.primary_key.name, table.indexes, table.foreign_keys, table.comment)
        show((c.name, c.type, c.nullable, c.primary_key) for c in table.columns)
    customers, orders = metadata.tables["customers"], metadata.tables["orders"]
    query = sa.select(customers.c.name, sa.func.sum(orders.c.amount)).join(orders, orders.c.customer == customers.c.id)
    with engine.connect() as connection:
        show(connection.execute(query.where(customers.c.id.in_([1, 2])).group_by(customers.c.name).order_by(customers.c.name).limit(5)))
    engine.dispose()


def main(client: str, url: str) -> None:
    if client == "asyncpg":
        asyncio.run(use_asyncpg(url))
    elif client.startswith("sqlalchemy-"):
        use_sqlalchemy(url, client.removeprefix("sqlalchemy-"))
    elif client == "psycopg-binary":
        use_dbapi(__import__("psycopg"), url, binary=True)
    else:
        use_dbapi(__import__(client), url)


if __name__ == "__main__":
    main(*sys.argv[1:])
