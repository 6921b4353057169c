// Package config owns THE table of topic keys: name, type, default, accepted values, whether a key can be
// changed, and what it means. Doors, controller, machine, replica and command line all read this one table.
//
//	request → Parse (refuses, names every fault) → metadata log → Stored (takes as it is) → Topic → replica
//	request → Plan (the same, against what is set) → Change → metadata log → Change.Apply → Stored → Topic
//
// What Kafka takes on one broker is taken, because its tools and people's scripts set it. Where it has no effect
// here, or less than it says, the entry that describes it has a note, which the command line shows. Only what would
// break a promise is refused, with fault.InvalidConfig, and the message names the limit and what is accepted.
//
// Groups have a table of their own (Group, PlanGroup). Cluster has the cluster-wide defaults of both tables, under Kafka's broker keys:
// a value comes from the topic or group, else from the cluster, else from the table.
//
// Invariants:
//   - Bounds are checked once, where a change is decided. A value that is in the log is never refused on
//     replay, so a later build with other bounds reads the same state.
//   - A value has one spelling in the log: lists are in the order of the table, numbers as strconv writes them.
//   - DescribeConfigs tells the truth: every key of the table is listed, no other.
//
// It must not read files, flags or the environment, and knows nothing of members or placement.
package config
