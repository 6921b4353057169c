package solo

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/watermark"
)

// Upstream lets a run follow the watermarks of the applications that write its topics. It only reads offsets, with the
// permissions of Who.
type Upstream struct {
	Writers func(topic string) []*plan.Graph
	Port    UpstreamPort
	Who     broker.Who
}

// UpstreamPort is the part of broker.Port that Upstream uses.
type UpstreamPort interface {
	Topic(who broker.Who, ref broker.TopicRef) (broker.Topic, error)
	Committed(q broker.CommittedQuery, done func(broker.Committed))
	ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer))
}

const (
	surveyTime = time.Second            // for each request of a survey
	urgentWait = 100 * time.Millisecond // a task that wants a survey sooner has records that wait for it
)

// survey serves the tasks that have requested a survey, if one is due, and reports whether it did. Progress makes a survey due at
// once if records are waiting, or if it needs no request to the cluster.
func (r *run) survey(now time.Time) (answered bool, err error) {
	var asking []*worker
	due := false
	for w := range r.workers {
		if w.survey != nil {
			asking = append(asking, w)
			due = due || !now.Before(w.surveyBy) || r.progressed && (r.bounded != nil || w.survey.Wait < urgentWait)
		}
	}
	if !due {
		return false, nil
	}
	for w := range r.workers {
		if w.writes && w.core.Uncommitted() {
			if err := w.drive(task.Flush{}); err != nil {
				return false, err
			}
		}
	}
	r.progressed = false
	result, failed := r.round()
	for _, w := range asking {
		a := task.Surveyed{Seq: w.survey.Seq, Survey: result, Err: failed}
		w.survey = nil
		if err := w.drive(a); err != nil {
			return false, err
		}
	}
	return true, nil
}

// round reads what the tracker asks for.
func (r *run) round() (*watermark.Survey, error) {
	request := r.tracker.Plan(watermark.Catalog{Partitions: r.partitions, Writers: r.Upstream.Writers})
	for _, g := range request.Groups {
		if err := r.readProgress(g); err != nil {
			return nil, err
		}
	}
	if err := r.readEnds(request.Ends); err != nil {
		return nil, err
	}
	return r.tracker.Observe(time.Now(), request), nil
}

func (r *run) partitions(topic string) int {
	if inputs, ok := r.inputs[topic]; ok {
		return len(inputs)
	}
	t, _ := r.Upstream.Port.Topic(r.Upstream.Who, broker.TopicRef{Name: topic})
	return len(t.Partitions)
}

func (r *run) readProgress(g *watermark.Group) error {
	if g.App == r.Graph.App {
		for i, at := range g.Partitions {
			in := r.inputs[at.Topic][at.Number]
			task.ReadProgress(&g.Partitions[i], in.Committed, in.Note, r.bounded)
		}
		return nil
	}
	q := broker.CommittedQuery{Who: r.Upstream.Who, Group: g.App, Deadline: time.Now().Add(surveyTime)}
	for _, at := range g.Partitions {
		q.Partitions = append(q.Partitions, broker.CommitOffset{Topic: at.Topic, Partition: at.Number})
	}
	c, err := broker.Await(r.ctx, func(done func(broker.Committed)) { r.Upstream.Port.Committed(q, done) })
	for i, at := range c.Offsets {
		task.ReadProgress(&g.Partitions[i], at.Offset, at.Metadata, nil)
	}
	return cmp.Or(err, c.Err)
}

// readEnds requests the end offsets of the topics. A bounded run uses those from its start.
func (r *run) readEnds(ends []watermark.End) error {
	var ask []broker.OffsetQuery
	var asked []*watermark.End
	for i, end := range ends {
		if _, lane := r.lanes[end.Topic]; lane || r.bounded != nil {
			in := r.inputs[end.Topic][end.Number]
			ends[i].Start, ends[i].End, ends[i].Known = in.Start, in.End, true
			continue
		}
		q := broker.OffsetQuery{Topic: end.Topic, Partition: end.Number, Epoch: record.NoEpoch, TimestampMs: broker.TimestampEarliest}
		ask, asked = append(ask, q), append(asked, &ends[i])
		q.TimestampMs = broker.TimestampLatest
		ask = append(ask, q)
	}
	if len(ask) == 0 {
		return nil
	}
	list, who := r.Port.ListOffsets, r.Who
	if r.Upstream.Port != nil {
		list, who = r.Upstream.Port.ListOffsets, r.Upstream.Who
	}
	responses, err := broker.Await(r.ctx, func(done func([]broker.OffsetAnswer)) { list(who, ask, time.Now().Add(surveyTime), done) })
	for i, pair := range slices.Collect(slices.Chunk(responses, 2)) {
		asked[i].Start, asked[i].End, asked[i].Known = pair[0].Offset, pair[1].Offset, pair[0].Err == nil && pair[1].Err == nil
	}
	return err
}
