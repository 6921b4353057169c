//go:build node || integration

package mirrored

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	limit = 2 * time.Minute
	// The offsets of the usual log: it starts above 2^32, and has a gap above 2^31.
	first   record.Offset = 1 << 33
	far                   = first + 1<<31 + 100
	end                   = far + 50
	epochMs               = 1_600_000_000_000
)

// usual is what copyUsual leaves, as read returns it.
var usual = []record.Offset{first, first + 1, first + 5, far, far + 1}

// site is one node, as the mirror "old" sees it.
type site struct {
	*testing.T
	*cluster.Member
	ctx      context.Context
	port     broker.Inner
	logs     mirror.Logs
	progress *runner.Progress
}

func on(t *testing.T, m *cluster.Member) site {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	// A node gives its inner port to its own parts only.
	port := *(*broker.Inner)(reflect.ValueOf(m).Elem().FieldByName("cluster").Addr().UnsafePointer())
	s := site{T: t, Member: m, ctx: ctx, port: port, progress: &runner.Progress{}}
	s.logs = logsOf(runner.Attempt{Port: port, Task: connect.Task{Connector: "old"}, Progress: s.progress})
	return s
}

func logsOf(l runner.Attempt) mirror.Logs {
	return runner.MirrorCluster(l).(mirror.Provider).MirrorTarget().Logs
}

func (s site) ok(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

func (s site) equal(what string, got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (s site) fails(what string, err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func (s site) readOnly(what string, err error) {
	s.Helper()
	if fault.CodeOf(err) != fault.PolicyViolation || !strings.Contains(err.Error(), "millstream mirror promote old t") {
		s.Errorf("%s: got %v (%v)", what, err, fault.CodeOf(err))
	}
}

// create makes the mirrored topic t, with settings such as "key=value".
func (s site) create(partitions int, settings ...string) mirror.Topic {
	s.Helper()
	n := mirror.NewTopic{Name: "t", Partitions: partitions, Replicas: 2, Settings: map[string]string{}, Origin: mirror.Origin{Cluster: "k"}}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		n.Settings[key] = value
	}
	s.ok(s.logs.Create(s.ctx, []mirror.NewTopic{n})...)
	return s.topic()
}

func (s site) topic() mirror.Topic {
	s.Helper()
	var t mirror.Topic
	clustertest.Await(s, "the topic", func() (ok bool) {
		t, ok = s.logs.Topic("t")
		return ok
	})
	return t
}

// batch has a record at each offset. Its key and the field n of its value are the offset, and its time rises with that.
func (s site) batch(offsets ...record.Offset) record.Batch {
	s.Helper()
	var b record.Builder
	for o := offsets[0]; o <= offsets[len(offsets)-1]; o++ {
		s.ok(b.Append(&record.Record{TimestampMs: timeOf(o), Key: fmt.Append(nil, o), Value: fmt.Appendf(nil, `{"n":%d}`, o)}))
	}
	whole := record.Batch(b.Frame())
	whole.SetBaseOffset(offsets[0])
	left, _, err := new(record.Filter).Append(nil, whole, 0, func(r record.Record) bool { return slices.Contains(offsets, r.Offset) })
	if s.ok(err); left == nil {
		return whole
	}
	return left
}

func timeOf(o record.Offset) int64 { return epochMs + int64(o) }

// gapUpTo is the empty batch that ends a log at an offset.
func (s site) gapUpTo(end record.Offset) record.Batch { return s.batch(end - 1).AppendEmptied(nil) }

func copyOf(p mirror.Partition, end record.Offset, batches ...record.Batch) mirror.Copy {
	return mirror.Copy{Partition: p, End: end, Frame: append(make([]byte, mirror.FrameRoom), slices.Concat(batches...)...)}
}

func (s site) copy(p mirror.Partition, end record.Offset, batches ...record.Batch) error {
	return s.logs.Copy(s.ctx, []mirror.Copy{copyOf(p, end, batches...)})[0]
}

// copyUsual copies a log with a high start, gaps within and between batches, and a trailing gap.
func (s site) copyUsual(p mirror.Partition) {
	s.Helper()
	leading := copyOf(p, 0, s.gapUpTo(first))
	leading.Start = first
	s.ok(s.logs.Copy(s.ctx, []mirror.Copy{leading})...)
	s.ok(s.logs.Trim(s.ctx, p, first))
	s.ok(s.copy(p, first, s.batch(first, first+1, first+5), s.batch(far, far+1)))
	s.ok(s.copy(p, far+2, s.gapUpTo(end)))
}

func (s site) attach(p mirror.Partition) mirror.Range {
	s.Helper()
	var r mirror.Range
	clustertest.Eventually(s, func() error {
		r = s.logs.Attach(s.ctx, []mirror.Partition{p})[0]
		return r.Err
	})
	return r
}

// poll returns the offsets that a consumer gets until it has reached the end. It checks the key and the time of each copied record.
func (s site) poll(k *client.Consumer) (offsets []record.Offset) {
	s.Helper()
	ends, err := k.Ends(s.ctx)
	s.ok(err)
	for !k.Reached(ends) {
		records, err := k.Poll(s.ctx)
		s.ok(err)
		for _, r := range records {
			if offsets = append(offsets, r.Offset); r.Key != nil && (string(r.Key) != fmt.Sprint(r.Offset) || r.TimestampMs != timeOf(r.Offset)) {
				s.Errorf("offset %d has key %s and time %d", r.Offset, r.Key, r.TimestampMs)
			}
		}
	}
	return offsets
}

func (s site) consumer(topic string, from client.Start) *client.Consumer {
	s.Helper()
	k := s.Client().Consumer()
	s.Cleanup(k.Close)
	s.ok(k.Assign(s.ctx, topic, from, 0))
	return k
}

func (s site) read(topic string) []record.Offset {
	s.Helper()
	return s.poll(s.consumer(topic, client.FromEarliest()))
}

func (s site) produce(topic string) (record.Offset, error) {
	return s.Client().Produce(s.ctx, client.Record{Topic: topic, Value: []byte("local")})
}

// expectUsual checks the log of partition 0 by every way to find an offset.
func (s site) expectUsual(topic string) {
	s.Helper()
	s.equal("the records", s.read(topic), usual)
	s.equal("the records from a gap on", s.poll(s.consumer(topic, client.FromOffset(first+6))), usual[3:])
	s.equal("the records from the trailing gap on", s.poll(s.consumer(topic, client.FromOffset(far+9))), "[]")
	for ms, want := range map[int64]record.Offset{
		client.TimestampEarliest: first, client.TimestampLatest: end, broker.TimestampMax: far + 1,
		0: first, timeOf(first + 2): first + 5, timeOf(first + 6): far, timeOf(far + 2): -1,
	} {
		got, err := s.Client().Offsets(s.ctx, client.OffsetQuery{Topic: topic, TimestampMs: ms})
		s.ok(err)
		s.ok(got[0].Err)
		s.equal(fmt.Sprint("the offset at ", ms), got[0].Offset, want)
	}
}
