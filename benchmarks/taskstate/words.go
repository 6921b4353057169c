package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/millstream-io/millstream/benchmarks/jobs/rounds"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

const (
	wordsGrouped   = "word count/GroupBy and Count"
	wordsExact     = "word count/GroupBy and Count, exactly once"
	wordsProcessor = "word count/a processor with a store"
	wordsByHand    = "word count/by hand"

	perLine        = 8
	wordPartitions = 2
)

// countWords counts the same lines four times: by a topology that brings the words together by a repartition topic, by the same
// exactly once, by one that counts where it reads, as the loop by hand does, and by that loop. Each writes every update out.
// The topologies keep their counts in a changelogged store; the loop forgets them.
func (c settings) countWords(dir string, out *measure.Results, n int) error {
	m, err := startMember(dir)
	if err != nil {
		return err
	}
	err = c.writeLines(m)
	subjects := []struct {
		name  string
		count func(member, settings, string) error
	}{
		{wordsGrouped, countGrouped("grouped")}, {wordsExact, countGrouped("exact", topology.ExactlyOnce())},
		{wordsProcessor, countProcessed}, {wordsByHand, countByHand},
	}
	for i := range subjects {
		if err != nil {
			break
		}
		s := subjects[(i+n)%len(subjects)] // who is first changes
		topic := fmt.Sprintf("updates-%d", i)
		if err = m.create(wordPartitions, topic); err != nil {
			break
		}
		var w watch
		var figures map[string]float64
		if w, err = startWatch(); err == nil {
			err = s.count(m, c, topic)
		}
		if err == nil {
			figures, err = w.figures(c.lines, "line")
			out.Add(s.name, n, figures)
		}
	}
	return errors.Join(err, m.Close())
}

func (c settings) writeLines(m member) error {
	if err := m.create(wordPartitions, "lines"); err != nil {
		return err
	}
	next := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, uint64(c.words-1)).Uint64
	return m.produce(c.lines, func(i int) client.Record {
		var line []byte
		for range perLine {
			line = fmt.Appendf(line, "word%d ", next())
		}
		return client.Record{Topic: "lines", Value: line}.At(record.Partition(i % wordPartitions))
	})
}

var (
	lines = topology.NewTopic("lines", serde.String, serde.String)
	seen  = topology.KV("seen", serde.String, serde.Int64)
)

func countGrouped(app string, opts ...topology.BuilderOption) func(member, settings, string) error {
	return func(m member, c settings, topic string) error {
		b := topology.NewBuilder(app, opts...)
		words := topology.FlatMapValues(topology.From(b, lines, topology.FromEarliest()), strings.FieldsSeq)
		topology.GroupBy(words, serde.String, func(_, w string) string { return w }).Count(seen).ToStream().
			To(topology.NewTopic(topic, serde.String, serde.Int64))
		return c.countAll(m, b, topic)
	}
}

func countProcessed(m member, c settings, topic string) error {
	b := topology.NewBuilder("processed")
	topology.Process(topology.From(b, lines, topology.FromEarliest()),
		func() topology.Processor[string, string, string, int64] { return &counter{} }, topology.Using(seen)).
		To(topology.NewTopic(topic, serde.String, serde.Int64))
	return c.countAll(m, b, topic)
}

// countAll runs a topology until every update is out, and committed.
func (c settings) countAll(m member, b *topology.Builder, topic string) error {
	a, err := m.run(b)
	if err != nil {
		return err
	}
	err = a.await(func() (bool, error) {
		n, err := m.ends(topic)
		return n >= record.Offset(perLine*c.lines), err
	})
	return errors.Join(err, a.stop())
}

// counter counts the words of its own partition.
type counter struct {
	store *topology.KeyValue[string, int64]
}

func (p *counter) Init(ctx *topology.ProcessorContext[string, int64]) (err error) {
	p.store, err = topology.Open(ctx, seen)
	return err
}

func (p *counter) Process(ctx *topology.ProcessorContext[string, int64], r topology.Record[string, string]) error {
	for w := range strings.FieldsSeq(r.Value) {
		n, _, err := p.store.Get(w)
		if err == nil {
			err = p.store.Put(w, n+1)
		}
		if err != nil {
			return err
		}
		ctx.Forward(topology.Record[string, int64]{Key: w, Value: n + 1, Meta: r.Meta})
	}
	return nil
}

func (p *counter) Close() error { return nil }

func countByHand(m member, c settings, topic string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return rounds.ByHand(ctx, m.KafkaAddr(), "by-hand", "lines", topic, c.lines)
}
