package fanout

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/proto/fault"
)

// KindName is the kind of the actor that handles the requests of other nodes.
const KindName = "inquiry"

const handlerName = "clerk"

// reportRequest requests a report.
type reportRequest struct {
	Name     string
	Request  []byte
	Deadline time.Time
}

func (q reportRequest) check() error {
	if len(q.Request) > MaxRequestBytes {
		return fault.New(fault.RecordTooLarge, "the request for report %q has %d bytes, at most %d are sent",
			q.Name, len(q.Request), MaxRequestBytes)
	}
	return nil
}

// reportResponse is the response to a reportRequest.
type reportResponse []byte

// Codecs returns the codecs of requests and reports; now is the node's clock. Reports use the bulk lane, where they delay neither
// votes nor records.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{plain.Message[reportRequest](60, now), {
		Number: 61, Type: reportResponse(nil), Bulk: true,
		Encode: func(m any) ([]byte, error) {
			r := m.(reportResponse)
			return append(make([]byte, actors.LetterRoom, actors.LetterRoom+len(r)), r...), nil
		},
		Decode: func(b []byte) (any, error) { return reportResponse(b), nil },
	}}
}

// handler passes the requests of other nodes to the registry's pool. It never blocks.
type handler struct{ registry *Registry }

// finished carries a report or an error back to the handler, which sends it to the caller.
type finished struct {
	to       actors.Asker
	response any
}

// Receive implements actors.Actor.
func (k handler) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case reportRequest:
		k.take(c, m)
	case finished:
		c.ReplyTo(m.to, m.response)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (k handler) take(c actors.Context, q reportRequest) {
	d, to, post := k.registry, c.Asker(), c.Post()
	workers := d.work
	if _, waits := d.waits.Load(q.Name); waits {
		workers = d.blocked
	}
	err := workers.Submit(func() {
		ctx, cancel := context.WithTimeout(d.ctx, q.Deadline.Sub(d.o.Now()))
		defer cancel()
		if ctx.Err() != nil { // the deadline has passed or the node is closing; the caller notices either by itself
			return
		}
		if report, err := d.report(ctx, q); err != nil {
			post(finished{to, err})
		} else {
			post(finished{to, reportResponse(report)})
		}
	})
	if err != nil {
		c.Reply(fault.New(fault.ThrottlingQuotaExceeded, "node %d accepts no request now: %w", d.self, err).WithHint("retry later"))
	}
}
