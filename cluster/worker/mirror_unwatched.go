package worker

import (
	"context"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
)

// isUnwatched reports whether the first task, which watches groups and topics, is halted or cannot start.
func isUnwatched(in mirrorstatus.Input) bool {
	return in.Halted != "" || len(in.Tasks) > 0 && in.Tasks[0].Report == nil && in.Tasks[0].Trouble != ""
}

// unwatchedWarnings returns those of mirror.Operator.Unwatched, and a failure as one more. A mirror that is removed or unusable is looked
// at without its settings, and with the caller's permissions.
func (a requester) unwatchedWarnings(ctx context.Context, m knownMirror) (warnings []string) {
	if _, linked := a.w.plugin(m.Plugin); !linked || len(m.topics) == 0 {
		return nil
	}
	attempt, s, err := a.operatorAttempt(m)
	if err != nil {
		callers := a.w.newACLCheck(a.owner, nil)
		attempt, s = a.w.bare(m.defined), &setup{name: m.name}
		callers.setup, attempt.Allow, attempt.Memory = s, callers.allow, a.w.ports.Memory
	}
	ctx, cancel := a.w.request(ctx, storedTimeout)
	defer cancel()
	stored, err := a.w.storedOffsets(ctx, m.defined)
	if err == nil {
		err = runner.Operate(ctx, attempt, func(ctx context.Context, o mirror.Operator) (err error) {
			warnings, err = o.Unwatched(ctx, stored)
			return err
		})
	}
	if err != nil {
		warnings = append(warnings, "the stored warnings about groups and topics cannot be checked: "+err.Error())
	}
	r := mirrorRequest{setup: s} // each caller hides topics itself
	for i, text := range warnings {
		warnings[i] = r.clean(text)
	}
	return warnings
}
