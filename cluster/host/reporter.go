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
	reportInterval     = time.Second
	finalReportTimeout = time.Second // the timeout for the last log lines of a run
)

// reporter piggybacks the metrics and log lines of one run on its heartbeats, if the cluster accepts them: see package jobreport.
// Reports are collected on a separate goroutine, so that no heartbeat waits for that.
type reporter struct {
	app    string
	self   record.MemberID
	logs   *logbuffer.Buffer
	report func() (app.Report, error)
	log    *slog.Logger

	// Owned by run, and afterwards by sendFinalReports.
	startedMs int64
	number    uint64
	read      logbuffer.Cursor

	coordinator  atomic.Int32           // whether it accepts reports, by its last response
	ready        atomic.Pointer[[]byte] // the report that is waiting to be sent
	everAccepted atomic.Bool            // the cluster is Millstream
	lastWarning  sync.Once
}

// Whether a coordinator accepts reports.
const (
	unprobed = iota
	acceptsReports
	noReports
)

func (t *reporter) run(ctx context.Context) {
	for backoff.Sleep(ctx, reportInterval) == nil {
		if t.coordinator.Load() == acceptsReports && t.ready.Load() == nil {
			t.prepare(false)
		}
	}
}

// prepare builds the next report, and returns whether more log lines remain.
func (t *reporter) prepare(ended bool) (more bool) {
	page := t.logs.Read(logbuffer.Query{
		Own: true, Apps: true, Only: t.app, Level: slog.LevelDebug, After: &t.read, Lines: jobreport.MaxLines, Bytes: jobreport.MaxLineBytes,
	}, time.Now())
	t.read, t.number = page.Next, t.number+1
	b := jobreport.Report{Instance: t.self, StartedMs: t.startedMs, Number: t.number, Ended: ended, Lines: page.Lines}
	if !ended {
		r, _ := t.report() // an application that has not started has no tasks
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

// load adds the waiting report to a heartbeat, or a probe for whether reports are accepted. heard must get the response, or nil
// if there is none: the next heartbeat then carries no report, in case the report caused the failure.
func (t *reporter) load(q *kmsg.HeartbeatRequest) (heard func(*kmsg.HeartbeatResponse)) {
	if t == nil {
		return func(*kmsg.HeartbeatResponse) {}
	}
	var sent *[]byte
	if t.coordinator.Load() == acceptsReports {
		sent = t.ready.Load()
	}
	if q.UnknownTags.Set(jobreport.Tag, nil); sent != nil {
		q.UnknownTags.Set(jobreport.Tag, *sent)
	}
	return func(a *kmsg.HeartbeatResponse) {
		if a == nil {
			t.coordinator.CompareAndSwap(acceptsReports, unprobed)
			return
		}
		shown := int32(noReports)
		a.UnknownTags.Each(func(tag uint32, problem []byte) {
			if tag != jobreport.Tag {
				return
			}
			if shown = acceptsReports; len(problem) > 0 {
				t.lastWarning.Do(func() { t.log.Warn("the cluster does not take all reports", "app", t.app, "err", string(problem)) })
			}
			t.everAccepted.Store(true)
			t.ready.CompareAndSwap(sent, nil)
		})
		t.coordinator.Store(shown)
	}
}

// sendFinalReports sends the last log lines, which say why the run has ended, in heartbeats without a member id. It stops at the first
// that gets no response. run must have returned.
func (t *reporter) sendFinalReports(beat func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), finalReportTimeout)
	defer cancel()
	if t.coordinator.Load() == unprobed {
		beat(ctx)
	}
	for more := true; more && t.coordinator.Load() == acceptsReports; beat(ctx) {
		if t.ready.Load() == nil {
			more = t.prepare(true)
		}
	}
}
