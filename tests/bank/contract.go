package bank

// The names and numbers of the contract.
const (
	App            = "bank"
	Type           = "account"
	Ledger         = "ledger"
	OpeningBalance = 1000
	Deposit        = 1
)

// Message is a "transfer" or a "credit".
type Message struct {
	Op       string `json:"op"`
	Transfer string `json:"transfer"`
	To       string `json:"to,omitempty"`
	Amount   int64  `json:"amount"`
}

// Reply is the response to a transfer, with the balance after it.
type Reply struct {
	Accepted bool  `json:"accepted"`
	Balance  int64 `json:"balance"`
}

// Account is the state of an actor. Open has the amounts of the transfers whose timers are pending.
type Account struct {
	Balance int64            `json:"balance"`
	Open    map[string]int64 `json:"open"`
}

// Entry is an event in the ledger, with the account's balance after it.
type Entry struct {
	Event    string `json:"event"`
	Transfer string `json:"transfer"`
	Balance  int64  `json:"balance"`
}

// The events.
const (
	rejected = "rejected"
	debited  = "debited"
	credited = "credited"
	released = "released"
)
