package worker

import (
	"context"
	"fmt"
	"maps"

	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// checkEdits rejects source offsets that would have no effect. Only a task can tell whether a new source partition exists, so remark, a
// suffix for the response, names the first one.
func (w *Worker) checkEdits(ctx context.Context, d *defined, to []connect.Position) (remark string, _ error) {
	if len(to) == 0 {
		return "", nil
	}
	attempt, stored := w.bare(d), map[string]connect.Position{}
	all, err := runner.ReadPositions(ctx, attempt)
	if err != nil {
		return "", err
	}
	for _, p := range all.Source {
		stored[p.Where] = p
	}
	for _, p := range to {
		was, known := stored[p.Where]
		if !known && len(stored) > 0 && remark == "" {
			remark = fmt.Sprintf(", but it had none for %.200q: that has no effect unless it reads something of exactly this name", p.Where)
		}
		if p == was || p.Gone || attempt.Plugin.CheckOffset == nil {
			continue
		}
		if err := guarded(func() error { return attempt.Plugin.CheckOffset(maps.Clone(d.Config), was, p) }); err != nil {
			return "", fault.New(fault.InvalidRequest, "the offset of %.200q would not take effect: %w", p.Where, err).
				WithHint("no offset was changed; to start over instead, reset them")
		}
	}
	return remark, nil
}
