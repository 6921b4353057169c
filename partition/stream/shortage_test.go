package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a shortage of memory refuses only new queues and further message ids. Method: a stream that may then remember one id.
func TestShortage(t *testing.T) {
	rules := &config.Stream{DuplicateWindow: time.Minute}
	w := newWorld(1, rules)
	publish := func(p Proposal) Verdict {
		return got[Published](t, w, Publish{Records: []Proposal{p}}).Receipts[0].Verdict
	}
	put(t, w, "old", queue.Config{})
	short := settingsOf(rules)
	short.Shortage, short.ShortageIDs = fault.New(fault.ThrottlingQuotaExceeded, "no memory"), 1
	w.configure(short)

	same(t, "the first id", publish(withID("a", "1")), Stored)
	got[Description](t, w, Describe{}) // the index has it now
	same(t, "a new id", publish(withID("a", "2")), Failed)
	same(t, "a known id", publish(withID("a", "1")), Duplicate)
	same(t, "no id", publish(proposal("a", "v")), Stored)
	same(t, "a new queue", codeOf(w.ask(PutQueue{Name: "new"})), fault.ThrottlingQuotaExceeded)
	put(t, w, "old", queue.Config{})
	got[Put](t, w, PutQueue{Name: "continued", Spread: true})

	w.configure(settingsOf(rules))
	same(t, "the refused id", publish(withID("a", "2")), Stored)
	put(t, w, "new", queue.Config{})
}
