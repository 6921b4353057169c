// Package connecttest tries a plugin without a member: it makes the Task that a member would, and drives a source or a sink.
//
// Its tasks reach loopback addresses and a temporary folder, and nothing else.
//
// It must not know any plugin.
package connecttest
