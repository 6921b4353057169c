package partitiontest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// mirroring is a run in which three tasks copy the same batches, and never hear of the promotion that ends their work.
type mirroring struct {
	c        *Cluster
	requests *life // only to send them
	source   []record.Batch
	epoch    record.ProducerEpoch // as the metadata has it
	unfenced bool                 // the fault of the control: copies pass every fence
	cut      record.Offset        // -1 before the promotion
	local    int                  // records that were acknowledged after it
	over     bool
}

const localValue = "local"

func (m *mirroring) batch(value string) record.Batch {
	var b record.Builder
	must(b.Append(&record.Record{TimestampMs: 1, Value: []byte(value)}) == nil, "append a record")
	return b.Frame()
}

// fillSource makes batches with small and huge gaps, some of them empty. The last has a record.
func (m *mirroring) fillSource() {
	next := record.Offset(0)
	for n := range 300 {
		next += []record.Offset{0, 0, 0, 3, 1 << 32}[m.c.rng.IntN(5)]
		b := m.batch(fmt.Sprint("at ", next))
		if n < 299 && m.c.chance(0.2) {
			b = b.AppendEmptied(nil)
		}
		b.SetBaseOffset(next)
		m.source, next = append(m.source, b), next+1
	}
}

func (m *mirroring) later(run func()) {
	pause := m.c.between(time.Millisecond, 80*time.Millisecond)
	if m.c.chance(0.03) { // frozen
		pause = m.c.between(time.Second, 3*time.Second)
	}
	m.c.after(pause, run)
}

// attach takes the end from any replica, however old its view is.
func (m *mirroring) attach() {
	end := record.Offset(0)
	if v := m.c.hosts[m.c.rng.IntN(len(m.c.hosts))].view; v != nil {
		end = v.HighWatermark
	}
	epoch := m.epoch
	m.later(func() { m.copy(end, epoch) })
}

func (m *mirroring) copy(end record.Offset, epoch record.ProducerEpoch) {
	first := slices.IndexFunc(m.source, func(b record.Batch) bool { return b.BaseOffset() >= end })
	if m.over || first < 0 {
		return
	}
	batches := m.source[first:min(first+1+m.c.rng.IntN(3), len(m.source))]
	in := partition.Append{Acks: -1, Epoch: record.NoEpoch, ExpectEnd: &end, Keep: true, KeepEpoch: epoch}
	if in.Frame = append(make([]byte, state.FrameRoom), slices.Concat(batches...)...); m.unfenced {
		in.KeepEpoch = math.MaxInt16
	}
	m.requests.ask(func(req partition.ReqID) partition.Input {
		in.Req, in.Deadline = req, m.c.now.Add(2*time.Second)
		return in
	}, func(r partition.Reply) {
		if errors.Is(r.Err, fault.ProducerFenced) {
			m.c.reached["copy-fenced"]++
		}
		if r.Err != nil {
			m.attach()
			return
		}
		m.later(func() { m.copy(batches[len(batches)-1].LastOffset()+1, epoch) })
	})
}

// promote gives the first promotion up.
func (m *mirroring) promote() {
	m.requests.ask(func(req partition.ReqID) partition.Input {
		return partition.Fence{Req: req, Producer: partition.MirrorProducer, Epoch: m.epoch + 1, Deadline: m.c.now.Add(2 * time.Second)}
	}, func(r partition.Reply) {
		switch {
		case r.Err != nil:
			m.later(m.promote)
		case m.epoch == 0:
			m.epoch++
			m.c.after(2*time.Second, m.promote)
		default:
			m.cut = r.Base
			m.later(m.produce)
		}
	})
}

func (m *mirroring) produce() {
	m.requests.ask(func(req partition.ReqID) partition.Input {
		frame := append(make([]byte, state.FrameRoom), m.batch(localValue)...)
		return partition.Append{Req: req, Acks: -1, Epoch: record.NoEpoch, Frame: frame, Deadline: m.c.now.Add(2 * time.Second)}
	}, func(r partition.Reply) {
		if r.Err == nil {
			m.local++
		}
		if m.local < 20 {
			m.later(m.produce)
		}
	})
}

// check returns what is wrong with a log: before the cut it must equal the source, and after it have only local records.
func (m *mirroring) check(log []seen) error {
	var want, got []string
	for _, b := range m.source {
		if b.Count() > 0 && b.BaseOffset() < m.cut {
			want = append(want, fmt.Sprint("at ", b.BaseOffset()))
		}
	}
	for _, s := range log {
		switch {
		case s.offset >= m.cut && s.value != localValue:
			return fmt.Errorf("the copy of offset %d follows the cut at %d", s.offset, m.cut)
		case s.offset < m.cut && s.value != fmt.Sprint("at ", s.offset):
			return fmt.Errorf("offset %d has %q", s.offset, s.value)
		case s.offset < m.cut:
			got = append(got, s.value)
		}
	}
	if !slices.Equal(got, want) || len(log)-len(got) < m.local {
		return fmt.Errorf("%d of %d copies, and %d of %d local records", len(got), len(want), len(log)-len(got), m.local)
	}
	return nil
}

func playMirror(t *testing.T, seed uint64, unfenced bool) (errs []error) {
	cryptotest.SetGlobalRandom(t, seed)
	c := newCluster(Options{Seed: seed, Replicas: []int{3, 1, 3, 5}[seed%4], Move: seed%3 == 0, Gaps: true}, newLoop(seed), nil)
	m := &mirroring{c: c, requests: &life{t: &task{c: c}}, unfenced: unfenced, cut: -1}
	m.fillSource()
	for range 3 {
		m.attach()
	}
	c.after(c.between(2*time.Second, 8*time.Second), m.promote)
	c.scheduleFaults()
	c.runUntil(c.o.Chaos, nil)
	c.heal()
	done := c.runUntil(2*time.Minute, func() bool { return m.local >= 20 && c.mover.done() })
	m.over = true
	c.runUntil(5*time.Second, nil)
	for _, h := range c.hosts {
		h.crash()
	}
	if !done || !c.runUntil(time.Minute, c.converged) {
		return []error{fmt.Errorf("no end: %s", c.state())}
	}
	for _, h := range c.hosts {
		if !h.sick && !h.out {
			errs = append(errs, m.check(h.readAll()))
		}
	}
	for _, f := range c.history.failures {
		errs = append(errs, errors.New(f))
	}
	reached["copy-fenced"] += c.reached["copy-fenced"]
	return errs
}

// Goal: under all faults every replica has each copied batch once and at its offset, and none after the cut of a promotion. Method: seeds
// with frozen tasks, old views and a promotion that is given up. In the control, copies pass the fence.
func TestMirrorSeeds(t *testing.T) {
	for s := *firstSeed; s < *firstSeed+uint64(max(*seeds/4, 1)); s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			if err := errors.Join(playMirror(t, s, false)...); err != nil {
				t.Error(err)
			}
		})
	}
	if reached["copy-fenced"] == 0 {
		t.Error("no copy has met a fence")
	}
	t.Run("control", func(t *testing.T) {
		for s := uint64(1); errors.Join(playMirror(t, s, true)...) == nil; s++ {
			if s == 20 {
				t.Fatal("copies after the cut were not found")
			}
		}
	})
}
