// Package opensearch is the sink that stores records as documents in OpenSearch or Elasticsearch, through the _bulk API.
//
// Invariants:
//   - A record always has the same document ID, and its offset as the version, so the server rejects replays.
//   - No record is dropped only because of its version: a later record of its ID replaces it, or it overwrites the document.
//   - Only an error about a document rejects its record. Errors about an index or the server are retriable.
//   - The server's message about a document is not shown, since it quotes the document.
//
// The package must not create mappings or templates. They belong to the server.
package opensearch
