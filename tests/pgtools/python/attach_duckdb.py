"""Attaches a database to DuckDB, lists it and queries it. Argument: the server's URL."""

import importlib.metadata
import sys

import duckdb

# The package is not imported, so none of its code runs. DuckDB downloads nothing, and refuses an extension that its makers have not signed.
files = importlib.metadata.files("duckdb-extension-postgres-scanner") or []
(extension,) = [file.locate() for file in files if file.name == "postgres_scanner.duckdb_extension"]
connection = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
connection.load_extension(str(extension))

(url,) = sys.argv[1:]
connection.execute(f"ATTACH '{url}' AS shop (TYPE postgres)")
for query in [
    "SELECT schema, name, column_names, column_types FROM (SHOW ALL TABLES) WHERE schema = 'public' ORDER BY name",
    "DESCRIBE shop.orders",
    "SELECT * FROM shop.customers ORDER BY id",
    "SELECT * FROM shop.orders ORDER BY customer, line",
    "SELECT count(*) FROM shop.orders",
    "SELECT line FROM shop.orders WHERE customer = 1 AND amount > 20 AND placed > '2024-03-01 10:01:00+00' AND due IS NULL",
    "SELECT id FROM shop.customers WHERE name IN ('', 'Zoë ''Z''') ORDER BY id",
    "SELECT id FROM shop.customers WHERE name >= 'B' AND balance < 0",
    "SELECT * FROM shop.large_orders",
    "SELECT * FROM shop.totals ORDER BY customer",
    "SELECT name, total FROM shop.customers JOIN shop.totals ON customer = id ORDER BY id",
    "SELECT * FROM postgres_query('shop', 'SELECT * FROM best')",
]:
    result = connection.sql(query)
    print(query, list(zip(result.columns, map(str, result.types), strict=True)), sep="\n")
    print(*result.project("COLUMNS(*)::VARCHAR").fetchall(), sep="\n")  # Python's times with a zone would need pytz
