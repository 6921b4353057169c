package generator

import (
	"context"
	"io"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	where       = "number"
	batch       = 1000
	longestWait = 200 * time.Millisecond
)

// Source returns the plugin generator, which generates records with the fields that its settings describe.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "generator", Doc: "Generates records at a given rate.", Guarantee: connect.ExactlyOnce, KeyConverter: "string",
		Keys: []connect.Key{
			{Name: "topic", Required: true, Doc: "the topic to write"},
			{Name: "fields", Type: connect.List, Doc: "NAME:KIND for each field; the kinds are " + kindNames,
				Default: "id:sequence, customer:int 1 100, item:choice tea|coffee|cocoa, price:decimal 1.00 20.00, at:time"},
			{Name: "key.field", Doc: "the field that is the key; without it there is none"},
			{Name: "rate", Type: connect.Int, Default: "10", Doc: "records per second; 0 is unlimited"},
			{Name: "count", Type: connect.Int, Default: "0", Doc: "stop after this many records; 0 is never"},
			{Name: "seed", Type: connect.Int, Default: "1", Doc: "the same seed gives the same records"},
		},
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := shapeOf(c)
			return problems
		},
		Writes: func(c connect.Config) []string { return []string{c["topic"]} },
		Source: func(t connect.Task) connect.Source { return &source{task: t} },
	}
}

type source struct {
	task  connect.Task
	shape shape
	next  uint64
	due   time.Time // of the next record
}

func (s *source) Open(_ context.Context, from connect.Resume) error {
	var problems []connect.Problem
	if s.shape, problems = shapeOf(s.task.Config); problems != nil {
		return connect.Fatal(problems[0])
	}
	s.next, s.due = from.Positions[where].At[0], s.task.Now()
	return nil
}

func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	c := s.task.Config
	n := uint64(max(1, min(batch, 1<<20/s.shape.bytes)))
	if count := uint64(c.Int("count")); count > 0 {
		if s.next >= count {
			return nil, io.EOF
		}
		n = min(n, count-s.next)
	}
	now := s.task.Now()
	if rate := c.Int("rate"); rate > 0 && !s.task.Preview {
		if s.due.Sub(now).Abs() > time.Second+longestWait {
			s.due = now // lost time is not caught up in a burst
		}
		if wait := s.due.Sub(now); wait > 0 {
			return nil, backoff.Sleep(ctx, min(max(wait, 10*time.Millisecond), longestWait))
		}
		each := max(1, time.Second/time.Duration(rate))
		n = min(n, uint64(now.Sub(s.due)/each)+1)
		s.due = s.due.Add(time.Duration(n) * each)
	}
	return s.generate(n, now), nil
}

func (s *source) generate(n uint64, now time.Time) []connect.Record {
	records, seed, topic := make([]connect.Record, n), uint64(s.task.Config.Int("seed")), s.task.Config["topic"]
	pcg := rand.NewPCG(0, 0)
	d := draw{Rand: rand.New(pcg), now: now.UTC().Truncate(time.Millisecond)}
	for i := range records {
		d.number = s.next
		pcg.Seed(seed, d.number*0x9e3779b97f4a7c15) // consecutive numbers get distant states
		s.next++
		o := make(data.Object, len(s.shape.makers))
		for f, value := range s.shape.makers {
			o[f] = data.Member{Name: s.shape.schema.Fields[f].Name, Value: value(d)}
		}
		records[i] = connect.Record{
			Topic: topic, Value: data.Value{Schema: s.shape.schema, Tree: o}, Position: connect.Position{Where: where, At: connect.Mark{s.next}},
		}
		if k := s.shape.key; k >= 0 {
			records[i].Key = data.Value{Schema: s.shape.schema.Fields[k].Schema, Tree: o[k].Value}
		}
	}
	return records
}

func (*source) Acked(context.Context, []connect.Position) error { return nil }

func (*source) Close() error { return nil }
