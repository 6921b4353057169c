package redis

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: a group without marks warns if it is ahead of the topic, and not after a plain upgrade.
// Method: the test reads the entries 1 to 3 of stream s as 0.3.0 does, and gives the task an offset and the records of its last run.
func TestUnmarkedGroup(t *testing.T) {
	for name, c := range map[string]struct {
		run           string // stream and entry of each record; -- is a hole
		age           time.Duration
		latest, idle  bool
		joined, warns bool
	}{
		"upgrade":              {run: "s1 s2 s3"},
		"upgrade, filtered":    {run: "s1 -- --"},
		"upgrade, idle stream": {run: "o4 o5"},
		"upgrade, expired":     {run: "--", age: 2 * defaultRetention},
		"upgrade, latest":      {latest: true, idle: true, joined: true},
		"copy":                 {run: "s1", warns: true},
		"copy, filtered":       {run: "s1 --", warns: true},
		"copy, idle stream":    {run: "o1", warns: true},
		"copy, expired":        {run: "--", warns: true},
		"copy, latest":         {latest: true, joined: true, warns: true},
		"new, latest":          {latest: true, warns: true},
	} {
		w, began := newWorld(t), time.Now().Add(-c.age).UnixMilli()
		for n := 1; n <= 3; n++ {
			w.do("XADD", "s", fmt.Sprint(began, "-", n), "n", n)
		}
		w.do("XGROUP", "CREATE", "s", "connect-test", map[bool]string{false: "0", true: "$"}[c.idle])
		w.do("XGROUP", "CREATECONSUMER", "s", "connect-test", "task-0")
		w.do("XREADGROUP", "GROUP", "connect-test", "task-0", "NOACK", "STREAMS", "s", ">")
		config, run, from := connect.Config{"streams": "s", "topic": "t"}, strings.Fields(c.run), map[string]connect.Position{}
		at := func(n int) connect.Position { return connect.Position{Where: "task-0", At: connect.Mark{2, uint64(n)}} }
		if c.latest {
			config["start"] = "latest"
		} else {
			from["task-0"] = at(len(run))
		}
		if c.joined {
			from["joined:s"] = connect.Position{Where: "joined:s", Note: "connect-test"}
		}
		s := Source().Source(w.task(Source(), config)).(*source)
		s.SetTail(func(_ context.Context, see func(connect.Position, []record.Header)) error {
			for i, r := range run {
				if id := fmt.Append(nil, began, "-", r[1:]); r != "--" {
					see(at(i+1), []record.Header{{Key: "redis.stream", Value: []byte(r[:1])}, {Key: "redis.id", Value: id}})
				}
			}
			return nil
		})
		if err := s.Open(t.Context(), connect.Resume{Positions: from}); err != nil || (s.Warnings() != nil) != c.warns {
			t.Errorf("%s: %v, %v", name, s.Warnings(), err)
		}
		_ = s.Close()
	}
}

// Goal: a source that cannot check its group says so. Method: a start without the permission, and one with it.
func TestUncheckedGroup(t *testing.T) {
	w := newWorld(t)
	defer w.do("ACL", "SETUSER", "default", "+@all")
	for i, allowed := range []string{"+xinfo|consumers", "+xinfo"} {
		w.do("ACL", "SETUSER", "default", "-xinfo", allowed)
		r := connecttest.Read(t, Source(), w.task(Source(), connect.Config{"streams": "s", "topic": "t"}), nil)
		if got := fmt.Sprint(r.Source.(*source).Warnings()); strings.Contains(got, "XINFO GROUPS") != (i == 0) {
			t.Errorf("%s: %s", allowed, got)
		}
	}
}
