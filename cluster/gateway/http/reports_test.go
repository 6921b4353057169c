package http

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// reporter is a port that knows a group and an application, both with an awkward name, and who asked last.
type reporter struct {
	broker.Port
	mu  sync.Mutex
	who broker.Who
}

const known = "a/b ?"

func (r *reporter) met(who broker.Who) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.who = who
}

func (r *reporter) Damage(who broker.Who) broker.DamageReport {
	r.met(who)
	return broker.DamageReport{
		Lost: []broker.LostClass{}, ReadOnly: []broker.ReadOnlyPartition{},
		Ranges: []broker.DamagedRange{{Topic: "t", From: 1, To: 2, First: 3, Last: 4, Err: "torn", Replica: 9}},
	}
}

func (r *reporter) InspectGroup(ctx context.Context, who broker.Who, name string) (broker.GroupReport, error) {
	r.met(who)
	if _, ok := ctx.Deadline(); !ok {
		return broker.GroupReport{}, fault.New(fault.Unknown, "the question has no deadline")
	}
	if name != known {
		return broker.GroupReport{}, fault.New(fault.GroupIDNotFound, "group %q does not exist", name).WithHint("look")
	}
	return broker.GroupReport{Name: name, Generation: 3}, nil
}

func (r *reporter) Apps(who broker.Who) []app.Report {
	r.met(who)
	return []app.Report{{Name: known}}
}

func (r *reporter) App(who broker.Who, name string) (app.Report, error) {
	r.met(who)
	if name != known {
		return app.Report{}, fault.New(fault.UnknownApp, "application %q does not run", name)
	}
	return app.Report{Name: name}, nil
}

// documents are the paths behind which the port stands, with what it answers there, without spaces.
var documents = map[string]string{
	"/damage": `{"lost":[],"read_only":[],"ranges":[{"topic":"t","partition":0,"from":1,"to":2,"first_index":3,` +
		`"last_index":4,"error":"torn"}],"unlisted":0}`,
	"/groups/a%2Fb%20%3F": `{"name":"a/b?","state":"","type":"","protocol":"","generation":3,"members":0,` +
		`"assignments":null,"positions":0,"journal":null}`,
	"/apps":             "[" + emptyReport + "]",
	"/apps/a%2Fb%20%3F": emptyReport,
}

// Goal: what the port reports is told as JSON, by a name whatever that holds; the port learns the caller; an error has its status
// and its words. Method: a port that knows one of each.
func TestReports(t *testing.T) {
	port := &reporter{}
	d := openBefore(t, port, Options{})
	for path, want := range documents {
		port.met(broker.Who{})
		code, text := d.get(path, "User-Agent: auditor")
		if code != 200 || strings.Join(strings.Fields(text), "") != want {
			t.Errorf("%s: %d %s", path, code, text)
		}
		port.mu.Lock()
		if who := port.who; who.ClientID != "auditor" || !strings.HasPrefix(who.Remote, "127.0.0.1:") {
			t.Errorf("%s: asked by %+v", path, who)
		}
		port.mu.Unlock()
	}
	for path, want := range map[string]string{
		"/groups/other": `group "other" does not exist; look`, "/apps/other": `application "other" does not run`,
		"/groups/": "404 page not found",
	} {
		if code, text := d.get(path); code != 404 || text != want+"\n" {
			t.Errorf("%s: %d %q", path, code, text)
		}
	}
}

// Goal: a node that starts says so where its port is asked for, and answers all else. Method: a listener without a port.
func TestReportsOfAStartingMember(t *testing.T) {
	d := open(t, Options{})
	for path := range documents {
		if code, text := d.get(path); code != 503 || !strings.Contains(text, "the node is starting; try again") {
			t.Errorf("%s: %d %q", path, code, text)
		}
	}
	if code, _ := d.get("/healthz"); code != 200 {
		t.Errorf("health: %d", code)
	}
}

const emptyReport = `{"name":"a/b?","paused":false,"tasks":null,"usage":{"cpu_seconds":0,"memory_bytes":0,"disk_bytes":0},` +
	`"operators":null,"inputs":null,"outputs":null}`
