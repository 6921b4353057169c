package workerapps

// A task calls handle with the waiting messages of some actors. The ledger selects which of them go to a worker, the dispatcher
// waits for the worker's result, and actorResult translates it for each actor. An actor with the zero batch.Result keeps its
// messages, and the task offers them again. That is all that is needed for messages that were not selected, and for a batch that
// found no worker.
//
// Example: actor "a" has three messages, and the worker handles them all. The second emits to a topic that the owner may not
// write. The returned state includes that message, so nothing of the result is used, and the message becomes a suspect. The next
// batch ends before it. In the one after that it is alone, and fails.
//
// Special cases:
//   - A paused or held application waits and fails nothing. So does a task of a replaced program, until it is stopped.
//   - An output that is only unavailable makes the actor wait, since the message is not at fault.
//   - A stop that asks for JSON is no failure the first time: see conversion.go.

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
)

// handler connects the tasks of one actor type with the workers.
type handler struct {
	program *program
	of      actorType
}

// handle implements batch.Handler. The task delivers again whatever the results leave unhandled.
func (h *handler) handle(ctx context.Context, b *batch.Batch) ([]batch.Result, error) {
	a, results := h.program.app, make([]batch.Result, len(b.Actors))
	r := a.s.revision(a.name)
	if !h.mayRun(r) {
		for i := range results {
			results[i].Wait = recheckDelay
		}
		return results, nil
	}
	var s selection
	a.withLedger(func(l *ledger) { s = l.choose(b) })
	if s.asJSON != nil {
		if s = r.withJSON(b, s, results); s.messages == 0 {
			return results, nil
		}
	}
	request := dispatch.Request{Generation: r.Generation, Timeout: h.of.timeout(), Alone: s.isolated, Batch: encodeBatch(b, s)}
	switch response := a.s.dispatcher.Run(ctx, r.stale, request); {
	case response.Lost != "":
		results[s.picks[0].actor].Err = h.workerLost(r, b, s, response.Lost)
	case response.Result != nil:
		a.withLedger(func(l *ledger) { l.succeeded(b, s, response.Took, request.Timeout) })
		parts, err := dispatch.CheckResult(request.Batch, response.Result)
		if err != nil {
			return nil, err
		}
		out := newOutputs(r, h.of.OutputOptions)
		for i, p := range s.picks {
			if asksForJSON(s, &b.Actors[p.actor], parts[i]) {
				a.withLedger(func(l *ledger) { l.wantJSON(b.Type, b.Actors[p.actor].Messages[parts[i].Handled].Method) })
				parts[i].Failure = nil
			}
			results[p.actor] = r.actorResult(ctx, b, &b.Actors[p.actor], parts[i], out)
		}
		results[len(results)-1].Release = response.Lease.Release // the task applies them in order
	}
	return results, nil
}

// serves reports whether handle would give a batch to a worker now.
func (h *handler) serves() bool {
	s := h.program.app.s
	r := s.revision(h.program.app.name)
	return h.mayRun(r) && s.dispatcher.Served(r.Generation)
}

func (h *handler) mayRun(r *revision) bool {
	return r != nil && r.program == h.program && r.held == nil && !r.Paused
}

func (a *application) withLedger(use func(*ledger)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	use(&a.ledger)
}

// workerLost returns the error of the first message, once the loss is blamed on it. Until then the loss is only shown in the status.
func (h *handler) workerLost(r *revision, b *batch.Batch, s selection, how string) (err error) {
	first := b.Actors[s.picks[0].actor].Messages[0]
	e := r.newError(workerLostType, how+"; it had this message")
	if s.messages > 1 {
		e.text = fmt.Sprintf("%s and %d more", e.text, s.messages-1)
	}
	r.app.withLedger(func(l *ledger) {
		if l.round == r.round() && l.lost(b, s) {
			e.text = fmt.Sprintf("%d workers were lost with this message, the last ones with no other; %s", failAfter, how)
			err = topology.Permanent(e)
			return
		}
		l.note(h.failure(e, positionOf(b, first), &first.Message))
	})
	return err
}

// actorResult translates an actor's part of a result.
func (r *revision) actorResult(
	ctx context.Context, b *batch.Batch, a *batch.Actor, part dispatch.ActorResult, out *outputs,
) (result batch.Result) {
	for _, e := range part.Effects {
		if e.Kind != apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT {
			continue
		}
		err := out.prepare(ctx, e)
		switch index := int(e.Message) - part.First; {
		case err == nil:
		case ctx.Err() != nil || fault.CodeOf(err).Retryable() || errors.Is(err, serde.ErrUnavailable):
			r.app.s.ports.Logger.Warn("output topic is not ready", "app", r.app.name, "topic", e.Name, "err", err)
			return batch.Result{Wait: recheckDelay}
		case index > 0: // the state includes this message, so the earlier ones must run again without it
			r.app.withLedger(func(l *ledger) { l.isolate(positionOf(b, a.Messages[index])) })
			return batch.Result{}
		default:
			return batch.Result{Err: r.emitError(err)}
		}
	}
	result.Steps = decodeSteps(part)
	if result.Changed = part.Handled > 0 && !bytes.Equal(part.State, a.State); result.Changed && len(part.State) > 0 {
		result.State = part.State
	}
	if part.Failure != nil {
		result.Err = r.exception(part.Failure, a.Messages[part.Handled])
	}
	return result
}
