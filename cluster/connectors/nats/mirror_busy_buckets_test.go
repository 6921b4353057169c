package nats

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the status says that a bucket's deletions wait, counted from the first alignment that was put off. Method: a follower that is too
// far behind to catch up tries to align twice, postponementTime apart, and once more a moment later.
func TestPostponedDeletionsAreReported(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	at := &site{task: connect.Task{Now: func() time.Time { return now }}}
	f := &follower{mirrorTask: &mirrorTask{task: at.task, site: at}, name: "KV_carts", copy: &streamCopy{site: at}}
	f.copy.original = &original{State: jsapi.StreamState{FirstSeq: 1, LastSeq: maxCatchUpSequences + 1, Msgs: 1}}
	f.now.State = mirror.StateFollowing
	warningsAfter := func(wait time.Duration) string {
		now = now.Add(wait)
		if err := f.alignLagging(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.warnOfPostponement()
		return strings.Join(f.now.warnings, "\n")
	}
	if got := warningsAfter(0) + warningsAfter(postponementTime); got != "" {
		t.Errorf("a warning before its time: %s", got)
	}
	const want = "stream KV_carts: the copy has lagged since 2026-01-02T03:04:05Z"
	if got := warningsAfter(time.Second); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to begin with %q", got, want)
	}
}
