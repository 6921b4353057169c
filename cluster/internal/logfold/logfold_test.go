package logfold

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: raft's warnings do not flood the log, and none is kept from it: the first of a kind comes at once, the others as a
// number. Method: what replicas log, many times over, on fake time.
func TestRaftWarningsAreFolded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		handler := New(slog.NewTextHandler(&out, nil))
		log := slog.New(handler)
		flood := func(lines int) {
			for i := range lines {
				part := log.With("kind", "raft", "identity", fmt.Sprint("t/", i%50))
				part.Warn("raft", "detail", fmt.Sprintf("%x appending would exceed the limit", i))
				if i%100 == 0 {
					part.Error("raft", "detail", fmt.Sprintf("%x stepped down at term %d", i, i))
				}
			}
		}
		expect := func(when string, words ...string) {
			t.Helper()
			synctest.Wait()
			handler.kinds.mu.Lock() // under which counted lines are written
			defer handler.kinds.mu.Unlock()
			got := strings.Split(strings.TrimSpace(out.String()), "\n")
			if out.Len() == 0 {
				got = nil
			}
			if len(got) != len(words) {
				t.Fatalf("%s: %d lines, not %d:\n%s", when, len(got), len(words), &out)
			}
			for _, w := range words {
				if !strings.Contains(out.String(), w) {
					t.Errorf("%s: %q is not in\n%s", when, w, &out)
				}
			}
			out.Reset()
		}
		flood(1000)
		expect("at once", "0 appending", "0 stepped down")
		<-time.After(raftFoldWindow)
		expect("a minute later", "repeated=999", "repeated=9")
		log.Warn("replica stopped")
		log.Warn("replica stopped")
		expect("another line", "level=WARN", "replica stopped")
		<-time.After(2 * raftFoldWindow)
		expect("quiet")
		flood(3)
		handler.Close()
		expect("the end", "0 appending", "0 stepped", "repeated=2")
		flood(2)
		expect("after the end", "0 appending", "0 stepped", "1 appending")
	})
}
