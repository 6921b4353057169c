package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

//go:embed fraud.sql
var fraud string

func main() { stage.Main("fraudsql", run) }

// run tries card A five times in a minute, and card B five times 100 seconds apart.
func run(ctx context.Context, out io.Writer) (err error) {
	m, err := cluster.Start(ctx, cluster.Config{DefaultPartitions: 3, AutoCreateTopics: true, SQL: &statements.Config{}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	c, begin := m.Client(), time.Now().Add(-time.Hour).Truncate(time.Hour)
	for i := range time.Duration(5) {
		for card, apart := range map[string]time.Duration{"A": 10 * time.Second, "B": 100 * time.Second} {
			r := client.Record{Topic: "authorization_attempts", Value: fmt.Appendf(nil, `{"card_number":%q}`, card)}
			if _, err := c.Produce(ctx, r.Timed(begin.Add(i*apart).UnixMilli())); err != nil {
				return err
			}
		}
	}
	if _, err := m.SQL().Execute(ctx, statements.Request{Text: fraud}); err != nil {
		return err
	}
	found, err := client.Read(ctx, c, topology.NewTopic("possible_fraud", serde.String, serde.String), client.FromEarliest(), 2)
	for _, r := range found {
		fmt.Fprintln(out, r.Key, r.Value)
	}
	return err
}
