package actor_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: a request id takes effect once, for as long as it is kept. Method: retries in flight, after a lost disk, with another message,
// from another user, during a long downtime, and too late.
func TestRequestIDs(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, appendText, append(mode, actor.KeepRequests(time.Minute))...), takes(time.Second))
		retry := func() tt.ActorCall[string] { return tt.StartCall(d, notes, "a", "x", "r") }
		first, second := retry(), retry()
		wantReply(t, first, "x")
		wantReply(t, second, "x")
		d.LoseState()
		wantFailure(t, tt.StartCall(d, notes, "a", "y", "r"), fault.RequestIDReused, "another message")
		other := mailbox.Message{ID: "a", User: "bob", RequestID: "r", Payload: []byte("b")}
		tt.SendRaw(d, notesMailbox, other.Record(), other.Record())
		d.Advance(50 * time.Second)

		d.Stop()
		waiting := retry()
		d.Advance(24 * time.Hour)
		d.Restart()
		wantReply(t, waiting, "x")

		wantReply(t, tt.StartCall(d, notes, "a", "z", "later"), "xbz")
		d.Advance(time.Second)
		equal(t, "rows of the info, the position and one request", systemRows(d), 4)
		wantReply(t, retry(), "xbzx")
	})
}

func systemRows(d *tt.Driver) int {
	return len(tt.StoreAll(d, topology.KV(mailbox.SystemStore(notes.Name), serde.Bytes, serde.Bytes)))
}

// Goal: a request id outlasts its retention while a retry waits in the actor's queue. Method: a slow message between the two.
func TestQueuedRetryKeepsItsRequestID(t *testing.T) {
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(2), actor.KeepRequests(time.Second)), takes(20*time.Second))
	tt.StartCall(d, notes, "a", "x", "r")
	callNotes(d, "a", "y")
	retry := tt.StartCall(d, notes, "a", "x", "r")
	d.Advance(30 * time.Second)
	tt.StartCall(d, notes, "b", "x", "later")
	wantReply(t, retry, "x")
}

// Goal: calls that arrive together share a commit, and a read shows state and timers. Method: the replies have no marker between them.
func TestCallsShareCommit(t *testing.T) {
	d := tt.New(t, notesTopology(t, failing(func(*textContext) error { return nil })))
	var records []record.Record
	for _, kind := range []mailbox.Kind{mailbox.Read, mailbox.Call, mailbox.Read} {
		records = append(records, (&mailbox.Message{Kind: kind, ID: "a", Payload: []byte("bad")}).Record())
	}
	tt.SendRaw(d, notesMailbox, records...)
	var got []mailbox.Reply
	for i, r := range tt.Read(d, topology.NewTopic(notesReplies, serde.String, serde.Bytes)) {
		reply, err := mailbox.DecodeReply(&record.Record{Value: r.Value, Headers: r.Headers})
		equal(t, "offset", []any{int(r.Offset), err}, []any{i, nil})
		got = append(got, reply)
	}
	timers := []mailbox.PendingTimer{{Name: "t", DueMs: d.Now().Add(time.Hour).UnixMilli()}}
	equal(t, "replies", got, []mailbox.Reply{{Status: mailbox.NoState}, {Payload: []byte("bad")}, {Payload: []byte("bad"), Timers: timers}})
}

// Goal: slow handlers run for different actors at once, up to the limit, and a busy actor takes turns with the others. Method: the
// driver's open calls.
func TestConcurrentAcrossActors(t *testing.T) {
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(2)), takes(time.Second))
	for i, id := range "aaabc" {
		tt.Send(d, input, string(id), strconv.Itoa(i))
	}
	var rounds []string
	for calls := d.Calls(); len(calls) > 0; calls = d.Calls() {
		rounds = append(rounds, "")
		for _, c := range calls {
			rounds[len(rounds)-1] += c.Key
		}
		d.Advance(time.Second)
	}
	equal(t, "rounds", rounds, []string{"ab", "ca", "a"})
	wantState(t, d, "a", "012")
	equal(t, "rows besides the info and the position", systemRows(d)-2, 0)
}

// Goal: attempts, backoff and timeout apply before the policy. Method: the start times of a handler that never ends in time.
func TestAttemptsBeforePolicy(t *testing.T) {
	var d *tt.Driver
	var started []time.Duration
	topo := notesTopology(t, appendText, actor.Concurrent(1), actor.Attempts(4), actor.Backoff(time.Second, 3*time.Second),
		actor.Timeout(10*time.Second), actor.OnError(topology.Skip.Always))
	d = tt.New(t, topo, tt.StartAt(longAgo), tt.CallTime(func(tt.Call) time.Duration {
		started = append(started, d.Now().Sub(longAgo)/time.Second)
		return time.Hour
	}))
	wantFailure(t, callNotes(d, "a", "x"), fault.ActorFailed, "deadline exceeded")
	equal(t, "seconds", started, []time.Duration{0, 11, 23, 36})
}

// Goal: a backlog shares rows, and survives crashes while parts of those finish. Method: three actors of different speeds with 600
// messages, which arrive at once.
func TestBacklogSharesRows(t *testing.T) {
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(3)), tt.CallTime(func(c tt.Call) time.Duration {
		return time.Duration(c.Key[0]-'0'+1) * 10 * time.Millisecond
	}))
	records, want := make([]topology.Record[string, string], 600), map[string]string{}
	for i := range records {
		records[i].Key, records[i].Value = strconv.Itoa(i%3), strconv.Itoa(i)
		want[records[i].Key] += records[i].Value
	}
	tt.SendBatch(d, input, records...)
	if rows := systemRows(d); rows < 3 || rows > 10 {
		t.Errorf("%d rows", rows)
	}
	for range 10 {
		d.Advance(777 * time.Millisecond)
		d.LoseState()
	}
	for id, state := range want {
		wantState(t, d, id, state)
	}
	equal(t, "rows besides the info and the position", systemRows(d)-2, 0)
}
