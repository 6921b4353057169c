// Package jsapi is the JSON of JetStream's API: the settings and states of streams, consumers and the account.
//
// Settings have every field that nats.go sends, since one that is not known is refused. States have those that a member can tell.
// A test holds both against that client's types.
//
// It must not check settings, nor import a client: nats.go would lengthen the build of every program that embeds a member.
package jsapi
