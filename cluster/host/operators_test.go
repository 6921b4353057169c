//go:build node || integration

package host

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a global table, slow calls and a bounded run work in a job of two copies: each has the whole table, calls that are open go
// with their task, and both runs end by themselves. Method: count words by way of the table, with calls that wait for the second copy.
func TestGlobalTableAndCallsInABoundedRun(t *testing.T) {
	s := newScene(t)
	names, name := topology.NewTopic(s.app+"-names", serde.String, serde.String), topology.KV("name", serde.String, serde.String)
	_, err := kadm.NewClient(s.client).CreateTopic(s.ctx, 3, -1, nil, s.app+"-names")
	s.must(err)
	var rows []*kgo.Record
	for i := range 20 {
		rows = append(rows, &kgo.Record{Topic: s.app + "-names", Key: fmt.Append(nil, "key of w", i), Value: fmt.Append(nil, "w", i)})
	}
	s.must(s.client.ProduceSync(s.ctx, rows...).FirstErr())
	s.send(50)

	called, response := make(chan struct{}), make(chan struct{})
	call := sync.OnceFunc(func() { close(called) })
	b := topology.NewBuilder(s.app, topology.UntilEnd(), topology.ExactlyOnce())
	keys := topology.Async(s.split(b), "keys", 4, func(ctx context.Context, r topology.Record[string, string]) (string, error) {
		call()
		select {
		case <-response:
			return "key of " + r.Value, nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	})
	words := topology.JoinGlobal(keys, topology.GlobalTableFrom(b, names, name),
		func(_, key string) string { return key }, func(_, word string) string { return word })
	topology.GroupBy(words, serde.String, func(_, word string) string { return word }).Count(perWord).ToStream().To(s.counts)
	topo, err := b.Build()
	s.must(err)

	first, second, ended := s.open(Config{}), s.open(Config{}), make(chan error, 2)
	go func() { ended <- first.Run(s.ctx, topo) }()
	select {
	case <-called:
	case err := <-ended:
		t.Fatalf("ended without a call: %v", err)
	}
	go func() { ended <- second.Run(s.ctx, topo) }()
	for _, h := range []*Host{second, first} {
		s.runs(&program{Host: h}, 2)
		if word, _, err := topology.Get(s.ctx, h, s.app, name, "key of w7", topology.WaitRunning()); word != "w7" || err != nil {
			t.Errorf("the global table has %q: %v", word, err)
		}
	}
	close(response)
	s.must(<-ended)
	s.must(<-ended)
	s.saidOnce()
}
