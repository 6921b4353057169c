// Command transfers moves money between bank accounts, with one virtual actor for each account and one for each transfer.
//
//	offer → transfer ─ withdraw → the sender's account
//	accept → transfer ─ deposit → the recipient's account
//	time-out → transfer ─ deposit → the sender's account
//
// A transfer holds the money until the recipient accepts it or its timer fires. It handles one message at a time, so only one of
// the two happens, and each step takes effect exactly once: no crash creates or loses money.
//
//	go run ./cmd/examples/transfers -address localhost:9092
package main
