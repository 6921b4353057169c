// Package protocol compares Millstream's responses to group requests with those of Apache Kafka 4.4, field by field.
//
// The files in testdata are scripts of raw requests, each with the response that Kafka gave. TestMillstream plays them on a node and
// needs no JVM. TestApacheKafka checks the recorded responses against Kafka, and records them again with -rewrite.
//
//	let join = ConsumerGroupHeartbeat MemberEpoch=0   an abbreviation for the rest of the file; later arguments override it
//	== fencing                                        a script, with a group and topics of its own
//	a join RackID=r1                                  member a sends a request on its own connection
//	  -> MemberID=a MemberEpoch=higher                Kafka's response
//	  != ErrorCode=INVALID_REQUEST # why              Millstream's response where it differs; docs/clients/kafka.md lists these
//
// Requests and fields have kmsg's names. An argument sets every field of that name, at any depth. A list of structures gets one
// element if an argument names a field in it, or as many as "one" or "two" says. Group, member and topic default to $g, the sender
// and $t; $ stands for the script's prefix. Epochs may be "current" (the default), "previous" or "future". Arguments in lower case are
// for the player: topic= chooses another topic, until= repeats the request until the response has that text, only= selects fields,
// and grep= selects lines of a list. Two steps are not requests: "produce" and "disconnect".
//
// A response is shown without zero values, messages and the fields in hiddenFields, and with its lists sorted. A member's epoch is
// shown relative to the one it had before the step, because only the order of epochs has a meaning.
package protocol
