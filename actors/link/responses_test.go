package link

import (
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a small response passes a full bulk lane, but neither large responses nor many small ones take the room of votes. Method: a
// peer whose queues nobody empties.
func TestLaneOfResponses(t *testing.T) {
	h := &hub{o: Options{}.withDefaults(), ctx: t.Context()}
	p := newPeer(h, 2)
	defer p.cancel()
	p.up.Store(true)
	p.lanes[Control].begin()
	p.lanes[Bulk].begin()
	h.peers.Store(&map[record.MemberID]*peer{2: p})
	fill := func(size int) (accepted int) {
		for response := make([]byte, size); ; accepted++ {
			if err := h.PostResponse(2, response); err != nil {
				if fault.CodeOf(err) != fault.ThrottlingQuotaExceeded {
					t.Fatal(err)
				}
				return accepted
			}
		}
	}

	if n := fill(smallResponseBytes + 1); n == 0 || p.lanes[Control].size() > 0 {
		t.Fatalf("%d large responses have put %d bytes on the control lane", n, p.lanes[Control].size())
	}
	if n := fill(smallResponseBytes); n < 16 {
		t.Errorf("only %d small responses pass the full bulk lane", n)
	}
	if size := p.lanes[Control].size(); size > DefaultControlBytes/4 {
		t.Errorf("responses take %d bytes of the control lane", size)
	}
}
