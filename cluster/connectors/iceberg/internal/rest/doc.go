// Package rest is the client of external catalogs that follow Apache Iceberg's REST specification. Its settings have the names of
// Apache's Kafka Connect sink.
//
// Invariants:
//   - Every connection is made with the task's Dial, and credentials go only to the servers that the settings name. A catalog can
//     neither redirect them nor override those servers.
//   - A commit is sent once. It counts as rejected only if the catalog itself says so.
//   - A table's files are in S3, with the connector's own keys, or in the node's folder for the files of connectors.
//
// It must not use the node's credentials or the environment, or put a secret into an error.
package rest
