// Package schemaaccess opens a node's schema registry, and gives SQL, connectors, workers and the embedding program their clients of it.
//
// A client calls the registry's HTTP routes inside the process. So it needs no listener, and gets the same checks and errors as any other.
//
// It must not hold a schema: package registry does.
package schemaaccess
