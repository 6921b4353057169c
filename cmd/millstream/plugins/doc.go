// Package plugins lists the connectors of the millstream binary.
//
// It links every connector and its client library. A program that embeds a node must not import it: such a program names the
// connectors that it needs.
package plugins
