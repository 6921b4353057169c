// Package budget bounds the memory that work in flight holds. It is the node's backpressure on clients.
//
// A Pool is one share of the node's memory, which all clients use through Accounts. Bytes is a plain first-come-first-served limit,
// such as that of one connection.
//
//	gateway → Take → request → port → response → Force → written → Give
//
// A request waits in its socket until its bytes fit. What a running request needs in addition is charged without waiting, because
// a request that held some bytes and waited for more would block all others. The next request waits instead.
//
// Some bytes are freed only when the client goes on sending or reading. A Watch cuts off a client that does not. A request that
// waits for as long as its client likes must end early once its account is Needed.
//
// Until then such a client holds memory, so what a connection does before it has shown that it keeps up goes on a restricted account.
//
// Invariants: the waiters of one client are served in order, except those of restricted accounts; bytes that were taken are
// given back once.
package budget
