package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

func mirroredWorld(s *config.Stream, records int) *world {
	w := newWorld(1, s)
	w.setMirrored(true)
	for range records {
		w.produce("a", false)
	}
	w.run(time.Second, nil)
	return w
}

func (w *world) setMirrored(on bool) {
	w.settings.Mirrored = on
	w.configure(w.settings)
	w.run(3*time.Second, nil)
}

// Goal: an Align removes for good, even from a sealed stream, names what is lacking, and does nothing after the promotion. Method: the
// example of aligning.go.
func TestAlign(t *testing.T) {
	w := mirroredWorld(&config.Stream{Sealed: true, DenyDelete: true}, 10)
	got[Removed](t, w, Remove{Align: &Align{Span: Span{0, 8}, Kept: []Span{{3, 7}}}})
	found := got[Removed](t, w, Remove{Align: &Align{Span: Span{0, 9}, Kept: []Span{{4, 6}, {7, 9}}, DryRun: true}})
	same(t, "removed by a dry run", found.Records, int64(0))
	same(t, "lacking in a dry run", *found.Lacking, Lacking{1, []record.Offset{7}})
	removed := got[Removed](t, w, Remove{Align: &Align{Span: Span{0, 9}, Kept: []Span{{4, 6}, {7, 9}}}})
	same(t, "removed", removed.Records, int64(2))
	same(t, "lacking", *removed.Lacking, Lacking{1, []record.Offset{7}})
	w.restart()
	w.setMirrored(false)
	if _, rejected := w.ask(Remove{Align: &Align{Span: Span{0, 10}}}).(error); !rejected {
		t.Error("a promoted stream is aligned")
	}
	same(t, "what is left", got[Found](t, w, Find{By: FindNext, Limit: 10}).Offsets, []record.Offset{4, 5, 8, 9})
}

// Goal: a copied queue follows its original within the copy, until it is used; interest retention waits for the promotion. Method: copies
// that are ahead, behind and with unfinished records.
func TestCopiedQueue(t *testing.T) {
	w := mirroredWorld(&config.Stream{Retention: config.RetainInterest}, 10)
	copyAt := func(p Progress) Put {
		return got[Put](t, w, PutQueue{Name: "q", Config: queue.Config{Start: queue.StartNew}, Copy: &p})
	}
	same(t, "ahead of the copy", copyAt(Progress{Next: 99}).Queue.Floor.Next, record.Offset(10))
	same(t, "moved back", copyAt(Progress{Next: 2}).Queue.Pending, int64(8))
	same(t, "moved on", copyAt(Progress{Next: 3}).Queue.Pending, int64(7))
	same(t, "with unfinished ones", copyAt(Progress{Next: 8, Unfinished: []record.Offset{4, 9}}).Queue.Pending, int64(3))
	w.restart()
	same(t, "the first delivery", got[Taken](t, w, Take{Name: "q", Records: 1}).Deliveries[0].Offset, record.Offset(4))
	same(t, "once it is used", copyAt(Progress{Next: 10}).Objection, UsedHere)
	same(t, "records while it is mirrored", got[Description](t, w, Describe{}).Records, int64(10))
	w.setMirrored(false)
	same(t, "records after the promotion", got[Description](t, w, Describe{}).Records, int64(3))
}

// Goal: the promotion of an interest stream removes no record that has run out of deliveries, and what it does remove is counted before.
// Method: a queue with such records, listed or not, and a subject of a queue without a limit.
func TestCopyKeepsExhausted(t *testing.T) {
	w := mirroredWorld(&config.Stream{Retention: config.RetainInterest}, 10)
	w.produce("b", false)
	w.produce("b", false)
	w.run(time.Second, nil)
	limited := queue.Config{MaxDeliveries: 2, Filters: []string{w.settings.Prefix + "a"}}
	got[Put](t, w, PutQueue{Name: "other", Copy: &Progress{Next: 12}})
	put := got[Put](t, w, PutQueue{
		Name: "q", Config: limited, Copy: &Progress{Next: 10, Unfinished: []record.Offset{7}, Exhausted: []record.Offset{2, 9}},
	})
	same(t, "delivered again", put.Queue.Pending, int64(2))
	same(t, "listed", got[Queues](t, w, DescribeQueues{Name: "q", Oldest: 9}).Exhausted, []record.Offset{2})
	unneeded, _ := KeepAll(func(a Align) (Removed, error) { return got[Removed](t, w, Remove{Align: &a}), nil })
	same(t, "unneeded", unneeded, Unneeded{Records: 3, First: 8})
	w.restart()
	w.setMirrored(false)
	same(t, "after the promotion", got[Description](t, w, Describe{}).Records, int64(9))
	got[Done](t, w, DeleteQueue{Name: "q"})
	same(t, "without the queue", got[Description](t, w, Describe{}).Records, int64(0))
}
