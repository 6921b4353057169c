package scan

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
)

type warnedOwner struct {
	noOwner
	said string
}

func (o *warnedOwner) Warn(text string) { o.said += text }

// Goal: a reader is warned of rows that may be wrong, and only then. Method: each cause and its harmless twin, with and without an index.
func TestDoubtsAboutRows(t *testing.T) {
	for warning, prepare := range map[string]func(l *tableLog, harm int){
		"lost its oldest": func(l *tableLog, harm int) {
			l.fill(2, 1)
			l.write(0, "t", "", 0, 0)
			l.fill(2, 2)
			l.edit = func(_ event, r *record.Record) { r.Headers = []record.Header{{Key: "ms-ends", Value: []byte("1,1")}} }
			l.partitions[1].trim(record.Offset(1 + harm))
		},
		"truncation was lost": func(l *tableLog, harm int) {
			l.fill(2, 1)
			l.write(0, "t", "", 0, 0)
			l.partitions[0].trim(record.Offset(1 + harm))
		},
		"have moved": func(l *tableLog, harm int) {
			home := int(record.PartitionFor([]byte(`{"k":"a"}`), 2))
			l.write(home^harm, "u", "a", 1, 1)
			l.write(home, "d", "a", 0, 0)
			l.partitions[home].compact(true)
		},
		"is a guess": func(l *tableLog, harm int) {
			home := int(record.PartitionFor([]byte(`{"k":"a"}`), 2))
			l.write(home^harm, "u", "a", 1, 1)
			l.write(home, "d", "a", 0, 0)
		},
		"may have moved": func(l *tableLog, harm int) { // a custom partitioner is harmless while all tombstones are there
			for _, key := range "abcdefghijklmnop" {
				l.write(0, "u", string(key), 1, 1)
			}
			l.write(0, "d", "a", 0, 0)
			l.partitions[0].compact(harm == 1)
		},
		"a guess from": func(l *tableLog, harm int) {
			l.write(1, "u", "a", 1, 1)
			l.write(0, "t", "", 0, 0)
			l.edit = func(e event, r *record.Record) {
				r.Value = fmt.Appendf(nil, `{"op":%q,"after":{},"source":{"lsn":%d}}`, e.op, 5+(1-2*harm)*int(e.timeMs))
			}
		},
		"go back": func(l *tableLog, harm int) {
			l.fill(4, 1)
			l.edit = func(e event, r *record.Record) {
				r.Headers = []record.Header{{Key: "ms-origin", Value: fmt.Appendf(nil, "db:log@%d.1.1", 9-harm*int(e.offset))}}
			}
		},
		"was routed": func(l *tableLog, harm int) {
			l.write(0, "t", "", 0, 0)
			l.edit = func(_ event, r *record.Record) {
				r.Value = fmt.Appendf(nil, `{"op":"t","source":{"table":%q}}`, "u"[:harm])
			}
		},
	} {
		for harm := range 2 {
			l := newTableLog(t, 2)
			prepare(l, harm)
			for _, n := range []*testNode{l.node(), {log: l}} {
				s, owner := n.scanner(), &warnedOwner{}
				s.Owner = owner
				if _, err := n.scan(t.Context(), s, 0, nil, nil); err != nil || strings.Contains(owner.said, warning) != (harm == 1) {
					t.Errorf("%s, harm %d: %q, %v", warning, harm, owner.said, err)
				}
				s.Close()
			}
		}
	}
}

// Goal: the history of a table, like its current rows, warns of a truncation that only timestamps order, however far apart they are.
// Method: a row from two days earlier in another partition, and as a control in the same one.
func TestTruncationByTimestampsWarns(t *testing.T) {
	for partition := range 2 {
		for _, history := range []bool{false, true} {
			l := newTableLog(t, 2)
			l.write(partition, "u", "a", 1, 1)
			l.clockMs += 2 * 24 * time.Hour.Milliseconds()
			l.write(0, "t", "", 0, 0)
			s, owner := l.node().scanner(), &warnedOwner{}
			s.Owner = owner
			r := batch.Request{Source: l.table, Fields: []int{0}, History: history}
			l.must(scanWithMemory(t.Context(), s, r, func(row.Row) error { return nil }))
			if s.Close(); strings.Contains(owner.said, "is a guess") != (partition == 1) {
				t.Errorf("partition %d, history %t: %q", partition, history, owner.said)
			}
		}
	}
}

// Goal: one moved key among many is found. Method: with and without an index, before and after the key is deleted in another partition.
func TestHasMovedKey(t *testing.T) {
	l := newTableLog(t, 2)
	l.fill(100, 1)
	l.write(0, "u", "moves", 1, 1)
	nodes := []*testNode{l.node(), {log: l}}
	for _, want := range []bool{false, true} {
		for _, n := range nodes {
			moved, replayed, err := n.scanner().HasMovedKey(t.Context(), l.table)
			if err != nil || moved != want || replayed != (n.Indexes == nil) {
				t.Errorf("moved %t, want %t; replayed %t: %v", moved, want, replayed, err)
			}
		}
		l.write(1, "d", "moves", 0, 0)
	}
}
