// Package matrix runs every feature at once on three nodes, and puts them through everything that happens to a cluster.
//
//	a row     row_*_test.go     one feature: how to feed it numbered items, and how to read from its result which of them it has
//	an event  event_*_test.go   something that happens while all rows are fed
//	a cell    a row and an event. It passes if the result equals the truth, after the remedy that a status has named, if any
//
// The truth is the test's own ledger of what was acknowledged, a table of PostgreSQL, or a mirror's source. A row that may do anything but
// go on lists that among its reactions, from which docs/operate/events.md is generated. So a status that the manual lacks fails the cell,
// as does a sentence of the manual that the product does not bear out.
//
// The nodes are the millstream binary with package programs linked in. The test process runs as root in network and mount namespaces of
// its own: the addresses, routes, host names and volumes that it changes are not the machine's.
//
//	go test -tags integration ./tests/matrix -run Events/trim -rows view,sqlsink -v -artifacts
//	go test -tags integration ./tests/matrix -run Pairs -seed 7 -pairs 3
//	go test -tags integration ./tests/matrix -run Page -rewrite
package matrix
