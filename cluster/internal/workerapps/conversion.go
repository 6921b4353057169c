package workerapps

// Values with a schema. The mailbox has an input record as it was written. A worker that wants JSON for one says so in its result, and
// from then on this node sends the JSON beside the bytes, until the next version. So nothing about it is stored, and a handler that
// takes bytes never depends on the registry. Emitted JSON is encoded between the worker's result and the task.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/connect/convert"
)

// maxJSONBytes bounds the JSON of one value, so that a batch stays within what a worker receives.
const maxJSONBytes = 4 << 20

// converted is the JSON of a value, or why it has none.
type converted struct {
	schemajson.Value
	problem string
}

// isConvertible excludes the messages of clients, which must not be able to block an actor with a schema that its owner may not read.
func isConvertible(m *batch.Message) bool {
	return m.Kind == mailbox.Input && convert.HasSchemaID(m.Payload)
}

func asksForJSON(s selection, a *batch.Actor, part dispatch.ActorResult) bool {
	if !part.Failure.GetNeedsJson() {
		return false
	}
	m := a.Messages[part.Handled]
	return isConvertible(m) && !slices.Contains(s.asJSON, m.Method)
}

func (l *ledger) wantJSON(actorType, method string) {
	if !slices.Contains(l.asJSON[actorType], method) {
		l.asJSON[actorType] = append(slices.Clip(l.asJSON[actorType]), method)
	}
}

// withJSON returns a selection with the JSON of its values. It leaves out an actor's messages from the first whose schema cannot be had
// now, and sets the actor's result if none remains. It also leaves out what no longer fits into a batch.
func (r *revision) withJSON(b *batch.Batch, s selection, results []batch.Result) selection {
	out := selection{isolated: s.isolated, asJSON: s.asJSON, json: map[*batch.Message]converted{}}
	bytes := 0
	for _, p := range s.picks {
		taken, err := 0, error(nil)
		for _, m := range b.Actors[p.actor].Messages[:p.messages] {
			if bytes >= bytesPerBatch {
				break
			}
			if isConvertible(m) && slices.Contains(s.asJSON, m.Method) {
				if out.json[m], err = r.toJSON(m.Payload); err != nil {
					break
				}
				bytes += out.json[m].Size()
			}
			taken++
		}
		if taken > 0 {
			out.picks, out.messages = append(out.picks, pick{p.actor, taken}), out.messages+taken
		}
		switch {
		case errors.Is(err, serde.ErrUnavailable): // each further record would wait for the registry's timeout
			r.app.s.ports.Logger.Warn("messages wait for the schema registry", "app", r.app.name, "type", b.Type, "err", err)
			if taken == 0 {
				results[p.actor].Wait = recheckDelay
			}
			return out
		case err != nil && taken == 0:
			results[p.actor].Err = r.noSchema(err)
		}
	}
	return out
}

// toJSON returns an error only if the value is not to blame.
func (r *revision) toJSON(value []byte) (converted, error) {
	v, err := r.schemas.Decode(value)
	switch {
	case schemajson.IsOfRegistry(err):
		return converted{}, err
	case err != nil:
		return converted{problem: clip(err.Error(), maxErrorBytes)}, nil
	case v.Size() > maxJSONBytes:
		return converted{problem: fmt.Sprintf("its JSON has %d bytes, and the limit is %d", v.Size(), maxJSONBytes)}, nil
	}
	return converted{Value: v}, nil
}

// noSchema is the failure of a message for a missing ACL or subject. Its cause keeps it from the error policy, which might drop every
// message, so it blocks its actor.
func (r *revision) noSchema(cause error) error {
	e := r.newError(noSchemaType, cause.Error()+"; then run millstream app resume "+r.app.name)
	e.cause = cause
	return topology.Permanent(e)
}

// emitError is the failure of a message for an error of outputs.prepare.
func (r *revision) emitError(err error) error {
	if errors.Is(err, serde.ErrUnusable) {
		return r.noSchema(err)
	}
	e := r.newError(effectRefusedType, err.Error())
	_, mayQuote := errors.AsType[*schemajson.MisfitError](err)
	e.private = mayQuote && r.app.s.ports.Authenticates
	return topology.Permanent(e)
}

// outputs is what one batch has found out about the topics that it emits to.
type outputs struct {
	r       *revision
	options map[string]outputOptions
	known   map[string]output
}

type output struct {
	key, value *schemajson.Encoder // nil: as the worker has given it
	err        error
}

func newOutputs(r *revision, options map[string]outputOptions) *outputs {
	return &outputs{r, options, map[string]output{}}
}

// prepare checks the topic of an emit, and encodes its key and value in place.
func (o *outputs) prepare(ctx context.Context, e *apiv1.WorkEffect) (err error) {
	out, known := o.known[e.Name]
	if !known {
		out = o.open(ctx, e.Name)
		o.known[e.Name] = out
	}
	if out.err != nil {
		return out.err
	}
	if out.key != nil && e.Key != nil {
		if e.Key, err = out.key.EncodeKey(e.Key, schemajson.Rebase(e.BytesAt, "/key", "")); err != nil {
			return fmt.Errorf("the key for topic %q: %w", e.Name, err)
		}
	}
	if out.value != nil && e.Value != nil {
		if e.Value, err = out.value.Encode(e.Value, schemajson.Rebase(e.BytesAt, "/value", "")); err != nil {
			return fmt.Errorf("the value for topic %q: %w", e.Name, err)
		}
	}
	return nil
}

func (o *outputs) open(ctx context.Context, topic string) (out output) {
	options, hasSchema := o.options[topic]
	if out.err = o.r.checkOutput(ctx, topic); out.err != nil || !hasSchema {
		return out
	}
	if out.value, out.err = o.r.schemas.Latest(ctx, cmp.Or(options.Subject, topic+"-value"), false); out.err != nil {
		return out
	}
	out.key, out.err = o.r.schemas.Latest(ctx, cmp.Or(options.KeySubject, topic+"-key"), true)
	if options.KeySubject == "" && errors.Is(out.err, schemajson.ErrNoSubject) {
		out.err = nil
	}
	return out
}
