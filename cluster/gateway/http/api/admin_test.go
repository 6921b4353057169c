//go:build node || integration

package api_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a group is shown with its lag, and reset only without members and only when that is asked for. Method: a group whose name
// has a slash is given offsets, moved, joined and deleted.
func TestGroups(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	const group, reset = "groups/a%2Fb", "POST groups/a%2Fb/reset"
	d.want(200, `{"groups":[]}`, "GET groups", "")
	d.want(201, "", "POST topics", `{"name":"t","partitions":2,"configs":{"retention.ms":-1}}`)
	d.want(200, "", "POST topics/t/records?partition=0", numbered(9, `{"value":1,"timestamp_ms":170000000%d000}`), lines)
	d.want(404, "GROUP_ID_NOT_FOUND", reset, `{"to":"earliest"}`)
	d.want(200, `{"done":false,"offsets":[{"topic":"t","partition":0,"from":-1,"to":4},{"topic":"t","partition":1,"from":-1,"to":0}]}`,
		reset, `{"to":"4","topic":"t"}`)
	d.want(404, "GROUP_ID_NOT_FOUND", "GET "+group, "")
	d.want(200, `"done":true`, reset, `{"to":4,"topic":"t","partitions":[0,0],"execute":true}`)
	for to, want := range map[string]string{
		"earliest": "0", "latest": "9", "99": "9", "+2": "6", "-1": "3", "-99": "0", "+9223372036854775807": "9", "2023-11-14T22:13:27Z": "7",
	} {
		d.want(200, `"offsets":[{"topic":"t","partition":0,"from":4,"to":`+want+`}]`, reset, `{"to":"`+to+`"}`)
	}
	d.want(400, "not an offset", reset, `{}`)
	d.want(400, "no topic", reset, `{"to":"0","partitions":[0]}`)
	d.want(404, "no partition 2", reset, `{"to":"0","topic":"t","partitions":[2]}`)
	d.want(200, `"lag":5,"offsets":[{"topic":"t","partition":0,"committed":4,"end":9,"lag":5,"member":""}]`, "GET "+group, "")
	d.want(200, `"name":"a/b","state":"Empty"`, "GET groups", "")

	g, err := d.Client().Group(d.ctx, "a/b", []string{"t"})
	check(t, err)
	_, err = g.Poll(d.ctx)
	check(t, err)
	id, _ := g.Member()
	d.until(`"partition":1,"committed":-1,"end":0,"lag":0,"member":"`+id, "GET "+group)
	d.want(409, "GROUP_IS_NOT_EMPTY", reset, `{"to":"earliest","execute":true}`)
	d.want(409, "GROUP_IS_NOT_EMPTY", "DELETE "+group, "")
	check(t, g.Leave())
	d.want(204, "", "DELETE "+group, "")
	d.want(404, "GROUP_ID_NOT_FOUND", "DELETE "+group, "")
}

// run has the application shop count the records of the topic in: by key, by minute and by session.
func (d testNode) run() (stop func()) {
	b := topology.NewBuilder("shop")
	in := topology.From(b, topology.NewTopic("in", serde.String, serde.String)).GroupByKey()
	in.Count(topology.KV("all", serde.String, serde.Int64))
	topology.CountWindowed(in, topology.Tumbling(time.Minute), topology.WindowKV("minutes", serde.String, serde.Int64))
	topology.CountSessions(in, topology.Sessions(time.Minute), topology.SessionKV("visits", serde.String, serde.Int64))
	topo, err := b.Build()
	check(d.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx, topo) }()
	stop = sync.OnceFunc(func() {
		cancel()
		check(d.t, <-ended)
	})
	d.t.Cleanup(stop)
	return stop
}

// keys goes through all responses of a query of rows.
func (d testNode) keys(query string) string {
	d.t.Helper()
	var all []string
	for cursor := ""; ; {
		var page struct {
			Rows   []struct{ Key string }
			Cursor string
		}
		check(d.t, json.Unmarshal([]byte(d.want(200, "", "GET apps/shop/stores/"+query+"&cursor="+cursor, "")), &page))
		for _, r := range page.Rows {
			all = append(all, r.Key)
		}
		if cursor = page.Cursor; cursor == "" || len(all) > 100 {
			slices.Sort(all)
			return strings.Join(all, " ")
		}
	}
}

// Goal: an application is shown, queried page by page, paused and reset. Method: one with a store of each kind.
func TestApplications(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{CommitInterval: 20 * time.Millisecond})
	d.want(200, `{"apps":[]}`, "GET apps", "")
	d.want(201, "", "POST topics", `{"name":"in","partitions":3}`)
	d.want(200, "", "POST topics/in/records", numbered(12, `{"key":"k%d","value":"x"}`), lines)
	stop := d.run()
	d.until(`"tasks":3,"running":3`, "GET apps")
	d.until(`"lag_records":0,"subtopologies"`, "GET apps/shop")
	d.until(`"rows":12`, "GET apps/shop?rows")
	for _, store := range []string{"all", "minutes", "visits"} {
		for query, want := range map[string]string{
			"limit=1": "k0 k1 k10 k11 k2 k3 k4 k5 k6 k7 k8 k9", "limit=2&prefix=k1": "k1 k10 k11", "key=k3": "k3", "key=none": "",
		} {
			if got := d.keys(store + "/rows?" + query); got != want {
				t.Errorf("%s %s: %s, want %s", store, query, got, want)
			}
		}
	}
	if got := d.keys("all/rows?from=k7&to=k9&limit=1") + d.keys("minutes/rows?until=-1h"); got != "k7 k8" {
		t.Errorf("between bounds: %s", got)
	}
	const stores = "GET apps/shop/stores/"
	d.want(200, `{"key":"k3","value":"1",`, stores+"all/rows?key=k3", "")
	d.want(200, `"window_end_ms":`, stores+"minutes/rows?since=-1h", "")
	d.want(404, "UNKNOWN_STORE", stores+"none/rows", "")
	for _, query := range []string{
		"all/rows?cursor=x", "all/rows?key=a&to=b", "all/rows?since=-1h", "minutes/rows?from=a", "minutes/rows?since=x",
	} {
		d.want(400, "INVALID_REQUEST", stores+query, "")
	}
	d.want(204, "", "POST apps/shop/pause", "")
	d.want(200, `"state":"paused"`, "GET apps", "")
	d.want(204, "", "POST apps/shop/resume", "")
	d.want(409, "", "POST apps/shop/reset", `{"execute":true}`)
	stop()
	d.want(200, `"lag":0`, "GET groups/shop", "")
	d.want(409, "offsets of an application", "POST groups/shop/reset", `{"to":"earliest"}`)
	d.want(200, `"done":false`, "POST apps/shop/reset", "")
	d.want(200, `"done":true`, "POST apps/shop/reset", `{"execute":true}`)
	d.want(404, "UNKNOWN_APPLICATION", "GET apps/shop", "")
}

// Goal: any node answers for the whole cluster, and writes go on when a leader goes. Method: three nodes. Each is asked about a
// topic whose partitions have one replica, and about groups; then one closes under a topic of three replicas.
func TestAnyMember(t *testing.T) {
	t.Parallel()
	first := open(t, cluster.Config{Link: "127.0.0.1:0"})
	joins := cluster.Config{Link: "127.0.0.1:0", Join: []string{first.LinkAddr().String()}}
	all := []testNode{first, open(t, joins), open(t, joins)}
	for _, d := range all {
		d.until(`"id":3`, "GET cluster")
	}
	all[1].want(201, `"leader":3`, "POST topics", `{"name":"t","partitions":3,"replicas":1}`)
	all[2].want(200, `"value":"5000000"`, "PATCH topics/t", `{"configs":{"retention.ms":"5000000"}}`)
	all[2].want(201, "", "POST topics", `{"name":"kept","partitions":3,"replicas":3}`)
	for _, d := range all {
		d.until(`"kept"`, "GET topics")
		d.want(200, "", "POST topics/t/records", numbered(3, `{"value":"x","partition":%d}`), lines)
	}
	all[1].want(200, "", "POST groups/g/reset", `{"to":"1","topic":"t","execute":true}`)
	for _, d := range all {
		d.finds("x x x x x x", "topics/t/records?from=-2")
		d.want(200, `"lag":6`, "GET groups/g", "")
		d.want(200, `"name":"g"`, "GET groups", "")
	}
	next := first.follow("topics/kept/records?follow")
	for round, value := range []string{"before", "after"} {
		if round == 1 {
			check(t, all[2].Close())
		}
		all[1].want(200, "", "POST topics/kept/records", numbered(3, `{"value":"`+value+`","partition":%d}`), lines)
		for range 3 {
			if l := next(); l.Value != value || l.Offset != round {
				t.Errorf("%s a member has gone: %+v", value, l)
			}
		}
	}
	first.until(`"what":"it `, "GET cluster")
}
