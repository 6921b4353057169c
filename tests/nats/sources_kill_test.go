//go:build integration

package nats

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

// copyingLoad publishes numbered messages to the stream "load", each until it is acknowledged. Every copy takes a sequence, so the last
// sequence of a stream counts its copies, also the removed ones.
type copyingLoad struct {
	publishingLoad
	sent atomic.Int64
}

var copyingStreams = []settings{
	{Name: "mirror", Mirror: &source{Name: "load"}},
	{Name: "whole", Sources: []*source{{Name: "load"}}},
	{Name: "newest", Sources: []*source{{Name: "load"}}, MaxMsgs: 1},
	{Name: "purged", Sources: []*source{{Name: "load"}}},
	{Name: "brief", Sources: []*source{{Name: "load"}}, MaxAge: 100 * time.Millisecond},
	{Name: "keyed", MaxMsgsPerSubject: 1, Sources: []*source{
		{Name: "load", FilterSubject: "load.0"}, {Name: "load", FilterSubject: "load.1"},
	}},
}

func newCopyingLoad(t *testing.T, m *nodes) *copyingLoad {
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	l := &copyingLoad{publishingLoad: publishingLoad{load: newLoad(t, m)}}
	for _, c := range copyingStreams {
		l.retry(c.Name, func(ctx context.Context) error { _, err := l.js.CreateStream(ctx, c); return err })
	}
	return l
}

// during publishes and purges while do runs.
func (l *copyingLoad) during(do func()) {
	var stopping atomic.Bool
	var writers sync.WaitGroup
	running, abort := context.WithCancel(l.t.Context())
	defer func() { abort(); writers.Wait() }()
	writers.Go(func() {
		for isStored := true; running.Err() == nil && (!stopping.Load() || !isStored); {
			n := l.sent.Load()
			ctx, cancel := context.WithTimeout(running, requestTimeout)
			_, err := l.js.Publish(ctx, fmt.Sprint("load.", n%2), fmt.Append(nil, n), jetstream.WithMsgID(fmt.Sprint(n)))
			cancel()
			if isStored = err == nil; isStored {
				l.sent.Add(1)
			} else {
				_ = backoff.Sleep(running, pace)
			}
		}
	})
	writers.Go(func() {
		for !stopping.Load() && backoff.Sleep(running, pace) == nil {
			_, _ = l.js.Conn().Request("$JS.API.STREAM.PURGE.purged", nil, requestTimeout)
		}
	})
	do()
	stopping.Store(true)
	writers.Wait()
}

func (l *copyingLoad) awaitMessages() {
	from := l.sent.Load()
	harness.Await(l.t, limit, func() bool { return l.sent.Load() > from+100 }, "more messages")
}

// inOrder reports whether records are the first numbers.
func inOrder(records []client.Record) bool {
	for i, r := range records {
		if string(r.Value) != strconv.Itoa(i) {
			return false
		}
	}
	return true
}

// check compares the copies with the n messages of the origin.
func (l *copyingLoad) check(n int64) {
	for _, c := range copyingStreams {
		l.retry("the copies in "+c.Name, func(ctx context.Context) error {
			s, err := l.js.Stream(ctx, c.Name)
			if err != nil {
				return err
			}
			info := s.CachedInfo()
			for _, origin := range append(info.Sources, info.Mirror) {
				if origin != nil && (int64(origin.Seq) < n-1 || origin.Lag > 0 || origin.Error != nil) {
					return fmt.Errorf("%+v", *origin)
				}
			}
			if int64(info.State.LastSeq) != n {
				return fmt.Errorf("%d copies of %d messages", info.State.LastSeq, n)
			}
			return nil
		})
	}
	for _, topic := range []string{"mirror", "whole"} {
		if records := l.records(topic, n); !inOrder(records) || inOrder(slices.Concat(records[:2], records[1:])) {
			l.t.Errorf("%s is out of order, or the control is not", topic)
		}
	}
}

// Goal: under kills and planned changes of leader, each message is copied once, also into streams that remove their copies. Method: a
// publisher keeps running while three nodes are killed and stopped in turn.
func TestCopyingUnderKills(t *testing.T) {
	t.Parallel()
	m := newNodes(t, 3)
	l := newCopyingLoad(t, m)
	l.during(func() {
		for round := range max(*kills, 6) {
			l.awaitMessages()
			if victim := m.servers[round%3]; round/3%2 == 0 {
				victim.Kill()
			} else {
				victim.Stop()
			}
			l.awaitMessages()
			if err := m.start(round % 3); err != nil {
				t.Fatal(err)
			}
		}
	})
	l.check(l.sent.Load())
}

// Goal: a restored cluster continues to copy where its backup was cut. Method: a backup under that load, restored into a new folder.
func TestCopyingAfterRestore(t *testing.T) {
	t.Parallel()
	m, backups := newNodes(t, 1), t.TempDir()
	m.try = func(int) (*harness.Server, error) {
		return harness.TryServer(t, m.dirs[0], "--nats-listen", m.addresses[0], "--backup-url", backups)
	}
	run := func(words ...string) {
		cmd := exec.CommandContext(t.Context(), harness.Binary(t), words...)
		cmd.Env = []string{"XDG_CONFIG_HOME=" + t.TempDir()}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", words, err, out)
		}
	}
	l := newCopyingLoad(t, m)
	l.during(func() {
		l.awaitMessages()
		run("backup", "create", "--http", m.servers[0].HTTP())
	})
	m.servers[0].Kill()
	m.dirs[0] = filepath.Join(t.TempDir(), "restored")
	run("backup", "restore", backups, "--data", m.dirs[0])
	if err := m.start(0); err != nil {
		t.Fatal(err)
	}
	l.retry("the origin", func(ctx context.Context) error {
		s, err := l.js.Stream(ctx, "load")
		if err == nil {
			l.sent.Store(int64(s.CachedInfo().State.LastSeq))
		}
		return err
	})
	l.during(l.awaitMessages)
	l.check(l.sent.Load())
}
