package worker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxSkips is how many requests a connector keeps. A sink that has not passed an older one stops at its record again.
const maxSkips = 100

// Skipper is a call of a Worker that is not in API, because programs implement API.
type Skipper interface {
	// Skip has a sink dead-letter one record instead of writing it. It returns when the request is stored; the tasks then restart.
	Skip(ctx context.Context, who caller.Who, name string, r report.Skip) error
}

// Skip implements Skipper.
func (w *Worker) Skip(ctx context.Context, who caller.Who, name string, r report.Skip) error {
	a, err := w.requester(who)
	if err != nil {
		return err
	}
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	err = w.clientError(w.store(ctx, func(c *catalog) (*defined, error) {
		was, err := a.find(c, name)
		if err != nil {
			return nil, err
		}
		skip, err := w.newSkip(ctx, was, r)
		if err != nil {
			return nil, err
		}
		d := *was
		d.Generation, d.Skips = rand.Uint64()|1, append(slices.Clone(was.Skips[max(0, len(was.Skips)+1-maxSkips):]), skip)
		return &d, nil
	}))
	a.note("skip connector record", name, fmt.Sprintf("%.250s/%d offset %d", r.Topic, r.Partition, r.Offset), err)
	return err
}

func (w *Worker) newSkip(ctx context.Context, d *defined, r report.Skip) (runner.Skip, error) {
	if err := d.changeable(); err != nil {
		return runner.Skip{}, err
	}
	reads := d.Way == waySink
	if p, linked := w.plugin(d.Plugin); linked && reads {
		s := w.prepare(p, d.Config, w.formats)
		reads = len(s.problems) > 0 || slices.Contains(s.topics, r.Topic) || s.pattern != nil && s.pattern.MatchString(r.Topic)
	}
	if !reads || w.ports.Allows(d.owner, access.Read, topicNamed(r.Topic)) != nil {
		return runner.Skip{}, fault.New(fault.InvalidRequest, "connector %s is no sink of topic %.250q", d.name, r.Topic).
			WithHint("copy the command from the sink's status")
	}
	part := connect.Partition{Topic: r.Topic, Number: record.Partition(r.Partition)}
	return runner.NewSkip(ctx, w.bare(d), connect.Place{Partition: part, Offset: record.Offset(r.Offset)})
}

// forgetSkips lets a sink whose offsets are changed try the skipped records again.
func (w *Worker) forgetSkips(ctx context.Context, of *defined) error {
	if len(of.Skips) == 0 {
		return nil
	}
	return w.store(ctx, func(c *catalog) (*defined, error) {
		was := c.byName[of.name]
		if was == nil || was.ID != of.ID {
			return nil, nil
		}
		d := *was
		d.Generation, d.Skips = rand.Uint64()|1, nil
		return &d, nil
	})
}
