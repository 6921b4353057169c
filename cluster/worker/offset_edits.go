package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// checkEdits rejects source offsets that would have no effect. remark, a suffix for the response, tells of accepted ones that may have
// none. For example, only a task can tell whether a new source partition exists.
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
	_, linked := w.plugin(d.Plugin)
	for _, p := range to {
		was, known := stored[p.Where]
		if !linked && p != was {
			return fmt.Sprintf(", but that may not move the source: this node does not have the plugin %s to check them. "+
				"For a check, set the earlier offsets here, and the new ones on a node that has it", d.Plugin), nil
		}
		if !known && len(stored) > 0 && remark == "" {
			remark = fmt.Sprintf(", but it had none for %.200q: that has no effect unless it reads something of exactly this name", p.Where)
		}
		if p == was || p.Gone || attempt.Plugin.CheckOffset == nil {
			continue
		}
		err := guarded(func() error { return attempt.Plugin.CheckOffset(maps.Clone(d.Config), was, p) })
		if errors.Is(err, history.ErrOnlyStored) {
			remark = ", but " + err.Error()
		} else if err != nil {
			return "", fault.New(fault.InvalidRequest, "the offset of %.200q would not take effect: %w", p.Where, err).
				WithHint("no offset was changed; to start over instead, reset them")
		}
	}
	return remark, nil
}
