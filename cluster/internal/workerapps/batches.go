package workerapps

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// encodeBatch returns the selected messages by columns. It shares their bytes.
func encodeBatch(b *batch.Batch, s selection) *apiv1.WorkBatch {
	actors, messages := len(s.picks), s.messages
	out := &apiv1.WorkBatch{
		Type: b.Type, NowMs: b.Now.UnixMilli(),
		Ids: make([][]byte, 0, actors), States: make([][]byte, 0, actors), Counts: make([]uint32, 0, actors),
		Values: make([][]byte, 0, messages), TimestampsMs: make([]int64, 0, messages),
		SourceIndexes: make([]uint32, 0, messages), Offsets: make([]int64, 0, messages),
	}
	sources := map[mailbox.Position]uint32{}
	for _, p := range s.picks {
		a := &b.Actors[p.actor]
		out.Ids, out.States, out.Counts = append(out.Ids, []byte(a.ID)), append(out.States, a.State), append(out.Counts, uint32(p.messages))
		for _, m := range a.Messages[:p.messages] {
			at := m.Source
			if at.Topic == "" {
				at = positionOf(b, m)
			}
			source := mailbox.Position{Topic: at.Topic, Partition: at.Partition}
			index, known := sources[source]
			if !known {
				index = uint32(len(sources))
				sources[source] = index
				out.Sources = append(out.Sources, &apiv1.TopicPartition{Topic: validText(at.Topic), Partition: int32(at.Partition)})
			}
			c, isConverted := s.json[m]
			isOnlyValue := (m.Kind == mailbox.Input || m.Kind == mailbox.Send) && m.Payload != nil && len(m.Headers) == 0 && m.Method == ""
			if !isOnlyValue || isConverted {
				out.Details = append(out.Details, encodeDetail(len(out.Values), m, c))
			}
			out.Values, out.TimestampsMs = append(out.Values, m.Payload), append(out.TimestampsMs, m.TimeMs)
			out.SourceIndexes, out.Offsets = append(out.SourceIndexes, index), append(out.Offsets, int64(at.Offset))
		}
	}
	return out
}

func encodeDetail(number int, m *batch.Message, c converted) *apiv1.WorkDetail {
	d := &apiv1.WorkDetail{
		Message: uint32(number), Timer: validText(m.Timer), Call: m.Kind == mailbox.Call || m.Kind == mailbox.Ask, Null: m.Payload == nil,
		SenderType: validText(m.From.Type), SenderId: []byte(m.From.ID), Method: validText(m.Method), Json: c.JSON, JsonError: c.problem,
		HasSchema: c.HasSchema, BytesAt: schemajson.Rebase(c.BytesAt, "", "/value"),
	}
	if m.Kind == mailbox.Response {
		d.Response, d.Tag, d.Failed = true, validText(m.Tag), m.Status != mailbox.OK
	}
	isRow := slices.ContainsFunc(m.Headers, func(h record.Header) bool { return h.Key == operationHeader })
	for _, h := range m.Headers {
		if isRow && h.Key == bytesHeader && json.Unmarshal(h.Value, &d.BytesAt) == nil {
			d.HasSchema = true
			continue
		}
		if c.HasSchema && h.Key == notFiniteHeader { // a handler has forwarded that of another value
			continue
		}
		d.Headers = append(d.Headers, &apiv1.Header{Key: validText(h.Key), Value: h.Value})
	}
	if len(c.NotFiniteAt) > 0 {
		d.Headers = append(d.Headers, &apiv1.Header{Key: notFiniteHeader, Value: pointersJSON(schemajson.Rebase(c.NotFiniteAt, "", "/value"))})
	}
	return d
}

// validText makes a string of a record fit for Protobuf, which would otherwise refuse the whole batch.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func receiverOf(e *apiv1.WorkEffect) mailbox.Address {
	return mailbox.Address{Type: e.Name, ID: string(e.Key)}
}

// decodeSteps groups the effects of an actor by message. The task checks their names and sizes.
func decodeSteps(part dispatch.ActorResult) []batch.Step {
	steps := make([]batch.Step, part.Handled)
	for _, e := range part.Effects {
		switch s := &steps[int(e.Message)-part.First]; e.Kind {
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT:
			emit := batch.Emit{Topic: e.Name, Key: e.Key, Value: e.Value}
			for _, h := range e.Headers {
				emit.Headers = append(emit.Headers, record.Header{Key: h.Key, Value: h.Value})
			}
			s.Emits = append(s.Emits, emit)
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_SEND:
			s.Sends = append(s.Sends, batch.Send{To: receiverOf(e), Method: e.Method, Payload: e.Value})
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_ASK:
			s.Sends = append(s.Sends, batch.Send{To: receiverOf(e), Method: e.Method, Payload: e.Value, Ask: true, Tag: e.Tag})
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_REPLY:
			s.Reply = e.Value
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_REFUSE:
			s.Refused, s.Reply = true, e.Value
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_SET_TIMER:
			s.Timers = append(s.Timers, batch.Timer{Name: e.Name, Due: time.UnixMilli(e.DueMs), Method: e.Method, Payload: e.Value})
		case apiv1.WorkEffectKind_WORK_EFFECT_KIND_CANCEL_TIMER:
			s.Timers = append(s.Timers, batch.Timer{Name: e.Name, Cancel: true})
		}
	}
	return steps
}
