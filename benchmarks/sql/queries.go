package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

const (
	input      = "attempts"
	partitions = 3

	declaration = `CREATE STREAM attempts (id BIGINT, card_number VARCHAR, amount INT, currency VARCHAR, merchant VARCHAR, country VARCHAR,
		ip VARCHAR, agent VARCHAR, present BOOLEAN) WITH (KAFKA_TOPIC = 'attempts', VALUE_FORMAT = 'JSON')`
	attemptFormat = `{"id":%d,"card_number":"4000-1234-5678-%04d","amount":%d,"currency":"EUR","merchant":"merchant-%05d","country":"DE",` +
		`"ip":"192.0.2.%d","agent":"Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Firefox/128.0","present":false}`

	least  = 750 // amounts are below 1000
	window = 5 * time.Minute
	often  = 3
)

// query is a statement and its equivalent in Go.
type query struct {
	name, bar string
	text      string
	byHand    func(b *topology.Builder, out string)
}

var queries = []query{
	{"filter", "≥ 2", fmt.Sprintf("SELECT id, card_number, amount FROM attempts WHERE amount >= %d", least), filter},
	{"fraud", "≥ 0.7", fmt.Sprintf(
		"SELECT card_number, count(*) FROM attempts WINDOW TUMBLING (SIZE 5 MINUTE) GROUP BY card_number HAVING count(*) > %d", often), fraud},
}

func filter(b *topology.Builder, out string) {
	type attempt struct {
		ID     int64  `json:"id"`
		Card   string `json:"card_number"`
		Amount int32  `json:"amount"`
	}
	topology.From(b, topology.NewTopic(input, serde.String, serde.JSON[attempt]())).
		Filter(func(_ string, a attempt) bool { return a.Amount >= least }).
		To(topology.NewTopic(out, serde.String, serde.JSON[attempt]()))
}

func fraud(b *topology.Builder, out string) {
	type attempt struct {
		Card string `json:"card_number"`
	}
	type suspect struct {
		Card  string `json:"card_number"`
		Count int64  `json:"count"`
	}
	attempts := topology.From(b, topology.NewTopic(input, serde.String, serde.JSON[attempt]()))
	cards := topology.GroupBy(attempts, serde.String, func(_ string, a attempt) string { return a.Card })
	store := topology.WindowKV[string, int64]("counts", nil, nil)
	counts := topology.CountWindowed(cards, topology.Tumbling(window).Grace(24*time.Hour), store)
	many := counts.ToStream().Filter(func(_ topology.Windowed[string], n int64) bool { return n > often })
	topology.Map(many, func(k topology.Windowed[string], n int64) (string, suspect) { return k.Key, suspect{k.Key, n} }).
		To(topology.NewTopic(out, serde.String, serde.JSON[suspect]()))
}

// fill writes an attempt for each 10 ms up to now, so that a card has about three in a window, and counts the results to come.
func (b *bench) fill(ctx context.Context) error {
	c := b.Client()
	if _, err := c.CreateTopic(ctx, client.NewTopic{Name: input, Partitions: partitions}); err != nil {
		return err
	}
	b.results = map[string]int{}
	random, seen := rand.New(rand.NewPCG(1, 2)), map[[2]int64]int{}
	cards, first := min(10_000, max(1, b.records/often)), time.Now().UnixMilli()-10*int64(b.records)
	refused := make(chan error, 1)
	for i := range b.records {
		card, amount, ms := random.IntN(cards), random.IntN(1000), first+10*int64(i)
		if amount >= least {
			b.results["filter"]++
		}
		in := [2]int64{int64(card), ms / window.Milliseconds()}
		seen[in]++
		if seen[in] > often {
			b.results["fraud"]++
		}
		value := fmt.Appendf(nil, attemptFormat, i, card, amount, random.IntN(100_000), random.IntN(250))
		c.ProduceAsync(ctx, client.Record{Topic: input, TimestampMs: ms, Value: value}, func(d client.Delivery) {
			if d.Err != nil {
				select {
				case refused <- d.Err:
				default:
				}
			}
		})
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	if len(refused) > 0 {
		return <-refused
	}
	_, err := b.execute(ctx, declaration)
	return err
}
