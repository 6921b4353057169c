package offload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/retention"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Leader is a partition's replica in the term of a Task. Its methods block until the replica has responded.
type Leader interface {
	// Change commits a change, and returns the list after it.
	Change(context.Context, tiered.Change) (*tiered.List, error)
	// Trim deletes the records before an offset.
	Trim(context.Context, record.Offset) error
	// PendingErasures returns the records that are erased, but still in the replica's files.
	PendingErasures(context.Context) (erasure.List, error)
	// Confirm succeeds if the peers confirm now that the term goes on.
	Confirm(context.Context) error
}

// Ports holds the dependencies of a Task. All fields are required.
type Ports struct {
	ClusterID   string
	Partition   record.TopicPartition
	Leader      Leader
	Log         state.LogStore
	Objects     objectstore.Store // may be nil while Conditions.Blocked is set
	NewID       func() segmentfile.ID
	PageEntries int // tiered.PageEntries
	Logger      *slog.Logger
	Scrub       ScrubTimes
	Resumed     bool      // another Task has run in this term
	Started     time.Time // of the process: an older object may be from the original of a snapshot
}

// Conditions is what a Task decides by.
type Conditions struct {
	NowMs           int64           // by the clock that gives records their append time
	View            *segment.View   // of the ready leader, in the term of the Task
	Tiering         *config.Tiering // nil if the topic is not tiered any more
	Retention       retention.Policy
	DeleteOnDisable bool
	DeleteDelayMs   int64
	Settings        uint64 // the version of the metadata that has these settings
	Blocked         error  // why the object store must not be used now

	Keep      bool  // no object may be deleted now
	Pressed   bool  // a replica's node is LowOnSpace, so local retention keeps nothing that is uploaded
	Paced     bool  // the node's Pace allows no upload that may wait
	MayScrub  bool  // the node's rate allows a segment
	TakenOver int64 // Unix seconds: the operator has accepted the unexplained objects up to then

	InConflict   bool  // Blocked is set because another copy of the cluster has used the store, which may still be read
	AuditTrigger int64 // each new value but 0 means that segments may have become unreadable
}

// Status is the progress of a partition's uploads.
type Status struct {
	LagBytes int64 // of the batches that are not uploaded; partly an estimate after a leader change
	OldestMs int64 // the append time of the first of them; 0 for none
	Err      error // why work that is due waits

	FullBytes  int64 // the part of LagBytes that fills segments
	Surveying  bool  // the partition's objects are not all explained yet
	WantsScrub bool
	Findings   []Finding // read-only
	Spared     string    // which unused object stays until the operator decides, and why
}

// Totals counts what jobs have done.
type Totals struct{ UploadedBytes, UploadedSegments, DeletedObjects, ScrubbedBytes, Failures int64 }

// Task does the work of one partition during one term, one job at a time. It is not safe for concurrent use.
type Task struct {
	p   Ports
	dir string

	Conditions              // the newest
	list       *tiered.List // of their view

	turn     int // the job that is considered first, so that none starves
	failures [jobCount]failure
	blocked  bool // a job is due, and needs the object store
	done     Totals

	backlog   backlog
	local     unfolded
	garbage   garbage
	survey    survey
	scrub     scrub
	audit     audit
	eraseFrom record.Offset
}

type job struct {
	name   string
	remote bool // it waits while the object store must not be used
	due    func(*Task) bool
	run    func(*Task, context.Context) error
}

const (
	jobCount  = 13
	surveyJob = "list the objects"
	uploadJob = "upload a segment"
	sweepJob  = "sweep"
)

var jobs = [jobCount]job{
	{"apply " + config.KeyRemoteStorage, false, (*Task).switchDue, (*Task).switchTiering},
	{"measure the log", false, (*Task).measureDue, (*Task).measure},
	{surveyJob, true, (*Task).surveyDue, (*Task).surveyDirectory},
	{uploadJob, true, (*Task).uploadDue, (*Task).upload},
	{"release local records", true, (*Task).releaseDue, (*Task).release},
	{"apply retention", false, (*Task).expireDue, (*Task).expire},
	{"page the list of segments", true, (*Task).pageDue, (*Task).page},
	{"erase records", true, (*Task).eraseDue, (*Task).erase},
	{sweepJob, true, (*Task).sweepDue, (*Task).sweep},
	{"delete objects", true, (*Task).deleteDue, (*Task).delete},
	{"scrub a segment", true, (*Task).scrubDue, (*Task).scrubSegment},
	{"look up a spared object", true, (*Task).sparedDue, (*Task).checkSpared},
	{"read the footers of segments", false, (*Task).auditDue, (*Task).auditSegments}, // it only reads, also during a conflict
}

// failure is the backoff of one job. The others go on meanwhile.
type failure struct {
	err     error
	delay   time.Duration
	retryMs int64
}

var retries = backoff.Policy{Min: 500 * time.Millisecond, Max: 30 * time.Second}

// lockedRetries is for deletions that the store denies, which a bucket lock may do for months.
var lockedRetries = backoff.Policy{Min: 10 * time.Second, Max: time.Hour}

// errOutdated ends a job whose view is behind the log, or ahead of the disk.
var errOutdated = fault.New(fault.ConditionFailed, "the log has changed meanwhile")

// New returns the Task of a replica that has begun to lead.
func New(p Ports) *Task {
	return &Task{p: p, dir: tiered.PartitionDir(p.ClusterID, p.Partition), backlog: backlog{from: segment.NoOffset}}
}

// Due reports whether Run has a job to do. It does not block.
func (t *Task) Due(c Conditions) bool {
	before := t.list
	if before == nil && c.View.Remote != nil {
		t.survey.firstRevision = c.View.Remote.Revision
	}
	if c.TakenOver > t.TakenOver {
		t.garbage.sweepSoon()
	}
	t.Conditions, t.list, t.blocked = c, c.View.Remote, false
	t.noteTrimmed(before)
	t.updateScrub()
	for n := range jobs {
		i := (t.turn + n) % len(jobs)
		switch j, f := &jobs[i], &t.failures[i]; {
		case t.NowMs < f.retryMs:
		case !j.due(t):
			if j.name != sweepJob { // a failed sweep is only postponed
				*f = failure{}
			}
		case j.remote && t.Blocked != nil:
			t.blocked = true
		case j.remote && !t.survey.clean && j.name != surveyJob:
		case j.name == uploadJob && t.Paced && t.uploadMayWait():
		default:
			t.turn = i
			return true
		}
	}
	return false
}

// Run does one job, if one is due, and blocks meanwhile. A job that fails is retried by a later call. Errors that a leader change
// or a concurrent trim causes are not returned.
func (t *Task) Run(ctx context.Context, c Conditions) (Totals, error) {
	if t.done = (Totals{}); !t.Due(c) {
		return t.done, nil
	}
	j, f := &jobs[t.turn], &t.failures[t.turn]
	t.turn++
	err := j.run(t, ctx)
	if err == nil {
		*f = failure{}
		return t.done, nil
	}
	t.garbage.sweepSoon() // it may have left an object
	if errors.Is(err, errLocked) {
		f.delay = lockedRetries.Next(f.delay)
	} else {
		f.delay = retries.Next(f.delay)
	}
	f.retryMs = t.NowMs + f.delay.Milliseconds()
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.FencedLeaderEpoch, fault.OffsetOutOfRange, fault.ConditionFailed, fault.Closing:
		f.err = nil
	default:
		f.err, t.done.Failures = fmt.Errorf("%s: %w", j.name, err), 1
	}
	return t.done, f.err
}

// Status returns the progress as of the last call of Due.
func (t *Task) Status() (s Status) {
	s.Surveying, s.WantsScrub, s.Spared = t.surveyDue(), t.wantsScrub(), t.describeSpared()
	s.Findings = append(t.audit.named(), t.scrub.findings...)
	if t.copies() && t.View.HighWatermark > t.list.End() {
		s.LagBytes, s.OldestMs = t.backlog.estimate(t.View), t.backlog.oldestMs
		s.FullBytes = s.LagBytes - s.LagBytes%max(t.Tiering.SegmentBytes, 1)
	}
	if t.blocked {
		s.Err = t.Blocked
	}
	for i := 0; i < len(jobs) && s.Err == nil; i++ {
		s.Err = t.failures[i].err
	}
	return s
}

func (t *Task) enabled() bool { return t.list != nil && t.list.Enabled }

// copies reports whether records are uploaded and released.
func (t *Task) copies() bool { return t.enabled() && t.Tiering != nil && !t.Tiering.CopyDisabled }

// switchDue keeps the segments of a topic that has lost its settings without consent, for example in a recovery.
func (t *Task) switchDue() bool {
	if t.enabled() {
		return t.Tiering == nil && t.DeleteOnDisable && t.Settings >= t.list.Settings
	}
	return t.Tiering != nil && (t.list == nil || t.Settings >= t.list.Settings)
}

func (t *Task) switchTiering(ctx context.Context) error {
	if t.Tiering != nil {
		return t.commit(ctx, tiered.Change{Kind: tiered.Enable})
	}
	if err := t.commit(ctx, tiered.Change{Kind: tiered.Disable}); err != nil {
		return err
	}
	t.p.Logger.Info("tiered storage turned off: remote records deleted", "from", t.list.Start, "offset", t.list.Local)
	t.garbage.sweepSoon()
	return nil
}

// commit proposes a change of the list that the job has planned on.
func (t *Task) commit(ctx context.Context, c tiered.Change) error {
	if c.Settings = t.Settings; t.list != nil {
		c.Revision = t.list.Revision
	}
	if err := t.markErased(ctx, c.Erased); err != nil {
		return err
	}
	after, err := t.p.Leader.Change(ctx, c)
	if err == nil && (after == nil || after.Revision != c.Revision+1) {
		return errOutdated
	}
	if err == nil {
		t.discardBelow(c.Segments, after.Start)
	}
	return err
}

// newName names an object that only the next change can list.
func (t *Task) newName(base record.Offset) tiered.Name {
	t.survey.wrote = true
	return tiered.Name{Dir: t.dir, Base: base, Revision: t.list.Revision, ID: t.p.NewID(), Term: t.View.Epoch}
}
