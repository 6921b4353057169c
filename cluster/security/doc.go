// Package security decides what somebody who has logged in may do. Its Guard is a broker.Port in front of another one.
//
//	door → Who.Principal → Guard → the rules in the metadata table → relay or broker → Guard filters the answer → door
//
// Operations are Kafka's where Kafka has the intent. Beside them:
//   - A stream is its topic. To bind a subject to it takes Read on the subject, and a record that rolls others up takes Delete.
//   - A queue is the group of its name, and takes Read on its topic too. A transient one of a NATS client takes only the latter.
//   - An application is the topic "APP-", which a rule for that prefix covers. A store is its changelog.
//   - Nobody makes, writes or deletes the audit's topic, not even a super user.
//
// Invariants:
//   - The Guard names every method of the port and embeds nothing: a new intent does not compile until somebody has decided on it.
//   - What is denied changes nothing, and its refusal is the same whether the resource exists or not. Of a batch the rest goes on.
//   - Lists and reports leave out the topics, groups and transactional ids that who asks may not describe.
//   - Neither what a caller has given nor what the port has answered is changed: what differs is a copy.
//   - A yes to Produce, CheckProduce, Fetch, Publish, Leader or Heartbeat takes no lock and allocates nothing. Only compressed
//     batches for a stream with rollups are opened, if their producer may not delete.
//
// It must not know a protocol, nor how somebody logs in.
package security
