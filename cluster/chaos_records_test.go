//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordHistory is the records that were acknowledged, and those that a group has read.
type recordHistory struct {
	mu     sync.Mutex
	acked  map[string]location // by value
	shared map[location]string // the values that the group has read
}

// location is the partition and offset of a record.
type location struct {
	partition int32
	offset    int64
}

func newRecordHistory() *recordHistory {
	return &recordHistory{acked: map[string]location{}, shared: map[location]string{}}
}

func (b *recordHistory) ack(r *kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked[string(r.Value)] = location{r.Partition, r.Offset}
}

func (b *recordHistory) read(r *kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shared[location{r.Partition, r.Offset}] = string(r.Value)
}

// produce writes values that identify their producer and sequence, one after the other to each partition.
func (c *chaos) produce(n, values int, begun chan<- struct{}) {
	cl := c.wire().client(c.t, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RetryTimeout(5*time.Minute))
	defer cl.Close()
	// Before anything happens: the client asks for it under a lock, in which fake time would stand still.
	if _, _, err := cl.ProducerID(context.Background()); err != nil {
		c.t.Error(err)
	}
	begun <- struct{}{}
	for i := range values {
		p := i % chaosPartitions
		r := &kgo.Record{Partition: int32(p), Value: fmt.Appendf(nil, "%d/%d/%d", n, p, i)}
		cl.Produce(context.Background(), r, func(r *kgo.Record, err error) {
			if err != nil {
				c.t.Errorf("%s was given up: %v", r.Value, err)
				return
			}
			c.records.ack(r)
		})
		<-time.After(time.Duration(45+n*10) * time.Millisecond)
	}
	if err := cl.Flush(context.Background()); err != nil {
		c.t.Error(err)
	}
}

// readAll returns what the topic has, by partition.
func (c *chaos) readAll(admin *kgo.Client) map[int32][]*kgo.Record {
	var ends kadm.ListedOffsets
	c.until("the ends of the logs", func() (ok bool) {
		var err error
		ends, err = kadm.NewClient(admin).ListEndOffsets(context.Background(), "t")
		return err == nil && ends.Error() == nil
	})
	reader := c.wire().client(c.t, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer reader.Close()
	left, all := int64(0), map[int32][]*kgo.Record{}
	ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
	for left > 0 {
		for _, r := range reader.PollFetches(context.Background()).Records() {
			left--
			all[r.Partition] = append(all[r.Partition], r)
		}
	}
	return all
}

func (b *recordHistory) check(t *testing.T, all map[int32][]*kgo.Record) {
	t.Helper()
	for _, err := range b.compare(all) {
		t.Error(err)
	}
}

// compare says what is wrong with what the topic has, in the order in which it was read.
func (b *recordHistory) compare(all map[int32][]*kgo.Record) (wrong []error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := map[string]location{}
	for p, records := range all {
		last := map[string]int{}
		for _, r := range records {
			value, at := string(r.Value), location{p, r.Offset}
			if _, twice := seen[value]; twice {
				wrong = append(wrong, fmt.Errorf("%s is there twice", value))
			}
			seen[value] = at
			var by, to, i int
			if _, err := fmt.Sscanf(strings.ReplaceAll(value, "/", " "), "%d %d %d", &by, &to, &i); err != nil || to != int(p) {
				wrong = append(wrong, fmt.Errorf("nobody wrote %q to %d", value, p))
			}
			if before, ok := last[fmt.Sprint(by)]; ok && i < before {
				wrong = append(wrong, fmt.Errorf("%s follows number %d", value, before))
			}
			last[fmt.Sprint(by)] = i
			if read, ok := b.shared[at]; !ok {
				wrong = append(wrong, fmt.Errorf("the group has not read %s at %v", value, at))
			} else if read != value {
				wrong = append(wrong, fmt.Errorf("the group read %s at %v, where %s is", read, at, value))
			}
		}
	}
	for value, at := range b.acked {
		if is, ok := seen[value]; !ok || is != at {
			wrong = append(wrong, fmt.Errorf("%s was acknowledged at %v, and is at %v: %t", value, at, is, ok))
		}
	}
	return wrong
}

// Goal: the record checker finds each violation. Method: three records that are as they should be, then one fault at a time.
func TestLogbookFinds(t *testing.T) {
	try := func(fault func(b *recordHistory, all map[int32][]*kgo.Record)) error {
		b, all := newRecordHistory(), map[int32][]*kgo.Record{}
		for i := range 3 {
			r := &kgo.Record{Value: fmt.Appendf(nil, "0/0/%d", i), Offset: int64(i)}
			b.ack(r)
			b.read(r)
			all[0] = append(all[0], r)
		}
		fault(b, all)
		return errors.Join(b.compare(all)...)
	}
	if err := try(func(*recordHistory, map[int32][]*kgo.Record) {}); err != nil {
		t.Errorf("found: %v", err)
	}
	for name, fault := range map[string]func(b *recordHistory, all map[int32][]*kgo.Record){
		"a lost record":  func(_ *recordHistory, all map[int32][]*kgo.Record) { all[0] = all[0][:2] },
		"a record twice": func(_ *recordHistory, all map[int32][]*kgo.Record) { all[0] = append(all[0], all[0][2]) },
		"another order":  func(_ *recordHistory, all map[int32][]*kgo.Record) { all[0][0], all[0][1] = all[0][1], all[0][0] },
		"a changed record": func(_ *recordHistory, all map[int32][]*kgo.Record) {
			all[0][2] = &kgo.Record{Value: []byte("0/0/7"), Offset: 2}
		},
		"one nobody read":   func(b *recordHistory, _ map[int32][]*kgo.Record) { delete(b.shared, location{0, 1}) },
		"one read as other": func(b *recordHistory, _ map[int32][]*kgo.Record) { b.shared[location{0, 1}] = "0/0/2" },
	} {
		if try(fault) == nil {
			t.Errorf("%s was not found", name)
		}
	}
}
