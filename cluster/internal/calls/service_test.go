package calls

import (
	"errors"
	"testing"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Goal: waiting messages are charged to their user, one application gets a quarter of the share and all get half, and all is given back.
// Method: messages of 512 KiB for one application after the other, until they are refused.
func TestWaitingMessagesAreCharged(t *testing.T) {
	shares := memory.New(memory.Plan{Workers: 16 << 20})
	pool, ada := shares.Workers, caller.Who{Principal: &caller.Principal{Name: "ada"}}
	s := New(Config{MemoryBytes: pool.Limit(), Charge: shares.ChargeCall})
	defer s.Close()
	var releases []func()
	for _, step := range []struct {
		app  string
		held int64
	}{{"a", 4 << 20}, {"b", 8 << 20}, {"c", 8 << 20}} {
		release, err := s.admit(ada, step.app, 512<<10)
		for ; err == nil; release, err = s.admit(ada, step.app, 512<<10) {
			releases = append(releases, release)
		}
		if u := pool.Usage(1); !errors.Is(err, fault.TooManyCalls) || u.Holders[0] != (budget.Holder{Client: "User:ada", Bytes: step.held}) {
			t.Errorf("%s: %+v, %v", step.app, u, err)
		}
	}
	for _, release := range releases {
		release()
	}
	if u := pool.Usage(1); u.Used != 0 {
		t.Errorf("%+v", u)
	}
}

// Goal: the reply of release 0.3.0, which takes a command for a read, never counts as success. Method: each status that it can have; the
// control has the note.
func TestEarlierBuildIsRecognized(t *testing.T) {
	s := New(Config{})
	defer s.Close()
	for _, reply := range []mailbox.Reply{{}, {Status: mailbox.NoState}, {Status: mailbox.BadMessage}, {Note: mailbox.NoteCommand}} {
		reply.Payload = []byte(`{"actors":1}`)
		p := &Pending{lane: &lane{s: s}, reply: reply, release: func() {}, done: make(chan struct{})}
		close(p.done)
		if _, err := p.result(t.Context()); errors.Is(err, fault.UnsupportedVersion) != (reply.Note == "") {
			t.Errorf("%+v: %v", reply, err)
		}
	}
}
