package fanout

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// wires carries messages between systems. A node without one is dead.
type wires struct {
	from    record.MemberID
	systems map[record.MemberID]*actors.System
}

func (w wires) Post(to record.MemberID, letter []byte, _ bool) error { return w.PostBulk(to, letter) }

func (w wires) PostResponse(to record.MemberID, letter []byte) error { return w.PostBulk(to, letter) }

func (w wires) PostBulk(to record.MemberID, letter []byte) error {
	if s := w.systems[to]; s != nil {
		return s.Letter(w.from, letter)
	}
	return fault.New(fault.Unreachable, "member %d is not connected", to)
}

// Goal: each node has its own response, whatever is wrong with the others. Method: one of each kind of node, in fake time.
func TestAskAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const here, slow, fine, refusing, panicking, verbose, without, older, away, dead = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10
		table := &placement.Table{Members: map[record.MemberID]*placement.Member{away: {Away: true}, dead: {}}}
		systems, desks := map[record.MemberID]*actors.System{}, map[record.MemberID]*Registry{}
		for id := record.MemberID(here); id <= older; id++ {
			s, d := actors.New(actors.Options{Member: id}), New(Options{Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
			defer s.Close()
			defer d.Close()
			s.Attach(wires{id, systems})
			table.Members[id], systems[id], desks[id] = &placement.Member{}, s, d
			if id == older {
				continue
			}
			for _, c := range Codecs(time.Now) {
				s.RegisterCodec(c)
			}
			if err := d.Open(id, func() *placement.Table { return table }, s); err != nil {
				t.Fatal(err)
			}
		}
		echo := func(_ context.Context, b []byte) ([]byte, error) { return fmt.Appendf(nil, "%s!", b), nil }
		for id, r := range map[record.MemberID]Reporter{
			here: echo, fine: echo,
			slow:      func(ctx context.Context, _ []byte) ([]byte, error) { <-desks[slow].ctx.Done(); return nil, ctx.Err() },
			refusing:  func(context.Context, []byte) ([]byte, error) { return nil, fault.New(fault.InvalidRequest, "no") },
			panicking: func(context.Context, []byte) ([]byte, error) { panic("bug") },
			verbose:   func(context.Context, []byte) ([]byte, error) { return make([]byte, MaxReportBytes+1), nil },
		} {
			desks[id].Offer("r", r)
		}
		began := time.Now()
		answers := desks[here].AskAll(t.Context(), "r", []byte("hi"))
		if len(answers) != dead || time.Since(began) != DefaultTimeout {
			t.Fatalf("%d answers after %v", len(answers), time.Since(began))
		}
		want := map[record.MemberID]fault.Code{
			slow: fault.RequestTimedOut, refusing: fault.InvalidRequest, panicking: fault.Unknown, verbose: fault.RecordTooLarge,
			without: fault.UnsupportedVersion, older: fault.UnsupportedVersion, away: fault.Unreachable, dead: fault.Unreachable,
		}
		for i, a := range answers {
			code, fails := want[a.Member]
			if a.Member != record.MemberID(i+1) || fails != (a.Err != nil) || fails && fault.CodeOf(a.Err) != code ||
				!fails && string(a.Report) != "hi!" {
				t.Errorf("member %d: %q, %v", a.Member, a.Report, a.Err)
			}
		}
		began = time.Now()
		if a := desks[here].Ask(t.Context(), []record.MemberID{dead, away, older, fine}, "r", nil); a[3].Err != nil || time.Since(began) > 0 {
			t.Errorf("%v after %v", a, time.Since(began))
		}
	})
}
