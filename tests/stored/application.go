package stored

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// AppName is the id of the application.
const AppName = "reader"

// The topics of the application: words come in, and a mark joins the words of its key within an hour.
var (
	Words    = topology.NewTopic("words", serde.String, serde.String)
	Marks    = topology.NewTopic("marks", serde.String, serde.String)
	Counts   = topology.NewTopic("counts", serde.String, serde.Int64)
	Meetings = topology.NewTopic("meetings", serde.String, serde.String)
)

// The state stores that are queried. The join has two of its own.
var (
	PerWord = topology.KV("per-word", serde.String, serde.Int64)
	PerHour = topology.WindowKV("per-hour", serde.String, serde.Int64)
)

// Application counts words, in all and by the hour, and joins them with marks: every kind of store has rows.
func Application() (*topology.Topology, error) {
	b := topology.NewBuilder(AppName)
	words := topology.From(b, Words, topology.FromEarliest())
	byWord := topology.GroupBy(words, serde.String, func(_, word string) string { return word })
	byWord.Count(PerWord).ToStream().To(Counts)
	topology.CountWindowed(byWord, topology.Tumbling(time.Hour), PerHour)
	marks := topology.From(b, Marks, topology.FromEarliest())
	met := topology.JoinStream(words, marks, topology.Within(time.Hour), "meet", func(word, mark string) string { return word + mark })
	met.To(Meetings)
	return b.Build()
}

// Run runs the application on a node. The context that it returns ends when the application does, with the reason as its cause;
// stop ends the application cleanly.
func Run(ctx context.Context, m *cluster.Member) (running context.Context, stop func() error, err error) {
	topo, err := Application()
	if err != nil {
		return nil, nil, err
	}
	running, stop = runTopology(ctx, m, topo)
	return running, stop, nil
}

func runTopology(ctx context.Context, m *cluster.Member, topo *topology.Topology) (running context.Context, stop func() error) {
	running, cancel := context.WithCancelCause(ctx)
	ended := make(chan error, 1)
	go func() {
		err := m.Run(running, topo)
		cancel(err)
		ended <- err
	}()
	return running, func() error {
		cancel(nil)
		if err := <-ended; !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
}
