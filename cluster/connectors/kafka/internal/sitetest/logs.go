package sitetest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Logs is the mirror.Logs of the mirror named Connector. It rejects the settings that begin with "unknown.".
type Logs struct {
	t testing.TB

	mu      sync.Mutex
	topics  map[string]*topic
	created uint64
	grown   chan struct{} // closed and replaced at each append
	hook    Hook
}

var _ mirror.Logs = (*Logs)(nil)

// Hook is called before a method of mirror.Logs, such as "Copy", works on a partition. It may block. Its error becomes the result.
// Create, Reshape, Drop and Promote name partition 0.
type Hook func(ctx context.Context, method string, p mirror.Partition) error

type topic struct {
	mirror.Topic
	logs []*log
}

type log struct {
	start, end record.Offset
	batches    []record.Batch
	elections  []record.Offset // where the leader epochs from 2 on begin
}

// epochAt returns the leader epoch of an offset.
func (g *log) epochAt(o record.Offset) record.Epoch {
	n := len(g.elections)
	for n > 0 && g.elections[n-1] > o {
		n--
	}
	return record.Epoch(n + 1)
}

// NewLogs returns a cluster without topics.
func NewLogs(t testing.TB) *Logs {
	return &Logs{t: t, topics: map[string]*topic{}, grown: make(chan struct{})}
}

// SetHook replaces the hook; nil removes it.
func (l *Logs) SetHook(h Hook) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hook = h
}

// call runs the hook, and then do under the lock.
func (l *Logs) call(ctx context.Context, method string, p mirror.Partition, do func() error) error {
	l.mu.Lock()
	hook := l.hook
	l.mu.Unlock()
	if hook != nil {
		if err := hook(ctx, method, p); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return do()
}

// breach fails the test, and returns the error for the caller.
func (l *Logs) breach(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	l.t.Errorf("the contract of mirror.Logs is broken: %v", err)
	return err
}

func (l *Logs) find(p mirror.Partition, mirrored bool) (*log, error) {
	t := l.topics[p.Topic]
	switch gone := t == nil || t.ID != p.ID; {
	case mirrored && (gone || !t.Mirrored() || t.Origin.Mirror != Connector):
		return nil, mirror.ErrNotMirrored
	case gone || p.Number < 0 || int(p.Number) >= len(t.logs):
		return nil, fault.New(fault.UnknownTopicOrPartition, "there is no partition %s/%d", p.Topic, p.Number)
	}
	return t.logs[p.Number], nil
}

// Topic implements mirror.Logs.
func (l *Logs) Topic(name string) (mirror.Topic, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.topics[name]; t != nil {
		return t.Topic, true
	}
	return mirror.Topic{}, false
}

// Topics implements mirror.Logs.
func (l *Logs) Topics() (all []mirror.Topic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.topics)) {
		if t := l.topics[name]; t.Origin.Mirror == Connector {
			all = append(all, t.Topic)
		}
	}
	return all
}

// Unmirrored implements mirror.Logs.
func (l *Logs) Unmirrored() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.topics)), func(name string) bool { return l.topics[name].Origin.Mirror != "" })
}

// Drop implements mirror.Logs.
func (l *Logs) Drop(ctx context.Context, t mirror.Topic) error {
	return l.call(ctx, "Drop", t.Partition(0), func() error {
		_, err := l.find(t.Partition(0), true)
		if err == nil {
			delete(l.topics, t.Name)
		}
		return err
	})
}

// Rejected implements mirror.Logs.
func (l *Logs) Rejected(settings map[string]string) map[string]string {
	rejected := map[string]string{}
	for key := range settings {
		if strings.HasPrefix(key, "unknown.") {
			rejected[key] = "this cluster has no such setting"
		}
	}
	return rejected
}

// Create implements mirror.Logs. With a zero Origin it creates an ordinary topic.
func (l *Logs) Create(ctx context.Context, topics []mirror.NewTopic) []error {
	errs := make([]error, len(topics))
	for i, n := range topics {
		errs[i] = l.call(ctx, "Create", mirror.Partition{Topic: n.Name}, func() error {
			if l.topics[n.Name] != nil {
				return fault.New(fault.TopicAlreadyExists, "topic %s exists", n.Name)
			}
			t := &topic{Topic: mirror.Topic{Name: n.Name, Origin: n.Origin}}
			l.created++
			binary.BigEndian.PutUint64(t.ID[8:], l.created)
			if err := l.shape(t, n.Partitions, maps.Clone(n.Settings)); err != nil {
				return err
			}
			l.topics[n.Name] = t
			return nil
		})
	}
	return errs
}

// Reshape implements mirror.Logs.
func (l *Logs) Reshape(ctx context.Context, t mirror.Topic, partitions int, settings map[string]*string) error {
	return l.call(ctx, "Reshape", t.Partition(0), func() error {
		if _, err := l.find(t.Partition(0), true); err != nil {
			return err
		}
		changed := map[string]string{}
		maps.Copy(changed, l.topics[t.Name].Settings)
		for key, value := range settings {
			if delete(changed, key); value != nil {
				changed[key] = *value
			}
		}
		return l.shape(l.topics[t.Name], partitions, changed)
	})
}

func (l *Logs) shape(t *topic, partitions int, settings map[string]string) error {
	if rejected := l.Rejected(settings); len(rejected) > 0 {
		return fmt.Errorf("topic %s has invalid settings: %v", t.Name, rejected)
	}
	for len(t.logs) < partitions {
		t.logs = append(t.logs, &log{})
	}
	t.Partitions, t.Settings, t.Compacted = len(t.logs), settings, strings.Contains(settings["cleanup.policy"], "compact")
	return nil
}

// Ranges implements mirror.Logs.
func (l *Logs) Ranges(ctx context.Context, parts []mirror.Partition) []mirror.Range {
	return l.ranges(ctx, "Ranges", parts)
}

// Attach implements mirror.Logs.
func (l *Logs) Attach(ctx context.Context, parts []mirror.Partition) []mirror.Range {
	return l.ranges(ctx, "Attach", parts)
}

func (l *Logs) ranges(ctx context.Context, method string, parts []mirror.Partition) []mirror.Range {
	all := make([]mirror.Range, len(parts))
	for i, p := range parts {
		all[i].Err = l.call(ctx, method, p, func() error {
			g, err := l.find(p, method == "Attach")
			if err == nil {
				all[i].Start, all[i].End = g.start, g.end
			}
			return err
		})
	}
	return all
}

// Copy implements mirror.Logs. Like a node, it rejects a batch whose records cannot be read.
func (l *Logs) Copy(ctx context.Context, copies []mirror.Copy) []error {
	errs, named := make([]error, len(copies)), map[mirror.Partition]bool{}
	for i, c := range copies {
		batches, err := CheckFrame(c.Frame, c.End)
		if err == nil && named[c.Partition] {
			err = errors.New("it is named twice")
		}
		if named[c.Partition] = true; err != nil {
			errs[i] = l.breach("the copy to %s/%d: %w", c.Topic, c.Number, err)
			continue
		}
		errs[i] = l.call(ctx, "Copy", c.Partition, func() error {
			g, err := l.find(c.Partition, true)
			if err != nil {
				return err
			}
			if g.end != c.End {
				return mirror.ErrMoved
			}
			if _, err := Decode(batches); err != nil {
				return err
			}
			l.append(g, batches...)
			return nil
		})
	}
	return errs
}

// CheckFrame returns the batches of a mirror.Copy, or what is against the contract.
func CheckFrame(frame []byte, end record.Offset) (batches []record.Batch, _ error) {
	if size := len(frame) - mirror.FrameRoom; size <= 0 || size > mirror.MaxBatchBytes {
		return nil, fmt.Errorf("the frame has %d bytes of batches", size)
	}
	for rest := frame[mirror.FrameRoom:]; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err == nil {
			err = b.Check()
		}
		switch {
		case err != nil:
			return nil, err
		case b.BaseOffset() < end:
			return nil, fmt.Errorf("%s begins before offset %d", b, end)
		case b.Transactional() || b.Control() || b.ProducerID() != record.NoProducer || b.BaseSequence() != record.NoSequence:
			return nil, fmt.Errorf("%s has a producer, or belongs to a transaction", b)
		}
		batches, rest, end = append(batches, b), after, b.LastOffset()+1
	}
	return batches, nil
}

// Decode returns the records of batches.
func Decode(batches []record.Batch) (all []record.Record, _ error) {
	for _, b := range batches {
		for r, err := range b.Records(0) {
			if err != nil {
				return nil, err
			}
			all = append(all, r)
		}
	}
	return all, nil
}

func (l *Logs) append(g *log, batches ...record.Batch) {
	g.batches = append(g.batches, batches...)
	g.end = batches[len(batches)-1].LastOffset() + 1
	close(l.grown)
	l.grown = make(chan struct{})
}

// Trim implements mirror.Logs.
func (l *Logs) Trim(ctx context.Context, p mirror.Partition, start record.Offset) error {
	return l.call(ctx, "Trim", p, func() error {
		g, err := l.find(p, true)
		if err != nil {
			return err
		}
		if start > g.end {
			return fault.New(fault.OffsetOutOfRange, "%s/%d ends at %d, before %d", p.Topic, p.Number, g.end, start)
		}
		g.trim(start)
		return nil
	})
}

func (g *log) trim(start record.Offset) {
	g.start = max(g.start, start)
	g.batches = g.from(g.start)
}

func (g *log) from(o record.Offset) []record.Batch {
	i, _ := slices.BinarySearchFunc(g.batches, o, func(b record.Batch, o record.Offset) int { return int(b.LastOffset() - o) })
	return g.batches[i:]
}

// Read implements mirror.Logs. Only the first batch of the whole result may exceed maxBytes.
func (l *Logs) Read(ctx context.Context, reads []mirror.Read, maxBytes int, wait time.Duration) []mirror.Records {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		l.mu.Lock()
		grown := l.grown
		l.mu.Unlock()
		all, left, found := make([]mirror.Records, len(reads)), maxBytes, false
		for i, r := range reads {
			all[i].Next = r.From
			all[i].Err = l.call(ctx, "Read", r.Partition, func() error { return l.read(r, &all[i], &left, left == maxBytes) })
			found = found || all[i].Err != nil || all[i].Next > r.From
		}
		if found {
			return all
		}
		select {
		case <-grown:
		case <-timer.C:
			return all
		case <-ctx.Done():
			return all
		}
	}
}

func (l *Logs) read(r mirror.Read, into *mirror.Records, left *int, first bool) error {
	g, err := l.find(r.Partition, false)
	if err != nil {
		return err
	}
	if into.Start, into.End = g.start, g.end; r.From < g.start || r.From > g.end {
		return fault.New(fault.OffsetOutOfRange, "%s/%d has no offset %d", r.Topic, r.Number, r.From)
	}
	if r.Epoch > 0 && g.epochAt(r.From-1) > r.Epoch {
		return mirror.ErrDiverged
	}
	size := 0
	batches := g.from(r.From)
	for len(batches) > 1 && batches[0].Count() == 0 { // a node steps over those too
		batches = batches[1:]
	}
	for i, b := range batches {
		if size += len(b); i > 0 && size > r.MaxBytes || len(b) > *left && (i > 0 || !first) {
			break
		}
		into.Batches, into.Next, *left = append(into.Batches, slices.Clone(b)), b.LastOffset()+1, *left-len(b)
		into.Epoch = g.epochAt(b.LastOffset())
		if into.Batches[i].SetLeaderEpoch(into.Epoch); b.Count() == 0 {
			into.Emptied = into.Batches[i]
		}
	}
	return nil
}

// Promote implements mirror.Logs.
func (l *Logs) Promote(ctx context.Context, t mirror.Topic, p mirror.Promotion) error {
	return l.call(ctx, "Promote", t.Partition(0), func() error {
		now := l.topics[t.Name]
		if now == nil || now.ID != t.ID || now.Origin.Mirror != Connector {
			return mirror.ErrNotMirrored
		}
		if now.Promotion != nil {
			reverse := p.Reverse
			p = *now.Promotion
			p.Reverse = reverse
		} else if len(p.Cut) != now.Partitions {
			return fmt.Errorf("the cut of %s has %d offsets for %d partitions", t.Name, len(p.Cut), now.Partitions)
		}
		now.Promotion = &p
		return nil
	})
}
