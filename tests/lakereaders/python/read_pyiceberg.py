"""PyIceberg as a reader."""

from typing import Any

import canonical
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.manifest import DataFileContent
from pyiceberg.table import StaticTable, Table
from serving import Catalog, serve


def properties(catalog: Catalog) -> dict[str, Any]:
    result: dict[str, Any] = {
        "uri": catalog["URI"],
        "py-io-impl": "pyiceberg.io.pyarrow.PyArrowFileIO",
        "s3.endpoint": catalog["S3Endpoint"],
        "s3.access-key-id": catalog["S3AccessKey"],
        "s3.secret-access-key": catalog["S3SecretKey"],
        "s3.region": "us-east-1",
        "warehouse": catalog["Warehouse"],
        "token": catalog["Token"],
    }
    if catalog["User"]:
        result["auth"] = {"type": "basic", "basic": {"username": catalog["User"], "password": catalog["Password"]}}
    elif not catalog["Token"]:
        result["auth"] = {"type": "noop"}  # by default it sends "Bearer None", which SeaweedFS rejects
    return {name: value for name, value in result.items() if value}


def scan(table: Table, condition: str) -> canonical.Rows:
    return canonical.rows(table.scan(row_filter=condition or "true").to_arrow())


class Reader:
    def __init__(self, catalog: Catalog) -> None:
        self.properties = properties(catalog)

    def load(self, namespace: str, table: str) -> Table:
        return RestCatalog("lake", **self.properties).load_table((*namespace.split("."), table))

    def rows(self, namespace: str, table: str, condition: str) -> canonical.Rows:
        return scan(self.load(namespace, table), condition)

    def rows_of_file(self, metadata_file: str, condition: str) -> canonical.Rows:
        return scan(StaticTable.from_metadata(metadata_file, self.properties), condition)

    def rows_of_tag(self, metadata_file: str, tag: str) -> canonical.Rows:
        return canonical.rows(StaticTable.from_metadata(metadata_file, self.properties).scan().use_ref(tag).to_arrow())

    def files(self, namespace: str, table: str) -> dict[str, Any]:
        loaded = self.load(namespace, table)
        referenced = {loaded.metadata_location, *(entry.metadata_file for entry in loaded.metadata.metadata_log)}
        for snapshot in loaded.snapshots():
            referenced.add(snapshot.manifest_list)
            for manifest in snapshot.manifests(loaded.io):
                if manifest.manifest_path not in referenced:
                    referenced.add(manifest.manifest_path)
                    referenced.update(entry.data_file.file_path for entry in manifest.fetch_manifest_entry(loaded.io))
        current = loaded.current_snapshot()
        manifests = current.manifests(loaded.io) if current else []
        live = [entry.data_file for manifest in manifests for entry in manifest.fetch_manifest_entry(loaded.io)]
        return {
            "sequence": loaded.metadata.last_sequence_number,
            "snapshots": len(loaded.snapshots()),
            "manifests": len(manifests),
            "data": sorted(file.file_path for file in live if file.content == DataFileContent.DATA),
            "deletes": sorted(file.file_path for file in live if file.content != DataFileContent.DATA),
            "referenced": sorted(referenced),
        }

    def columns(self, namespace: str, table: str) -> canonical.Rows:
        return canonical.columns(self.load(namespace, table).schema().model_dump_json())


if __name__ == "__main__":
    serve(Reader)
