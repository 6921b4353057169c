// Package groups tests consumer groups (KIP-848) and share groups (KIP-932) with real clients on three nodes: the Java client 4.4,
// confluent-kafka (librdkafka) and franz-go, together in one group. The same scenarios run on Millstream and on Apache Kafka 4.4.
// Package protocol, below this one, compares the two request by request.
//
//	FOREIGN_CLIENTS=$(tests/foreign/fetch) go test -tags integration ./tests/groups -run Millstream
//
// A worker is a process with the arguments NAME ROLE TOPIC PROPERTY=VALUE..., which runs until its standard input closes. A topic
// that begins with ^ is a regular expression. The roles:
//
//	consume   reads, with the client's automatic commits
//	copy      copies TOPIC to TOPIC-out in transactions
//	share     accepts records; with explicit acknowledgement, it treats each as its key says: accept, reject, release or retry (once)
//	hold      acquires records and never acknowledges them
//
// All workers of a scenario append their events to one file, with one write for each line. The file's order therefore agrees with
// causality, and the checkers need no clock:
//
//	NAME assigned|revoked|lost TOPIC PARTITION         a rebalance callback
//	NAME read TOPIC PARTITION OFFSET                   the application got the record
//	NAME copied|aborted                                a transaction has ended
//	NAME acquired TOPIC PARTITION OFFSET DELIVERIES    a share consumer got the record
//	NAME accepted TOPIC PARTITION OFFSET               the worker is about to accept the record
//	NAME confirmed TOPIC PARTITION OFFSET DELIVERIES   the broker has confirmed that
//
// The scenarios avoid two faults of franz-go 1.22.2 with the new protocol, which show on Kafka too:
//   - A heartbeat that cannot connect does not make it look for the coordinator again. A member without partitions has no other
//     requests, and keeps dialling the killed node.
//   - A static member leaves without its instance id. Kafka rejects that, so its successor waits for the session timeout.
package groups
