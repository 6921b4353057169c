package workerapps

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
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
	noSchemaType      = "SchemaUnavailable"
)

// maxErrorBytes is how much of an error's text is kept.
const maxErrorBytes = 2 << 10

// retryDelay is the wait of the error policy "retry".
const retryDelay = 5 * time.Second

// messageError is why a message has failed.
type messageError struct {
	round                 round
	version               string
	kind, text, traceback string
	private               bool  // text and traceback may quote a record that readers of the log must not see
	cause                 error // if the task must know it
}

func (e *messageError) Unwrap() error { return e.cause }

func (e *messageError) Error() string {
	if e.private {
		return e.kind + " (see millstream app describe)"
	}
	return e.kind + ": " + e.text
}

// Describe implements batch.Described.
func (e *messageError) Describe(f *mailbox.Failure) {
	f.Summary, f.Version, f.Type, f.Text, f.Traceback = e.Error(), e.version, e.kind, e.text, e.traceback
}

func (r *revision) newError(kind, text string) *messageError {
	return &messageError{round: r.round(), version: r.Version, kind: clip(kind, maxTextBytes), text: clip(text, maxErrorBytes)}
}

// exception is the error of a handler.
func (r *revision) exception(stop *apiv1.WorkStop, m *batch.Message) error {
	e := r.newError(cmp.Or(stop.ErrorType, "Error"), strings.TrimPrefix(stop.Error, stop.ErrorType+": "))
	e.traceback, e.private = clip(stop.Traceback, batch.MaxTracebackBytes), r.app.s.ports.Authenticates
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

// onError is the error policy of an actor type, and of the nodes that write its mailbox and its outputs. It notes the failure for the
// status, and applies the type's policy, with three exceptions:
//   - A handler's error from an earlier round is retried, since the new version or the resume may have cured it.
//   - A record that cannot be encoded or decoded goes to the dead letters under "fail" and "retry" too. No handler will ever get it.
//   - An input whose schema the owner may not read goes there even under "skip", because it may be valid.
//
// Example: under "fail", an exception blocks its actor, but an input that lacks the field with the id becomes a dead letter.
func (h *handler) onError(_ context.Context, failed *plan.RecordError) plan.Decision {
	a := h.program.app
	r := a.s.revision(a.name)
	e, fromHandler := errors.AsType[*messageError](failed.Err)
	if outdated := r == nil || fromHandler && e.round != r.round(); outdated {
		return topology.RetryAfter(recheckDelay)
	}
	ofReader, isFromReader := errors.AsType[unreadableError](failed.Err)
	undeliverable := !fromHandler && (failed.Stage == plan.StageEncode || failed.Stage == plan.StageDecode || isFromReader)
	var m mailbox.Message
	if isMessage := failed.Stage != plan.StageProduce || failed.Node.Kind == plan.KindActor; isMessage && failed.Record != nil {
		_ = m.Decode(failed.Record) // a damaged envelope leaves fields out of the status
	}
	if undeliverable {
		e = r.newError(undeliverableType, failed.Err.Error())
	} else if !fromHandler {
		e = r.newError(effectRefusedType, failed.Err.Error())
	}
	h.note(e, mailbox.Position{Topic: failed.Topic, Partition: failed.Partition, Offset: failed.Offset}, &m)
	switch policy := h.of.OnError; {
	case isFromReader && ofReader.lacksACL(): // to skip would drop every record with that schema
		return topology.DeadLetter
	case policy == policySkip:
		return topology.Skip
	case policy == policyDeadLetter || undeliverable:
		return topology.DeadLetter
	case policy == policyRetry && failed.Node.Kind == plan.KindActor:
		return topology.RetryAfter(retryDelay)
	}
	return topology.Fail // it blocks the actor; a record that its mailbox rejects stops the tasks
}

// callFailed implements batch.Config.CallFailed.
func (h *handler) callFailed(at mailbox.Position, m *mailbox.Message, cause error) {
	e, fromHandler := errors.AsType[*messageError](cause)
	if !fromHandler {
		e = &messageError{version: h.version(), kind: effectRefusedType, text: clip(cause.Error(), maxErrorBytes)}
	}
	h.note(e, at, m)
}

// note keeps a failure for the status, and logs its traceback unless a recent one has the same.
func (h *handler) note(e *messageError, at mailbox.Position, m *mailbox.Message) {
	a, f := h.program.app, h.failure(e, at, m)
	var repeated bool
	a.withLedger(func(l *ledger) { repeated = l.note(f) })
	if !e.private && !repeated && e.traceback != "" {
		a.s.ports.Logger.Error("handler failed", "app", a.name, "type", h.of.Name, "record", f.Place(), "err", e, "stack", e.traceback)
	}
}

// watchBlocked implements batch.Config.Watch.
func (h *handler) watchBlocked() func(batch.Blocked) {
	a, ofTask := h.program.app, new(blockedActors)
	return func(b batch.Blocked) {
		is := blockedActors{count: int(b.Actors)}
		for _, why := range b.Oldest {
			if why.Type == "" { // the task has found the fault, and not the worker
				why.Type, why.Version = effectRefusedType, h.version()
			}
			f := h.shown(&why, mailbox.Topic(a.name, h.of.Name), b.Partition)
			f.Blocking = true
			is.oldest = append(is.oldest, f)
		}
		a.withLedger(func(l *ledger) { l.setBlocked(ofTask, is) })
	}
}

func (h *handler) version() string {
	if r := h.program.app.s.revision(h.program.app.name); r != nil {
		return r.Version
	}
	return ""
}

func (h *handler) failure(e *messageError, at mailbox.Position, m *mailbox.Message) app.WorkerFailure {
	why := mailbox.Failure{ID: m.ID, Offset: at.Offset, SinceMs: h.program.app.s.ports.Now().UnixMilli(), Message: m.Excerpt(at.Offset)}
	e.Describe(&why)
	return h.shown(&why, at.Topic, at.Partition)
}

// shown returns a failure as the status has it.
func (h *handler) shown(why *mailbox.Failure, topic string, p record.Partition) app.WorkerFailure {
	m := &why.Message
	f := app.WorkerFailure{
		ActorType: h.of.Name, Version: why.Version, ErrorType: why.Type, AtMs: why.SinceMs, Topic: topic, Partition: p, Offset: why.Offset,
		ActorID: clip(why.ID, mailbox.MaxIDBytes), Timer: clip(m.Timer, mailbox.MaxNameBytes), Source: validText(m.Source),
		Value: validText(string(m.Payload)), Error: why.Text, Traceback: why.Traceback,
	}
	if m.Bytes > len(m.Payload) {
		f.Value += "…"
	}
	return f
}
