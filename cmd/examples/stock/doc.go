// Command stock keeps the stock of a shop from its deliveries and orders, and answers every order.
//
//	stock-deliveries ┐
//	                 ├→ keeper (store on-hand) → stock-answers
//	stock-orders     ┘
//
// Both inputs are keyed by article, and a task processes them in timestamp order. With ExactlyOnce an order is answered once and
// deducted from the stock once, whatever crashes. The program queries the state store while the job runs. On the second day
// another host runs the job, without the first host's state, and restores it from the changelog.
//
//	go run ./cmd/examples/stock -address localhost:9092
package main
