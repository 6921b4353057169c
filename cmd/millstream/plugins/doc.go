// Package plugins lists the connectors of the command line.
//
// It must not link a heavy one: everybody who tries Millstream waits for its first build. Those are in cmd/millstream-full.
package plugins
