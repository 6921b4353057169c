package sql

import (
	"testing"
	"time"
)

// Goal: flushes in a loop leave a pause between polls. Method: a request right after a pass, and one much later.
func TestFlushPause(t *testing.T) {
	ended := time.Unix(100, 0)
	for after, want := range map[time.Duration]time.Duration{0: minFlushPause, time.Minute: time.Minute + time.Millisecond} {
		f := &feed{order: []step{{}}, began: ended, due: ended.Add(time.Hour)}
		f.endPass(ended)
		(&source{feeds: []*feed{f}}).advanceFlush(ended.Add(after), 1)
		if got := f.due.Sub(ended); got != want {
			t.Errorf("a request after %v polls after %v", after, got)
		}
	}
}
