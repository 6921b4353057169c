// Package clustertest starts nodes inside a test's own process. tests/harness starts them as child processes.
//
//	node := clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0"})
//	nodes := clustertest.StartThree(t, cluster.Config{})
//	clustertest.Await(t, "the topic on the third node", func() bool {
//		_, err := nodes[2].Client().Topic(t.Context(), "orders")
//		return err == nil
//	})
//
// Invariants: a node has only the listeners that its configuration names, and the link of a cluster. It is closed, with its clients, by
// a cleanup of its test, and an error of Close fails the test. The test may close it earlier.
//
// Cleanups run in reverse order, after the test's deferred calls and after t.Context has ended. So whatever a test opens after a node
// is closed before that node. A test that needs the other order defers the node's Close.
//
// A single node and Await also work in a synctest bubble, with the bubble's t. A cluster does not: its nodes are linked over TCP, and
// time in a bubble stands still while a goroutine waits for a socket.
//
// It is for tests and benchmarks only. The tests inside package cluster, and inside the packages that it imports, cannot import it.
package clustertest
