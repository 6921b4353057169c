package jetstream

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// stageMessage sends a message of an atomic batch, and returns the newest response.
func (p *heldPort) stageMessage(c router.Session, id, sequence, size int) string {
	header := fmt.Appendf(nil, "NATS/1.0\r\nNats-Batch-Id: %d\r\nNats-Batch-Sequence: %d\r\n\r\n", id, sequence)
	c.Publish(&nats.Message{Subject: []byte("s"), Reply: []byte("r"), Header: header, Payload: make([]byte, size)})
	return p.answers[len(p.answers)-1]
}

type otherUser struct{ *heldPort }

func (otherUser) Who() caller.Who { return caller.Who{Remote: "192.0.2.1:4000"} }

func hasCode(t *testing.T, what, response string, want *apiError) {
	t.Helper()
	if !strings.Contains(response, fmt.Sprint(want.ErrCode)) {
		t.Errorf("%s: got %q, want %d", what, response, want.ErrCode)
	}
}

// Goal: open batches are bounded in number, and a timeout or the end of their connection frees all that they hold. Method: connections
// open batches until the stream has no room, in fake time.
func TestOpenBatchesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, first := holdPublishes(t)
		s := first.(*session).s
		s.publishes = budget.NewPool(1 << 30)
		var sessions []router.Session
		for i := range maxStreamBatches / maxConnectionBatches {
			c := s.Open(p)
			if i*maxConnectionBatches == maxStreamBatches*3/4 {
				hasCode(t, "beyond the client's share", p.stageMessage(c, 0, 1, 0), errManyAtomicBatches)
				hasCode(t, "its next message", p.stageMessage(c, 0, 2, 0), errManyAtomicBatches)
				c = s.Open(otherUser{p})
			}
			for id := range maxConnectionBatches {
				if response := p.stageMessage(c, id, 1, 100<<10); response != "" && len(sessions) == 0 {
					t.Fatal(response)
				}
			}
			hasCode(t, "beyond the connection's limit", p.stageMessage(c, -1, 1, 0), errManyAtomicBatches)
			sessions = append(sessions, c)
		}
		hasCode(t, "beyond the stream's limit", p.stageMessage(first, 0, 1, 0), errManyAtomicBatches)
		sessions[1].Close()
		if response := p.stageMessage(first, 0, 1, 0); response != "" {
			t.Errorf("after a connection has ended: %s", response)
		}
		<-time.After(batchTimeout)
		synctest.Wait()
		hasCode(t, "after the timeout", p.stageMessage(first, 0, 2, 0), errIncompleteBatch)
		if n, staged, held := len(s.openBatches.open), s.staging.Usage(0).Used, s.publishes.Usage(0).Used; n != 0 || staged+held != 0 {
			t.Errorf("%d batches hold %d and %d bytes", n, staged, held)
		}
		if response := p.stageMessage(sessions[0], -1, 1, 0); response != "" {
			t.Errorf("in the place of batches that have timed out: %s", response)
		}
		sessions[0].Close()
	})
}

// Goal: a batch that exceeds its own bytes or the node's is rejected as a whole. Method: large messages, then the commit.
func TestStagedBytesAreBounded(t *testing.T) {
	for limit, want := range map[int64]*apiError{maxStagedBytes: errBatchTooLarge, 4 << 20: errManyAtomicBatches} {
		synctest.Test(t, func(t *testing.T) {
			p, c := holdPublishes(t)
			c.(*session).s.staging = budget.NewPool(limit)
			for sequence := 1; sequence <= 20; sequence++ {
				p.stageMessage(c, 0, sequence, 500<<10)
			}
			offer(c, "Nats-Batch-Id: 0\r\nNats-Batch-Sequence: 21\r\nNats-Batch-Commit: eob")
			p.end(t, "", nil)
			hasCode(t, "commit", p.answers[len(p.answers)-1], want)
		})
	}
}

// Goal: a fast batch without gaps stores nothing after a part with an unknown outcome, and claims no count. Method: the first part
// fails while the second waits.
func TestFastBatchEndsAtAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := holdPublishes(t)
		go func() {
			for _, step := range []string{"1.0", "2.1", "3.1", "4.2"} {
				c.Publish(&nats.Message{Subject: []byte("s"), Reply: []byte("r.id.10.fail." + step + ".$FI")})
				c.Flush()
			}
		}()
		p.end(t, "l", nil)
		p.end(t, "l", fault.New(fault.NotLeader, "moved"))
		p.end(t, "", nil)
		if hasCode(t, "the end", p.answers[len(p.answers)-1], errUnavailable); len(p.answers) != 2 {
			t.Errorf("responses: %q", p.answers)
		}
	})
}

// Goal: no reply subject panics, and an accepted one has a sequence. Method: fuzzing.
func FuzzFastStep(f *testing.F) {
	f.Add([]byte("r.id.10.fail.1.0.$FI"))
	f.Fuzz(func(t *testing.T, reply []byte) {
		if s, ok := parseFastStep(reply); ok && (s.sequence == 0 || s.flow == 0 || s.operation > fastPing) {
			t.Errorf("%+v", s)
		}
	})
}
