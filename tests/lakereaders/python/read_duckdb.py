"""DuckDB as a reader."""

import importlib.metadata
from urllib.parse import urlsplit

import canonical
import duckdb
from serving import Catalog, authorization, serve


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def qualified(namespace: str, table: str) -> str:
    return ".".join('"' + part.replace('"', '""') + '"' for part in ("lake", namespace, table))


class Reader:
    def __init__(self, catalog: Catalog) -> None:
        self.connection = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
        # The packages are not imported, so none of their code runs. DuckDB rejects an extension that its makers have not signed.
        for name in ("avro", "httpfs", "iceberg"):
            files = importlib.metadata.files(f"duckdb-extension-{name}") or []
            (extension,) = [file.locate() for file in files if file.name == f"{name}.duckdb_extension"]
            self.connection.load_extension(str(extension))
        s3 = urlsplit(catalog["S3Endpoint"])
        self.connection.execute(
            "SET enable_external_file_cache = false;"  # it would hide a file that was deleted too early
            f"CREATE SECRET (TYPE s3, ENDPOINT {literal(s3.netloc)}, USE_SSL {s3.scheme == 'https'}, URL_STYLE 'path', "
            f"REGION 'us-east-1', KEY_ID {literal(catalog['S3AccessKey'])}, SECRET {literal(catalog['S3SecretKey'])})"
        )
        options = "AUTHORIZATION_TYPE 'none'"
        if catalog["Token"]:
            options = f"TOKEN {literal(catalog['Token'])}"
        elif catalog["User"]:
            options += f", EXTRA_HTTP_HEADERS MAP {{'Authorization': {literal(authorization(catalog))}}}"
        options += ", ACCESS_DELEGATION_MODE 'none'"  # otherwise a table's settings, which have no keys, replace the secret
        self.attach = f"ATTACH {literal(catalog['Warehouse'])} AS lake (TYPE iceberg, ENDPOINT {literal(catalog['URI'])}, {options})"

    def sql(self, statement: str) -> canonical.Rows:
        self.connection.execute("DETACH DATABASE IF EXISTS lake")  # forgets the catalog's tables
        self.connection.execute(self.attach)
        return canonical.rows(self.connection.execute(statement).to_arrow_table())

    def rows(self, namespace: str, table: str, condition: str) -> canonical.Rows:
        return self.sql(f"SELECT * FROM {qualified(namespace, table)} WHERE {condition or 'true'}")

    def columns(self, namespace: str, table: str) -> canonical.Rows:
        described = self.sql(f"DESCRIBE {qualified(namespace, table)}")
        return [{"name": c["column_name"], "type": c["column_type"], "required": c["null"] == "NO"} for c in described]


if __name__ == "__main__":
    serve(Reader)
