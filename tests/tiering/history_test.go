//go:build integration

package tiering

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// The special timestamps of ListOffsets.
const (
	latest, earliest, maxTimestamp               = -1, -2, -3
	earliestLocal, latestTiered, earliestPending = -4, -5, -6
)

const recordsPerRound = 20 // in each partition

// row is a record as every protocol shows it.
type row struct {
	Partition record.Partition
	Offset    record.Offset
	Value     string
}

// history writes the same records at the same offsets to several topics, and remembers them.
type history struct {
	tiered         []string
	all, committed []row
	end            record.Offset // of each partition
	baseMs         int64         // ahead of the clock, so that no seek ends at a transaction marker
}

func newHistory(t *testing.T, n *node, replicas int, tiered ...string) *history {
	h := &history{tiered: tiered, baseMs: time.Now().Add(30 * time.Minute).UnixMilli()}
	for _, topic := range h.topics() {
		spec := client.NewTopic{Name: topic, Partitions: partitions, Replicas: replicas}
		if topic != twin {
			spec.Configs = map[string]string{"remote.storage.enable": "true", "segment.bytes": "16384", "local.retention.bytes": "16384"}
		}
		_, err := n.client.CreateTopic(limited(t), spec)
		check(t, err)
	}
	return h
}

func (h *history) topics() []string { return append([]string{twin}, h.tiered...) }

// timestampMs goes up and down, and is largest early in the log.
func (h *history) timestampMs(o record.Offset) int64 {
	return h.baseMs + int64(o%150*10+o%7*30) - int64(o/150*200)
}

type produceFunc func(context.Context, client.Record, func(client.Delivery))

func (h *history) writeRound(t *testing.T, produce produceFunc, commits bool) {
	var sent sync.WaitGroup
	for range recordsPerRound {
		for p := range record.Partition(partitions) {
			r := row{p, h.end, fmt.Sprintf("%d %d ", p, h.end)}
			for len(r.Value) < 400 {
				r.Value += rand.Text()
			}
			if h.all = append(h.all, r); commits {
				h.committed = append(h.committed, r)
			}
			for _, topic := range h.topics() {
				sent.Add(1)
				out := client.Record{Topic: topic, Key: []byte("key"), Value: []byte(r.Value)}.At(p).Timed(h.timestampMs(r.Offset))
				produce(t.Context(), out, func(d client.Delivery) {
					defer sent.Done()
					if d.Err != nil || d.Offset != r.Offset {
						t.Errorf("%+v, want offset %d", d, r.Offset)
					}
				})
			}
		}
		h.end++
	}
	if sent.Wait(); t.Failed() {
		t.FailNow()
	}
}

// writeTransaction writes one that spans several segments, with other records in between, and returns its first offset.
func (h *history) writeTransaction(t *testing.T, n *node, rounds int, commits bool) record.Offset {
	first, outcome := h.end, errors.New("abort")
	if commits {
		outcome = nil
	}
	err := n.client.Transact(limited(t), "writer", func(tx *client.Tx) error {
		for range rounds {
			h.writeRound(t, tx.ProduceAsync, commits)
			h.writeRound(t, n.client.ProduceAsync, true)
		}
		return outcome
	})
	if !errors.Is(err, outcome) {
		t.Fatal(err)
	}
	h.end++ // the marker
	n.awaitOffsets(t, latest, h.end, h.topics()...)
	return first
}

// write adds transactions, and waits until the nodes have dropped all before the last one and a part of that, which is aborted.
func (h *history) write(t *testing.T, n *node) {
	h.writeTransaction(t, n, 2, false)
	h.writeTransaction(t, n, 2, true)
	first := h.writeTransaction(t, n, 5, false)
	marker := h.end - 1
	h.writeRound(t, n.client.ProduceAsync, true)
	n.awaitOffsets(t, earliestLocal, first+1, h.tiered...).Each(func(o kadm.ListedOffset) {
		if o.Offset > int64(marker) {
			t.Fatalf("no transaction spans the local start: %+v", o)
		}
	})
}

// compare requires the same rows, and the same order within each partition.
func compare(got, want []row) error {
	byPartition := func(a, b row) int { return cmp.Compare(a.Partition, b.Partition) }
	got, want = slices.SortedStableFunc(slices.Values(got), byPartition), slices.SortedStableFunc(slices.Values(want), byPartition)
	for i := range min(len(got), len(want)) {
		if g, w := got[i], want[i]; g != w {
			return fmt.Errorf("got %d@%d %.30q, want %d@%d %.30q", g.Partition, g.Offset, g.Value, w.Partition, w.Offset, w.Value)
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d rows, want %d", len(got), len(want))
	}
	return nil
}

// Goal: the comparison finds each kind of wrong read. Method: a negative control for each.
func TestCompareFindsFaults(t *testing.T) {
	a, b, c := row{0, 0, "a"}, row{0, 1, "b"}, row{1, 0, "c"}
	check(t, compare([]row{a, c, b}, []row{a, b, c}))
	for _, got := range [][]row{{a, c}, {a, b}, {a, a, b, c}, {b, a, c}, {a, {0, 1, "x"}, c}, {a, {0, 2, "b"}, c}} {
		if compare(got, []row{a, b, c}) == nil {
			t.Errorf("%v has passed", got)
		}
	}
}
