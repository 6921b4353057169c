package mongodb_test

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// idle reads until the source offset has the token of an idle stream, which names no event.
func (d database) idle(r *connecttest.Reading) {
	token := func() string {
		var note struct{ Token string }
		d.must(nil, json.Unmarshal([]byte(r.Positions[d.Name()].Note), &note))
		return note.Token
	}
	was := token()
	harness.Await(d.t, time.Minute, func() bool {
		d.insert("other", `{}`)
		records, err := r.Read(d.t.Context())
		d.must(nil, err)
		for _, next := range records {
			r.Positions[d.Name()] = next.Position
		}
		return token() != was
	}, "a heartbeat")
}

// wentBack expects the failure before any record.
func wentBack(t *testing.T, what string, s connect.Source, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for records := []connect.Record(nil); err == nil && (len(records) == 0 || records[0].Topic == ""); {
		records, err = s.Read(ctx)
	}
	if what == "running" && err != nil && strings.Contains(err.Error(), "connection") {
		t.Log("the driver has not resumed, so the next task attempt checks: ", err)
	} else if !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), "went back") {
		t.Errorf("%s: got %v, want a fatal error", what, err)
	}
}

// Goal: a source with an idle resume token fails if the server has lost what it has read, and not after a crash.
// Method: the data directory is copied and put back. The lost document was read from the stream or by a copy; one source keeps running.
func TestRewind(t *testing.T) {
	d := database{mongoserver.New(t), t} // not parallel, since it restarts the server
	c, ofQuiet := connect.Config{"collection": "c"}, connect.Config{"collection": "quiet"}
	streamed, quiet := d.begin(c), d.begin(ofQuiet)
	d.insert("c", `{"_id":1}`)
	d.insert("quiet", `{"_id":1}`)
	streamed.Next(1)
	quiet.Next(1)
	copied := d.begin(c)
	copied.Next(1)
	d.idle(streamed)

	d.Crash(t, "cp -a data saved")
	streamed, copied = d.restart(streamed, c, nil), d.restart(copied, c, nil)
	d.insert("c", `{"_id":2}`)
	for _, r := range []*connecttest.Reading{streamed, copied} {
		equal(t, asJSON(r.Next(1)[0].Key), `{"_id":2}`)
	}
	copied = d.begin(c)
	copied.Next(2)
	d.idle(streamed)
	quiet = d.restart(quiet, ofQuiet, nil)
	d.idle(quiet)
	task, now := d.task(source, c), time.Now()
	task.Now = func() time.Time { return now } // without heartbeats, only the stream meets the broken connection, and the driver resumes it
	var down sync.RWMutex                      // a refused connection would end the task attempt
	dial := task.Dial
	task.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		down.RLock()
		defer down.RUnlock()
		return dial(ctx, network, address)
	}
	running := connecttest.Read(t, source, task, streamed.Positions)
	d.must(running.Read(t.Context()))

	func() {
		down.Lock()
		defer down.Unlock()
		d.Crash(t, "rm -rf data && mv saved data")
	}()
	d.insert("c", `{"_id":3}`)
	wentBack(t, "running", running.Source, nil)
	for what, r := range map[string]*connecttest.Reading{"streamed": streamed, "copied": copied} {
		s := source.Source(d.task(source, c))
		wentBack(t, what, s, s.Open(t.Context(), connect.Resume{Positions: r.Positions}))
		d.must(nil, s.Close())
	}
	d.insert("quiet", `{"_id":2}`)
	comes(t, d.restart(quiet, ofQuiet, nil), `quiet c{"_id":2}{"_id":2}`)
}

// Goal: a copy depends on no write that a failover may roll back. Method: it follows a write that has not waited for the journal, and
// which therefore is not majority-committed for a moment.
func TestCopyNotesCommittedWrite(t *testing.T) {
	d := database{mongoserver.New(t), t}
	d.insert("c", `{"_id":1}`)
	other := d.Collection("other", options.Collection().SetWriteConcern(writeconcern.W1()))
	for range 5 {
		r := d.begin(connect.Config{"collection": "c"})
		d.must(other.InsertOne(t.Context(), bson.M{}))
		var note struct {
			Read struct{ Write bson.Timestamp }
		}
		d.must(nil, json.Unmarshal([]byte(r.Next(1)[0].Position.Note), &note))
		hello, err := d.RunCommand(t.Context(), bson.M{"hello": 1}).Raw()
		d.must(nil, err)
		var committed bson.Timestamp
		committed.T, committed.I = hello.Lookup("lastWrite", "majorityOpTime", "ts").Timestamp()
		if noted := note.Read.Write; noted.IsZero() || noted.After(committed) {
			t.Fatalf("%v is noted, and %v is committed", noted, committed)
		}
	}
}
