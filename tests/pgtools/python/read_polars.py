"""Reads tables and views into data frames. Arguments: the engine (connectorx or adbc) and the server's URL."""

import sys

import polars

engine, url = sys.argv[1:]
for query in [
    "SELECT * FROM customers ORDER BY id",
    "SELECT * FROM orders ORDER BY customer, line",
    "SELECT * FROM totals ORDER BY customer",
    "SELECT * FROM best",
    "SELECT * FROM large_orders WHERE amount < 0",
]:
    frame = polars.read_database_uri(query, url, engine=engine)
    print(frame.schema, *frame.rows(), sep="\n")

if engine == "connectorx":
    frame = polars.read_database_uri("SELECT customer, line, amount FROM orders", url, partition_on="customer", partition_num=2)
    print(sorted(frame.rows()))
