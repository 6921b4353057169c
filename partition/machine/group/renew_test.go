package group

import (
	"math"
	"testing"

	"github.com/millstream-io/millstream/state"
)

// Goal: renewed offsets get their whole time to live again. Method: one by the retention, one with its own expiry and one without
// any, long after their commits.
func TestRenewals(t *testing.T) {
	m := New()
	apply := func(frame []byte, err error) {
		if err != nil || m.Apply(state.Entry{Type: state.EntryRecords, Frame: frame}) != nil {
			t.Fatal(err)
		}
	}
	for name, expiresMs := range map[string]int64{"plain": 0, "own": 150, "never": math.MaxInt64} {
		at := []Position{{TopicPartition: TopicPartition{Topic: "t"}, Offset: 7}}
		apply(Frame(Commit{Group: name, Generation: NoGeneration, TimeMs: 100, ExpiresMs: expiresMs, Positions: at}))
	}
	expired := func(nowMs int64) int {
		return len(m.Query(Aged{NowMs: nowMs, BeforeMs: nowMs - 50, Limit: 9}).([]string))
	}
	before := expired(1000)
	for _, batch := range m.Renewals(1000) {
		apply(append(make([]byte, state.FrameRoom), batch...), nil)
	}
	if before != 2 || expired(1049) != 0 || expired(1051) != 2 || m.Query(Question{Group: "own"}).(Answer)[0].Offset != 7 {
		t.Errorf("%d groups had expired, then %d, then %d", before, expired(1049), expired(1051))
	}
}
