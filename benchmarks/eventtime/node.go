package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/tests/harness"
)

// node is a server on a directory of its own, with clients.
type node struct {
	*harness.Process
	kafka *kgo.Client
	sql   *ksql.Client
}

// withNode runs each step on a newly started server. All steps share one new data directory.
func (c settings) withNode(steps ...func(n node) error) error {
	data, err := os.MkdirTemp(c.dir, "data-")
	if err != nil {
		return err
	}
	for _, step := range steps {
		p, err := harness.Start(harness.NodeCommand(c.binary, data))
		if err != nil {
			return err
		}
		n := node{Process: p, sql: ksql.New(p.HTTP, ksql.Options{})}
		if n.kafka, err = connect(p.Kafka); err == nil {
			err = step(n)
			n.kafka.Close()
		}
		n.sql.Close()
		if err := errors.Join(err, p.Stop()); err != nil {
			return err
		}
	}
	return os.RemoveAll(data)
}

func connect(address string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(50*time.Millisecond))
}

func (n node) execute(ctx context.Context, text string) error {
	_, err := n.sql.Execute(ctx, text, nil)
	return err
}

// visitPause is the event time between two visits: 30,000 take six days.
const visitPause = 17_280 * time.Millisecond

// writeVisits writes records with timestamps up to now. Each names one of 100 pages. Each partition is in time order.
func writeVisits(ctx context.Context, to *kgo.Client, topic string, visits int) error {
	const batch = 10_000
	begin := time.Now().Add(-time.Duration(visits) * visitPause)
	for from := 0; from < visits; from += batch {
		var records []*kgo.Record
		for i := from; i < min(from+batch, visits); i++ {
			at := begin.Add(time.Duration(i) * visitPause)
			records = append(records, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, `{"page":%d}`, i*7%100), Timestamp: at})
		}
		if err := to.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}
