// Iceberg measures the connector iceberg-sink: appends, against Apache Iceberg's sink for Kafka Connect; upserts at random; and how long
// DuckDB scans a table after many commits.
//
// It needs the build tag integration, and `.ci/install python/lakereaders`. The comparison also needs `.ci/install apicurio`, and the
// parts kafka/4.4.0, connect/4.4.0, connect-file/4.3.1 and iceberg-sink/1.12.0 of tests/foreign/fetch.
//
// Method:
//   - A record is an order of about 200 bytes in Avro, with 17 fields. One is a random UUID. A topic has one partition, and a table is
//     in a folder. Settings are the defaults, except for the commit interval: 10 s, or 10 ms for the tables that are scanned.
//   - The node's caches and buffers follow its memory limit, which is 2 GiB. The part limited repeats the part large with 512 MiB.
//     anon_mb is what that limit is about. resident_mb adds the binary and the mapped files of the index, which the kernel can drop.
//   - The records are stored first, and the node is restarted. CPU time and peak memory are those of the whole node, from the start of
//     the connector until it has committed its last offset and is idle. So they include reading the log, and maintenance.
//   - Apache's worker is measured in its second run, when the JVM has compiled its code, alone and with its broker. It has a Hadoop
//     catalog and Apicurio's converter, whose registry is not counted. It neither syncs nor merges its files, nor stores offsets in rows.
//   - An upserted table is loaded in the order of its keys, which is measured apart. Then keys are chosen uniformly. A file is rewritten
//     when 30 % of it is deleted, so a run needs 0.36 upserts per key to include that. In the long run, that adds 2.3 to
//     rewritten_per_row, which counts only the snapshots that have not expired.
//   - A table with many commits takes turns with one that has got the same rows at once. A scan includes loading the metadata.
//   - DuckDB checks each table: the count of rows and of keys, and a sum over all fields that is weighted by the key.
package main
