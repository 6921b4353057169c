//go:build node || integration

package runner_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// A backlog has batches of 600 kB, so each fetch brings one.
const backlogBatch, backlogRecords = 600, 3600

func (w *world) writeBacklog(partitions int) {
	builders := make([]record.Builder, partitions)
	for n := range backlogRecords {
		b, stamp := &builders[n%partitions], record.Header{Key: origin.Header, Value: fmt.Appendf(nil, "db:log@%d.1.1", n+1)}
		w.must(b.Append(&record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte(changeValue(n)), Headers: []record.Header{stamp}}))
		if b.Count() < backlogBatch {
			continue
		}
		frame, err := b.Build(broker.FrameRoom, record.CodecNone)
		w.must(err)
		b.Reset()
		w.call(func(d time.Time, done func(error)) {
			p := broker.Produce{Topic: w.name, Partition: record.Partition(n % partitions), Acks: -1, Frame: frame, Deadline: d}
			member.Produce(p, func(a broker.Produced) { done(a.Err) })
		})
	}
}

type countingText struct {
	text
	decoded *atomic.Int64
}

func (c countingText) Decode(topic string, b []byte) (data.Value, error) {
	c.decoded.Add(1)
	return c.text.Decode(topic, b)
}

// Goal: the next batch is decoded during a Write, and not again. Method: each Write but the last waits for that.
func TestSinkDecodesDuringWrite(t *testing.T) {
	w := newWorld(t, 1)
	w.writeBacklog(1)
	var decoded atomic.Int64
	to := &target{refuse: func(records []connect.Record) error {
		want := min(int64(records[len(records)-1].Place.Offset)+1+backlogBatch, backlogRecords)
		w.until("the next batch is decoded", func() bool { return decoded.Load() >= want })
		return nil
	}}
	sink := w.tableSink(to, 0)
	sink.Value = countingText{decoded: &decoded}
	running := w.start(sink)
	w.until("all changes are in the target", to.has(backlogRecords, backlogRecords))
	w.must(running.stop())
	if used := sink.Memory.Usage(0).Used; decoded.Load() != backlogRecords || used != 0 {
		t.Errorf("%d records were decoded, and %d bytes are still in use", decoded.Load(), used)
	}
}

// wideRows decodes each record to a row of a MiB.
type wideRows struct{ countingText }

var wideRow = make(data.Object, 1<<15)

func (c wideRows) Decode(string, []byte) (data.Value, error) {
	c.decoded.Add(1)
	return data.Value{Tree: wideRow}, nil
}

// Goal: the bound of reading ahead is on the decoded values, however small their records are. Method: count the wide rows that are
// decoded during a slow first Write.
func TestReadingAheadCountsValues(t *testing.T) {
	w := newWorld(t, 1)
	w.writeBacklog(1)
	var decoded, written atomic.Int64
	sink := w.tableSink(&target{refuse: func(records []connect.Record) error {
		written.Store(int64(len(records)))
		w.until("a record is decoded ahead", func() bool { return decoded.Load() > written.Load() })
		w.read(w.name) // takes longer than decoding
		return errCrash
	}}, 0)
	sink.Value = wideRows{countingText{decoded: &decoded}}
	w.ends(sink, errCrash)
	if ahead := decoded.Load() - written.Load(); ahead > 17 {
		t.Errorf("%d MiB were decoded ahead", ahead)
	}
}

// Goal: reading ahead changes nothing about failures. Method: a backlog with a record that cannot be decoded, one that is rejected, one
// that is skipped, one that must wait, and one at which the target fails. All others arrive once, and in the order of their partition.
func TestReadingAheadKeepsFailures(t *testing.T) {
	const undecodable, unfit, skipped, early, crash = 700, 1300, 1500, 1900, 3100
	for _, partitions := range []int{1, 2} {
		t.Run(strconv.Itoa(partitions), func(t *testing.T) {
			w := newWorld(t, partitions)
			w.writeBacklog(partitions)
			waited, crashed, next := false, false, map[record.Partition]record.Offset{}
			to := &target{refuse: func(records []connect.Record) error {
				w.read(w.name) // a Write that takes longer than a fetch
				switch at := find(records, changeValue(early)); {
				case find(records, changeValue(unfit)) >= 0:
					return connect.Unfit(errBad)
				case at >= 0 && !waited:
					waited = true
					return connect.Early{{Index: at, Err: errBad}}
				case find(records, changeValue(crash)) >= 0 && !crashed:
					crashed = true
					return errCrash
				}
				for _, r := range records {
					if at := r.Place; at.Offset < next[at.Number] || r.Value.Tree != changeValue(int(at.Offset)*partitions+int(at.Number)) {
						t.Errorf("%v has %.8v, after offset %d", at, r.Value.Tree, next[at.Number])
					}
					next[r.Place.Number] = r.Place.Offset + 1
				}
				return nil
			}}
			sink := w.tableSink(to, 0)
			topic, _ := member.Table().Topic(w.name)
			sink.Value, sink.Errors.Written = text{changeValue(undecodable), errBad}, true
			sink.Errors.Skips = []runner.Skip{{TopicID: topic.ID.String(), Offset: record.Offset(skipped / partitions)}}
			w.ends(sink, errCrash)
			sink.Epoch++
			w.start(sink)
			w.until("the other changes are in the target", to.has(backlogRecords-3, backlogRecords-3))
			var dead []int
			for _, r := range w.deadLetters() {
				n, _ := strconv.Atoi(strings.TrimSpace(string(r.Value)))
				dead = append(dead, n)
			}
			if slices.Sort(dead); !slices.Equal(dead, []int{undecodable, unfit, skipped}) {
				t.Errorf("the dead letters are %v", dead)
			}
		})
	}
}
