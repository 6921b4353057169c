// Package overload runs misbehaving clients against the real binary in limited memory, and checks that they harm only themselves.
//
//	nodes in a cgroup → healthy producer, group and view → a crowd misbehaves → the crowd leaves → check records, view and memory
//
// The tests are TestNode512MiB, TestNode2GiB, TestCluster512MiB and TestCluster2GiB. Each has the same subtests:
//
//	PROTOCOL/WAY         kafka, nats, jetstream, websocket, grpc, http, postgres or workers;
//	                     never-reads, reads-slowly, half-request, thousand-connections, largest-requests or expensive-requests
//	together/stalled     the first three ways on every protocol, until the node has cut clients of each kind off
//	together/consumers   slow and frozen consumers, which must lose nothing
//	together/everything  every way on every protocol
//
// For example:
//
//	go test -tags integration ./tests/overload -v -run 'Node512MiB/kafka/never-reads' -args -profiles /var/tmp
//
// Each node gets a memory cgroup below that of the test, which needs root. Where that is refused, it gets GOMEMLIMIT at three quarters
// of the limit instead. Either way its anonymous memory is sampled, and -v shows each scenario's peak. The data must be on a disk:
// files in memory count against a cgroup.
//
// Invariants: a scenario fails unless the node has served or refused its crowd; a failed scenario leaves the next one new nodes;
// all connections go to those nodes, on loopback.
package overload
