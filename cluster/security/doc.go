// Package security decides what an authenticated principal may do. Its Guard is the authorizer: a broker.Port in front of another
// one.
//
//	gateway → Who.Principal → Guard → the ACLs in the metadata table → relay or broker → Guard filters the response → gateway
//
// A request that Kafka also has needs the same operations as in Kafka. In addition:
//   - A stream is its topic. Binding a subject to it needs Read on the subject, and a record that rolls others up needs Delete.
//   - A queue is the group of its name, and needs Read on its topic too. A NATS client's transient queue needs only the latter.
//   - An application is the topic "APP-", which an ACL for that prefix covers. A state store is its changelog topic.
//   - No client creates, writes or deletes the audit topic, not even a super user.
//
// Invariants:
//   - The Guard implements every method of the port and embeds nothing, so a new request does not compile until its ACLs are
//     decided.
//   - A denied request changes nothing, and its error is the same whether or not the resource exists. The rest of a batch
//     proceeds.
//   - Lists and reports leave out the topics, groups and transactional ids that the caller may not describe.
//   - Neither the caller's arguments nor the port's responses are modified: filtering makes copies.
//   - Allowing Produce, CheckProduce, Fetch, Publish, Leader or Heartbeat takes no lock and allocates nothing. Batches are
//     decompressed only for a stream with rollups, and only if their producer may not delete.
//
// It must not know a protocol, nor how a client authenticates.
package security
