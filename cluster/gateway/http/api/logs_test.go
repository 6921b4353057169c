//go:build node || integration

package api_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/topology"
)

// doubler fails at a record that is no number.
func doubler(t testing.TB, name string) *topology.Topology {
	b := topology.NewBuilder(name)
	numbers, doubled := topology.NewTopic[string, int64]("numbers", nil, nil), topology.NewTopic[string, int64]("doubled", nil, nil)
	topology.MapValues(topology.From(b, numbers), func(n int64) int64 { return 2 * n }).To(doubled)
	topo, err := b.Build()
	check(t, err)
	return topo
}

func (d testNode) sendNoNumber() {
	check(d.t, client.SendPairs(d.ctx, d.Client(), topology.NewTopic[string, string]("numbers", nil, nil), client.P("k", "two")))
}

func isRejectedRecord(l logbuffer.Line) bool { return l.Message == "record refused" && l.Task == "0_0" }

// Goal: a node without a logger tells what it and its tasks have logged, as much as is asked for. Method: an application that
// fails, lines of the program's own, and a request for each parameter, good and bad.
func TestLogsOfAMember(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{DefaultPartitions: 1})
	d.sendNoNumber()
	if d.Run(d.ctx, doubler(t, "doubler")) == nil {
		t.Fatal("the application has not failed")
	}
	if lines := d.logLines("app=doubler"); !slices.ContainsFunc(lines, isRejectedRecord) || lines[0].Member != d.ID() {
		t.Errorf("of the application: %+v", lines)
	}
	log := d.Logger().With("app", "shop")
	log.Info("one", "colour", "Red")
	log.Warn("two", "mark", 1)
	log.Error("three", "mark", 1)
	d.Logger().Info("four", "connector", "shop", "mark", 1)
	for query, want := range map[string]string{
		"app=shop": "one,two,three", "app=shop&level=warn": "two,three", "app=shop&limit=1": "three", "app=shop&limit=0": "",
		"contains=colour%3Dred": "one", "contains=member+ready&member=1": "member ready", "app=sho": "", "connector=shop": "four",
		"app=shop&since=1h": "one,two,three", "since=2999-01-01T00:00:00+01:00": "", "contains=mark%3D1&limit=2": "three,four",
	} {
		if got := d.says(query); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{
		"level=loud", "limit=-1", "limit=10001", "since=yesterday", "member=x", "app=a&connector=b", "contains=" + strings.Repeat("x", 2000),
	} {
		if status, body := d.get("/api/v1/logs?" + query); status != http.StatusBadRequest || !strings.Contains(body, `"hint"`) {
			t.Errorf("%.40s: %d %s", query, status, body)
		}
	}
	if status, body := d.get("/api/v1/logs?member=7"); status != http.StatusNotFound {
		t.Errorf("of no member: %d %s", status, body)
	}
	next := d.followLogs("app=shop&limit=0&follow")
	log.Info("five")
	if l, _ := next(); l.Message != "five" {
		t.Errorf("who follows gets %+v", l)
	}
	check(t, d.Close())
	if l, ok := next(); ok {
		t.Errorf("after Close: %+v", l)
	}
}

// Goal: any node tells the metrics of all and their lines, once each, and names one that has stopped.
// Method: three nodes over loopback; one is followed while all log, and the third is closed.
func TestACluster(t *testing.T) {
	t.Parallel()
	first := open(t, cluster.Config{Link: "127.0.0.1:0"})
	joins := cluster.Config{Link: "127.0.0.1:0", Join: []string{first.LinkAddr().String()}}
	all := []testNode{first, start(t, joins), start(t, joins)}
	say := func(message string, members ...testNode) {
		for _, d := range members {
			d.Logger().Info(message, "app", "shop")
		}
	}
	say("a", all...)
	first.eventually("a line of each", func() bool { return first.says("app=shop") == "a,a,a" })
	if lines := first.logLines("app=shop&member=2"); len(lines) != 1 || lines[0].Member != 2 {
		t.Errorf("of member 2: %+v", lines)
	}
	next := first.followLogs("app=shop&follow")
	expect := func(message string, members int) {
		t.Helper()
		for seen := map[uint64]bool{}; len(seen) < members; {
			switch l, _ := next(); {
			case l.Message == message && !seen[uint64(l.Member)]:
				seen[uint64(l.Member)] = true
			case l.Message != unresponsiveNode: // a machine under load may make any node late
				t.Fatalf("got %+v, want %q", l, message)
			}
		}
	}
	expect("a", 3)
	say("b", all...)
	expect("b", 3)
	told := func(want ...float64) {
		first.eventually("the metrics of all that are there", func() bool {
			m, same := first.scrape(), true
			for i, d := range all {
				up, named := m[fmt.Sprintf("millstream_cluster_member_up{member=%d}", d.ID())]
				same = same && named && up == want[i] && m[fmt.Sprintf("millstream_member_ready{member=%d}", d.ID())] == want[i]
			}
			return same
		})
	}
	told(1, 1, 1)
	check(t, all[2].Close())
	told(1, 1, 0)
	say("c", all[:2]...)
	expect("c", 2)
	first.eventually("the lines of two, and a word of the third", func() bool {
		lines := first.logLines("app=shop")
		return len(lines) == 7 && lines[6].Message == unresponsiveNode && lines[6].Member == all[2].ID() && lines[6].Level.String() == "WARN"
	})
}

const unresponsiveNode = "node did not return its log lines"
