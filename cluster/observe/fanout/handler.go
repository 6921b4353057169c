package fanout

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/proto/fault"
)

// KindName is the kind of the actor that takes the questions of other members.
const KindName = "inquiry"

const clerkName = "clerk"

// question asks for a report.
type question struct {
	Name     string
	Request  []byte
	Deadline time.Time
}

func (q question) check() error {
	if len(q.Request) > MaxRequestBytes {
		return fault.New(fault.RecordTooLarge, "the request for report %q has %d bytes, at most %d are sent",
			q.Name, len(q.Request), MaxRequestBytes)
	}
	return nil
}

// reported answers a question.
type reported []byte

// Codecs says how questions and reports travel; now is the member's clock. Reports take the bulk lane, where they delay
// neither votes nor records.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{plain.Message[question](60, now), {
		Number: 61, Type: reported(nil), Bulk: true,
		Encode: func(m any) ([]byte, error) {
			r := m.(reported)
			return append(make([]byte, actors.LetterRoom, actors.LetterRoom+len(r)), r...), nil
		},
		Decode: func(b []byte) (any, error) { return reported(b), nil },
	}}
}

// clerk hands the questions of other members to the desk's pool. It never blocks.
type clerk struct{ desk *Registry }

// finished is a report or an error, on its way to who asked.
type finished struct {
	to     actors.Asker
	answer any
}

// Receive implements actors.Actor.
func (k clerk) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case question:
		k.take(c, m)
	case finished:
		c.ReplyTo(m.to, m.answer)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (k clerk) take(c actors.Context, q question) {
	d, to, post := k.desk, c.Asker(), c.Post()
	err := d.work.Submit(func() {
		ctx, cancel := context.WithTimeout(d.life, q.Deadline.Sub(d.o.Now()))
		defer cancel()
		if ctx.Err() != nil { // nobody waits any more, or the member closes: who asked hears of either
			return
		}
		if report, err := d.report(ctx, q); err != nil {
			post(finished{to, err})
		} else {
			post(finished{to, reported(report)})
		}
	})
	if err != nil {
		c.Reply(fault.New(fault.ThrottlingQuotaExceeded, "member %d takes no question now: %w", d.self, err).WithHint("retry later"))
	}
}
