// Package handover tests that a planned change of leader fails no request.
//
// Three nodes run the real binary. Clients of every protocol, with default settings and no retries of their own, are connected to the
// first. Each writes the numbers 0, 1, 2 … to a partition of its own, or reads them. Meanwhile the balancer, transfers, preferred
// elections, reassignments, drains and restarts of the other two nodes move the leaders. No client may see an error, and in the end each
// partition has every number once, in order.
//
//	go test -tags integration ./tests/handover -args -changes 1000
package handover
