//go:build node || integration

package runner_test

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// rereading returns a record, announces a snapshot while the writer is busy with that, and then returns a truncation.
type rereading struct {
	counter
	reads              int
	writing, announced chan struct{}
}

func (*rereading) Attach(*capturestate.Barrier, func(connect.Record) string, capturestate.TopicUsed) {
}
func (*rereading) Observe(_, _ *connect.Record)         {}
func (*rereading) Placed(_, _ string, _ record.TopicID) {}
func (*rereading) DeadLettered(*connect.Record)         {}
func (*rereading) TakeOmissions() []connect.Position    { return nil }

func (*rereading) Stored(connect.Resume) ([]capturestate.SourceTable, error) { return nil, nil }

func (r *rereading) Read(ctx context.Context) ([]connect.Record, error) {
	switch r.reads++; r.reads {
	case 1, 3:
		return []connect.Record{{Topic: r.topic, Value: data.Text("x")}}, nil
	case 2:
		select {
		case <-r.writing:
		case <-ctx.Done():
		}
		return nil, nil
	}
	return nil, io.EOF
}

func (r *rereading) Checkpoint() *capturestate.Checkpoint {
	if r.reads != 2 {
		return nil
	}
	close(r.announced)
	return &capturestate.Checkpoint{Tables: []capturestate.SourceTable{{Name: "t", Snapshot: true}}}
}

// Goal: readers can know of a snapshot before its truncation is written. Method: both are due while the writer is busy.
func TestSnapshotIsPublishedBeforeItsRecords(t *testing.T) {
	w := newWorld(t, 1)
	source := &rereading{counter: counter{script: w.script(1, 0)}, writing: make(chan struct{}), announced: make(chan struct{})}
	p := source.plugin()
	p.Source = func(connect.Task) connect.Source { return source }
	l := w.attempt(p)
	var first sync.Once
	l.Port = between{member, func(p broker.Produce, done func(broker.Produced)) {
		if p.Topic == w.name {
			told := l.Progress.Status().Checkpoint != nil
			first.Do(func() {
				close(source.writing)
				<-source.announced
				told = true
			})
			if !told {
				t.Error("the truncation is written before the snapshot is published")
			}
		}
		member.Produce(p, done)
	}}
	w.ends(l, nil)
	w.has(w.name, 1, 1)
}

// Goal: the readers of a captured table get the warnings of its source's transforms. Method: a step that warns of the first record.
func TestCheckpointHasWarningsOfSteps(t *testing.T) {
	w := newWorld(t, 1)
	source := &rereading{counter: counter{script: w.script(1, 0)}, writing: make(chan struct{}), announced: make(chan struct{})}
	close(source.writing)
	p := source.plugin()
	p.Source = func(connect.Task) connect.Source { return source }
	warning := connect.Transform{Name: "Warning", New: func(connect.Config) (connect.Step, []connect.Problem) {
		return func(r *connect.Record) (bool, error) {
			r.Warn("a value is changed")
			return true, nil
		}, nil
	}}
	l := w.attempt(p)
	l.Chain, _ = transform.NewChain(connect.Config{"transforms": "w", "transforms.w.type": warning.Name}, []connect.Transform{warning})
	l.Transform = l.Chain.Apply
	w.ends(l, nil)
	if got := l.Progress.Status().Checkpoint.Tables[0].Warnings; len(got) != 1 || !strings.Contains(got[0], "a value is changed") {
		t.Errorf("the table has the warnings %q", got)
	}
}
