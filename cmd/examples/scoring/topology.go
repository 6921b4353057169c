package main

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Payment is one use of a card.
type Payment struct {
	Number int
	Euros  float64
	Km     float64 // from home
	Night  bool
}

// Score is a payment with the probability that it is fraud.
type Score struct {
	Payment
	Risk float64
}

// The topics, both by card.
var (
	Payments = topology.NewTopic("scoring-payments", serde.String, serde.JSON[Payment]())
	Scores   = topology.NewTopic("scoring-scores", serde.String, serde.JSON[Score]())
)

// atOnce is how many requests one task has in flight.
const atOnce = 32

// Scoring is the topology. risk calls the model.
func Scoring(risk func(context.Context, Payment) (float64, error)) (*topology.Topology, error) {
	b := topology.NewBuilder("scoring")
	topology.Async(topology.From(b, Payments), "model", atOnce, func(ctx context.Context, r topology.Record[string, Payment]) (Score, error) {
		p, err := risk(ctx, r.Value)
		return Score{r.Value, p}, err
	}, topology.CallTimeout(5*time.Second), topology.OnError(topology.DeadLetter.Always)).To(Scores)
	return b.Build()
}
