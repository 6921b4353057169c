// Package jsapi is the JSON of JetStream's API: the settings and states of streams, consumers and the account.
//
// Settings have every field that nats.go sends, since an unknown field is rejected. States have the fields that a node can
// report. A test compares both with that client's types.
//
// The package must not validate settings, or import a client: nats.go would lengthen the build of every program that embeds a
// node.
package jsapi
