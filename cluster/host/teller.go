package host

import (
	"context"
	"encoding/json"
	"log/slog"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	tellEvery    = time.Second
	farewellTime = time.Second // for the last lines of a run
)

// teller has the heartbeats of one run carry its figures and lines to a cluster that takes them: see package bulletin. They
// are gathered on a goroutine of its own, so that no heartbeat waits for that.
type teller struct {
	app    string
	self   record.MemberID
	book   *logbuffer.Buffer
	report func() (app.Report, error)
	log    *slog.Logger

	// Of run, and of farewell after it.
	startedMs int64
	number    uint64
	read      logbuffer.Cursor

	coordinator atomic.Int32           // what its last answer has shown
	ready       atomic.Pointer[[]byte] // the bulletin that has not been taken yet
	complaint   sync.Once
}

// What is known of a coordinator.
const (
	unasked = iota
	listens
	deaf
)

func (t *teller) run(ctx context.Context) {
	for backoff.Sleep(ctx, tellEvery) == nil {
		if t.coordinator.Load() == listens && t.ready.Load() == nil {
			t.prepare(false)
		}
	}
}

// prepare makes the next bulletin, and reports whether there are more lines than it holds.
func (t *teller) prepare(ended bool) (more bool) {
	page := t.book.Read(logbuffer.Query{
		Own: true, Apps: true, Only: t.app, Level: slog.LevelDebug, After: &t.read, Lines: jobreport.MaxLines, Bytes: jobreport.MaxLineBytes,
	}, time.Now())
	t.read, t.number = page.Next, t.number+1
	b := jobreport.Report{Instance: t.self, StartedMs: t.startedMs, Number: t.number, Ended: ended, Lines: page.Lines}
	if !ended {
		r, _ := t.report() // it has no tasks before it has begun
		heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		metrics.Read(heap)
		b.Figures = jobreport.FiguresOf(r)
		b.Figures.Goroutines, b.Figures.HeapBytes = int64(runtime.NumGoroutine()), int64(heap[0].Value.Uint64())
	}
	if text, err := json.Marshal(b); err == nil {
		t.ready.Store(&text)
	}
	return page.Cut
}

// load puts into a heartbeat what is ready, or the question whether bulletins are taken. heard gets the answer, nil for none:
// the next heartbeat goes light then, since the load may have been why.
func (t *teller) load(q *kmsg.HeartbeatRequest) (heard func(*kmsg.HeartbeatResponse)) {
	if t == nil {
		return func(*kmsg.HeartbeatResponse) {}
	}
	var sent *[]byte
	if t.coordinator.Load() == listens {
		sent = t.ready.Load()
	}
	if q.UnknownTags.Set(jobreport.Tag, nil); sent != nil {
		q.UnknownTags.Set(jobreport.Tag, *sent)
	}
	return func(a *kmsg.HeartbeatResponse) {
		if a == nil {
			t.coordinator.CompareAndSwap(listens, unasked)
			return
		}
		shown := int32(deaf)
		a.UnknownTags.Each(func(tag uint32, objection []byte) {
			if tag != jobreport.Tag {
				return
			}
			if shown = listens; len(objection) > 0 {
				t.complaint.Do(func() { t.log.Warn("the cluster does not take all reports", "app", t.app, "err", string(objection)) })
			}
			t.ready.CompareAndSwap(sent, nil)
		})
		t.coordinator.Store(shown)
	}
}

// farewell sends the last lines, which say why the run has ended, by beats that are nobody's. It gives up at the first
// that is not answered. run must be over.
func (t *teller) farewell(beat func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), farewellTime)
	defer cancel()
	if t.coordinator.Load() == unasked {
		beat(ctx)
	}
	for more := true; more && t.coordinator.Load() == listens; beat(ctx) {
		if t.ready.Load() == nil {
			more = t.prepare(true)
		}
	}
}
