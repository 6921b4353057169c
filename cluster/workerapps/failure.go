package workerapps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// The error types of the failures that a worker does not report itself.
const (
	workerLostType    = "WorkerLost"
	effectRefusedType = "EffectRefused"
	undeliverableType = "Undeliverable"
)

// How much of a failure is kept.
const (
	maxErrorBytes     = 2 << 10
	maxTracebackBytes = 16 << 10
	maxValueBytes     = 2 << 10
)

// retryDelay is the wait of the error policy "retry".
const retryDelay = 5 * time.Second

// messageError is why a message has failed.
type messageError struct {
	round                 round
	version               string
	kind, text, traceback string
	private               bool // text and traceback may quote a record that readers of the log must not see
}

func (e *messageError) Error() string {
	if e.private {
		return e.kind + " (see millstream app describe)"
	}
	return e.kind + ": " + e.text
}

func (r *revision) newError(kind, text string) *messageError {
	return &messageError{round: r.round(), version: r.Version, kind: clip(kind, maxTextBytes), text: clip(text, maxErrorBytes)}
}

// exception is the error of a handler.
func (r *revision) exception(stop *apiv1.WorkStop, m *batch.Message) error {
	e := r.newError(cmp.Or(stop.ErrorType, "Error"), strings.TrimPrefix(stop.Error, stop.ErrorType+": "))
	e.traceback, e.private = clip(stop.Traceback, maxTracebackBytes), r.app.s.ports.Authenticates
	switch {
	case stop.Undecodable:
		e.private = e.private && m.Kind != mailbox.Call // only its caller gets that error
		return batch.Undecodable(e)
	case stop.Permanent:
		return topology.Permanent(e)
	}
	return e
}

// clip returns valid UTF-8 that shares no memory with a longer text.
func clip(text string, bytes int) string {
	if len(text) > bytes {
		text = text[:bytes] + "…"
	}
	return validText(text)
}

// onError is the error policy of an actor type, and of the nodes that write its mailbox and its outputs.
func (h *handler) onError(_ context.Context, failed *plan.RecordError) plan.Decision {
	a := h.program.app
	r := a.s.revision(a.name)
	e, fromHandler := errors.AsType[*messageError](failed.Err)
	if r == nil || fromHandler && e.round != r.round() { // the new version gets its own attempt
		return topology.RetryAfter(recheckDelay)
	}
	undeliverable := !fromHandler && (failed.Stage == plan.StageEncode || failed.Stage == plan.StageDecode)
	if undeliverable {
		e = r.newError(undeliverableType, failed.Err.Error())
	} else if !fromHandler {
		e = r.newError(effectRefusedType, failed.Err.Error())
	}
	var m mailbox.Message
	if failed.Record != nil && failed.Stage != plan.StageProduce {
		_ = m.Decode(failed.Record) // a damaged envelope leaves fields out of the status
	}
	f := h.failure(e, mailbox.Position{Topic: failed.Topic, Partition: failed.Partition, Offset: failed.Offset}, &m)
	var repeated bool
	a.withLedger(func(l *ledger) { repeated = l.note(f) })
	if !e.private && !repeated && e.traceback != "" {
		a.s.ports.Logger.Error("handler failed", "app", a.name, "type", h.of.Name, "record", f.Place(), "err", e, "stack", e.traceback)
	}
	switch policy := h.of.OnError; {
	case policy == policySkip:
		return topology.Skip
	case policy == policyDeadLetter || undeliverable: // no version of the handler would ever get it
		return topology.DeadLetter
	case failed.Stage == plan.StageProduce: // only a new task attempt takes the message's other effects back
		return topology.Fail
	case policy == policyRetry:
		return topology.RetryAfter(retryDelay)
	}
	// Only the actor stops, because a stopped application could be neither queried nor described.
	a.withLedger(func(l *ledger) { l.block(time.Now(), e.round, f) })
	return topology.RetryAfter(recheckDelay)
}

func (h *handler) failure(e *messageError, at mailbox.Position, m *mailbox.Message) app.WorkerFailure {
	f := app.WorkerFailure{
		ActorType: h.of.Name, Version: e.version, ErrorType: e.kind, AtMs: h.program.app.s.ports.Now().UnixMilli(),
		Topic: at.Topic, Partition: at.Partition, Offset: at.Offset,
		ActorID: clip(m.ID, mailbox.MaxIDBytes), Timer: clip(m.Timer, mailbox.MaxNameBytes), Value: clip(string(m.Payload), maxValueBytes),
		Error: e.text, Traceback: e.traceback,
	}
	if from := m.Source; from.Topic != "" {
		f.Source = fmt.Sprintf("%s/%d@%d", validText(from.Topic), from.Partition, from.Offset)
	}
	return f
}
