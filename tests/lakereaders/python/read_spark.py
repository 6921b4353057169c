"""Spark as a reader."""

import os
import uuid
from typing import Any

import canonical
from pyspark.sql import SparkSession
from serving import Catalog, serve


def qualified(namespace: str, table: str) -> str:
    return ".".join("`" + part.replace("`", "``") + "`" for part in ("lake", *namespace.split("."), table))


def settings(catalog: Catalog) -> dict[str, Any]:
    of_catalog = {
        "type": "rest",
        "uri": catalog["URI"],
        "warehouse": catalog["Warehouse"],
        "token": catalog["Token"],
        "rest.auth.type": "basic" if catalog["User"] else "",
        "rest.auth.basic.username": catalog["User"],
        "rest.auth.basic.password": catalog["Password"],
        "cache-enabled": "false",
        "rest-metrics-reporting-enabled": "false",
        "s3.endpoint": catalog["S3Endpoint"],
        "s3.access-key-id": catalog["S3AccessKey"],
        "s3.secret-access-key": catalog["S3SecretKey"],
        "s3.path-style-access": "true",
        "client.region": "us-east-1",
    }
    return {f"spark.sql.catalog.lake.{name}": value for name, value in of_catalog.items() if value} | {
        "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.caseSensitive": "true",
        "spark.sql.session.timeZone": "UTC",
        "spark.sql.shuffle.partitions": "2",
        "spark.master": "local[2]",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.driver.host": "127.0.0.1",
        "spark.driver.extraJavaOptions": f"-XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.io.tmpdir={os.getcwd()}",
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
    }


class Reader:
    def __init__(self, catalog: Catalog) -> None:
        self.spark: Any = SparkSession.builder.config(map=settings(catalog)).getOrCreate()
        self.iceberg = self.spark._jvm.org.apache.iceberg

    def sql(self, statement: str) -> canonical.Rows:
        result = self.spark.sql(statement)
        return canonical.rows(result.toArrow()) if result.columns else []

    def rows(self, namespace: str, table: str, condition: str) -> canonical.Rows:
        return self.sql(f"SELECT * FROM {qualified(namespace, table)} WHERE {condition or 'true'}")

    def load(self, namespace: str, table: str) -> Any:
        return self.iceberg.spark.Spark3Util.loadIcebergTable(self.spark._jsparkSession, qualified(namespace, table))

    def columns(self, namespace: str, table: str) -> canonical.Rows:
        return canonical.columns(self.iceberg.SchemaParser.toJson(self.load(namespace, table).schema()))

    def add_equality_deletes(self, namespace: str, table: str, column: str) -> None:
        """A delete file may have more columns than it compares, so a copy of a data file is one."""
        loaded = self.load(namespace, table)
        data = loaded.newScan().planFiles().iterator().next().file()
        source = loaded.io().newInputFile(data.location()).newStream()
        path = f"{loaded.location()}/data/{uuid.uuid4()}.parquet"
        copy = loaded.io().newOutputFile(path).createOrOverwrite()
        source.transferTo(copy)
        source.close()
        copy.close()
        ids = self.spark.sparkContext._gateway.new_array(self.spark._jvm.int, 1)
        ids[0] = loaded.schema().findField(column).fieldId()
        file = self.iceberg.FileMetadata.deleteFileBuilder(loaded.spec()).ofEqualityDeletes(ids).withPath(path).withFormat("parquet")
        file = file.withFileSizeInBytes(data.fileSizeInBytes()).withRecordCount(data.recordCount())
        loaded.newRowDelta().addDeletes(file.build()).commit()


def stop_jvm() -> None:
    """Waits for it, so that it writes no file after the test has removed the folder."""
    if (spark := SparkSession.getActiveSession()) is not None:
        context: Any = spark.sparkContext
        jvm = context._gateway.proc
        spark.stop()
        jvm.stdin.close()
        jvm.wait()


if __name__ == "__main__":
    serve(Reader)
    stop_jvm()
