// Command stock keeps the stock of a shop from its deliveries and orders, and answers every order.
//
//	stock-deliveries ┐
//	                 ├→ keeper (store on-hand) → stock-answers
//	stock-orders     ┘
//
// Both inputs have the article as their key, and a task takes them in the order of their times. With ExactlyOnce an order is
// answered once and taken from the stock once, whatever crashes. The program asks the store while the job runs. On the second
// day another host runs it, without the rows of the first: they come back from the changelog.
//
//	go run ./cmd/examples/stock -address localhost:9092
package main
