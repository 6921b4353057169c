// Package plain lets messages that are plain Go structs travel between members: requests to the controller, for example.
//
//	Message[controller.CreateTopics](2, now) → actors.Codec
//
// The encoding is JSON: a build may add fields, and another that does not know them goes on without. So the name
// of a field is wire format: a renamed field keeps its old name in a json tag, and a test of package cluster checks that.
//
// What a message says
// of time is told anew where it arrives, because clocks of members differ: a field of type time.Time is a deadline, and
// travels as what is left of it. Errors keep their code, text and hint.
//
// It is for what is rare. Records and heartbeats have codecs of their own.
package plain
