// Package connecttest tests a connector plugin without a node. It builds the Task that a node would provide, and drives a source
// or a sink.
//
// Its tasks can reach only loopback addresses and a temporary directory.
//
// The package must not depend on any plugin.
package connecttest
