// Package opensearch is the sink that keeps records as documents in OpenSearch or Elasticsearch, by their API _bulk.
//
// Invariants:
//   - A record always has the same id, and its offset as its version, so the server refuses what it has had.
//   - No record is left out for its version alone: a later one of its id replaces it, or it is written over the document.
//   - Only what the server says of a document is a refusal of its record. What it says of an index or of itself may pass.
//   - The server's words about a document are not shown: they quote it.
//
// It must not make mappings or templates: those are the server's.
package opensearch
