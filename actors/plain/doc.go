// Package plain is the codec for messages between nodes that are plain Go structs, such as requests to the controller.
//
//	Message[controller.CreateTopics](2, now) → actors.Codec
//
// The encoding is JSON, so a build may add fields and older builds ignore them. Field names are therefore wire format: a renamed
// field keeps its old name in a json tag, which a test of package cluster checks.
//
// The clocks of nodes differ, so a field of type time.Time is treated as a deadline and sent as the remaining time. Errors keep
// their code, message and hint.
//
// It is meant for infrequent messages. Records and heartbeats have their own codecs.
package plain
