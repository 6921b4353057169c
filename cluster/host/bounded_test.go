//go:build node || integration

package host

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: over the Kafka protocol too a global table is whole before the first record, and a bounded run ends on every copy, with all
// committed. Method: words are counted if the table knows them, up to a time; then one copy reads the rest.
func TestBoundedRunWithGlobalTable(t *testing.T) {
	s := newScene(t)
	known := topology.NewTopic(s.app+"-known", serde.String, serde.String)
	_, err := kadm.NewClient(s.client).CreateTopic(s.ctx, 3, -1, map[string]*string{"cleanup.policy": new("compact")}, known.Name)
	s.must(err)
	var rows []*kgo.Record
	for i := range 20 {
		rows = append(rows, &kgo.Record{Topic: known.Name, Key: fmt.Append(nil, "w", i), Value: fmt.Append(nil, "w", i)})
	}
	s.must(s.client.ProduceSync(s.ctx, rows...).FirstErr())
	until := func(to topology.Bound) *topology.Topology {
		b := topology.NewBuilder(s.app, topology.Between(topology.AtStart(), to), topology.ExactlyOnce())
		words := topology.FlatMapValues(topology.From(b, s.lines), strings.FieldsSeq)
		table := topology.GlobalTableFrom(b, known, topology.KV("known", serde.String, serde.String))
		found := topology.JoinGlobal(words, table, func(_, word string) string { return word }, func(_, row string) string { return row })
		topology.GroupBy(found, serde.String, func(_, word string) string { return word }).Count(perWord).ToStream().To(s.counts)
		topo, err := b.Build()
		s.must(err)
		return topo
	}
	s.send(50)
	later := time.Now().Add(time.Minute)
	s.must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: s.lines.Name, Value: []byte("w1 unknown"), Timestamp: later}).FirstErr())
	hosts, ended := []*Host{s.open(Config{}), s.open(Config{})}, make(chan error, 2)
	for _, h := range hosts {
		topo := until(topology.AtTime(later))
		go func() { ended <- h.Run(s.ctx, topo) }()
	}
	s.must(errors.Join(<-ended, <-ended))
	s.endedBefore(1)
	s.sent["w1"]++
	s.must(hosts[0].Run(s.ctx, until(topology.AtEnd())))
	s.endedBefore(0)
}

// Goal: a job that was stopped while its input was created again reads all of the new one. Method: both topics have the same length, so
// the old offsets would end the second run at once; it has a new directory, so only the committed offsets can tell.
func TestInputRecreatedBetweenRuns(t *testing.T) {
	s := newScene(t)
	run := func() {
		s.send(50)
		s.must(s.open(Config{}).Run(s.ctx, s.wordCount(topology.Between(topology.AtStart(), topology.AtEnd()), topology.ExactlyOnce())))
		s.endedBefore(0)
	}
	run()
	admin := kadm.NewClient(s.client)
	_, err := admin.DeleteTopic(s.ctx, s.lines.Name)
	s.must(err)
	s.await(func() error {
		_, err := admin.CreateTopic(s.ctx, partitions, -1, nil, s.lines.Name)
		return err
	})
	s.connect()
	run()
}

// endedBefore is saidOnce for an application that has left so many lines unread.
func (s *scene) endedBefore(lines int64) {
	s.Helper()
	s.saidOnce()
	admin := kadm.NewClient(s.client)
	positions, err := admin.FetchOffsets(s.ctx, s.app)
	s.must(err)
	ends, err := admin.ListEndOffsets(s.ctx, s.lines.Name)
	s.must(err)
	left := int64(0)
	for p, end := range ends[s.lines.Name] {
		left += end.Offset - positions[s.lines.Name][p].At
	}
	if left != lines {
		s.Fatalf("%d lines are left, expected %d", left, lines)
	}
}
