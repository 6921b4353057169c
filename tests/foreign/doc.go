// Package foreign runs the Kafka clients of other languages, unmodified, against a member: each client is a small
// script beside this file that plays a role (write, read, be a member of a group, transact, administer) and says in
// lines on its standard output what it was told by the member. The tests play the same piece with each of them.
//
//	fetch → a folder of libraries → $FOREIGN_CLIENTS → go test -tags integration ./tests/foreign
//
//	test → harness.StartServer or StartCluster → script (role) → lines → what must hold
//
// Lines of a script, one fact each:
//
//	produced <partition> <offset> <value>   the write was acknowledged
//	read <partition> <offset> <value>       the record was handed to the application
//	committed <partition> <position>        the commit was acknowledged
//	owns <partition>,<partition>,...        what the member of the group has now, maybe nothing
//	ok <what>                               a step of an administrator gave what it must
//
// A script that plays without an end goes on until its standard input closes, and then ends in good order. Those that
// write and those that follow end at once with an error that the client leaves to its program.
//
// At a door with TLS and logins the clients play a piece that secured_test.go describes. Kafka's own tools for users, rules and
// quotas run in tools_test.go.
//
// The NATS clients of Python and Node play two pieces of their own, one of them with TLS and logins: see nats_test.go.
// PostgreSQL's clients must print the same for a node as for PostgreSQL: see postgres_test.go.
// Confluent's serializers for Python meet the schema registry in schemas_test.go.
// kafka-connect-py manages connectors in connect_tools_test.go, where the calls of three consoles are replayed too.
// Apache Kafka Connect runs in connect_test.go, and transforms_test.go has its transforms say what ours must give.
// The groups here use the classic protocol; tests/groups has those of KIP-848 and KIP-932.
//
// What these clients do with Kafka and not with a member, so that no script does it:
//   - librdkafka 2.0.2 pauses and resumes what it keeps in a cooperative rebalance. It then drops what it has fetched and
//     not handed out, and goes on behind it: records are skipped. Its groups are eager here; newer releases do both.
//   - librdkafka before 2.3.0 counts a batch as written whose connection broke. If the next leader rejects its retry while it starts,
//     the response to the batch after it is fatal (confluentinc/librdkafka#4438). Its writer under kills sends one request at a time.
//   - kafka-python 3.0.12 does not wait for a topic's metadata before it assigns, which shows in groups without an initial delay.
//     It then assigns nothing, and may never join again. Its script asks for the partitions first.
//   - Consumers of platformatic 1.35.0 do not get over a new leader epoch, so not over the kill of their only server.
//     Their reader of tagged fields (dist/protocol/reader.js, readTaggedFields) takes the number of fields for a zigzag
//     length in bytes: any field that is there puts it out of step, which ends as "Out of bounds". The first one it
//     meets is the current leader beside FENCED_LEADER_EPOCH (KIP-951, Fetch 16 and later), which Kafka sends too; kmsg
//     decodes the same bytes and encodes them again bit by bit. With that mended, their ListOffsets still repeats the
//     old leader epoch in every retry: metadata is dropped only behind the last one. So its groups share a topic, and a
//     new consumer reads all of it.
//
// What they say at a door with TLS and logins:
//   - aiokafka 0.14.0 raises "Unable to bootstrap" for a wrong password, and has the reason in its log.
//   - Without TLS and SASL, Java says that the node does not support METADATA, and librdkafka that it was disconnected.
//
// What they wait for by themselves when a member of a cluster dies:
//   - kafkajs 2.2.4 asks a coordinator that died until its retries are over, and then starts its consumer anew. By default
//     that takes up to a minute.
//   - aiokafka 0.14.0 does not look for a coordinator once it is told to stop, and repeats its last automatic commit for
//     ever where the one it knew is gone (consumer/group_coordinator.py, ensure_coordinator_known). So its script commits first.
//   - librdkafka goes back to a member that was away after up to 10 s (reconnect.backoff.max.ms), also when that one leads.
//
// Invariants: a test whose interpreter or library is not there skips and says so; every process listens on or talks
// to loopback only, ends with its test, and is ended by its id.
//
// It must not fetch anything while the tests run.
package foreign
