// Package local connects an application host to the node that it runs in: it implements host.Port with calls to the broker.
// A job, which runs in a process of its own, uses package cluster/host instead.
//
//	host → Port → broker.Broker (topics, the controller), broker.Inner (records, groups, transactions)
//
// It only translates requests and responses. It must not keep state, block or retry.
package local
