//go:build node || integration

package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/observe/live"
)

// rig is a node with helpers for the live feed.
type rig struct{ testNode }

func startLive(t testing.TB, change func(*cluster.Config)) *rig {
	t.Helper()
	c := cluster.Defaults()
	c.GroupRebalanceDelay = time.Millisecond
	if change != nil {
		change(&c)
	}
	if c.Security.AdminPassword != "" {
		return (&rig{start(t, c)}).as("admin", c.Security.AdminPassword)
	}
	return &rig{open(t, c)}
}

// as is the rig for another user.
func (r *rig) as(user, password string) *rig {
	way := &http.Transport{}
	r.t.Cleanup(way.CloseIdleConnections)
	other := *r
	other.http = routertest.Client(r.t, r.base, login{way, user, password})
	return &other
}

func (r *rig) open(path, accept string) *http.Response {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	r.t.Cleanup(cancel)
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.HTTPAddr()+"/api/v1/"+path, nil)
	check(r.t, err)
	q.Header.Set("Accept", accept)
	a, err := r.http.Do(q)
	check(r.t, err)
	r.t.Cleanup(func() { _ = a.Body.Close() })
	return a
}

func (r *rig) get(path string, status int, into any) {
	r.t.Helper()
	a := r.open(path, "application/json")
	body, err := io.ReadAll(a.Body)
	if check(r.t, err); a.StatusCode != status {
		r.t.Fatalf("GET %s: %s %s", path, a.Status, body)
	}
	if into != nil {
		check(r.t, json.Unmarshal(body, into))
	}
}

func (r *rig) topic(name string, partitions, replicas int) {
	r.t.Helper()
	_, err := r.Client().CreateTopic(r.t.Context(), client.NewTopic{Name: name, Partitions: partitions, Replicas: replicas})
	check(r.t, err)
}

// again does something a hundred times a second, until the test ends. Errors show in what the test waits for.
func (r *rig) again(do func(context.Context)) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var doing sync.WaitGroup
	doing.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			do(ctx)
		}
	})
	r.t.Cleanup(func() {
		cancel()
		doing.Wait()
	})
}

func (r *rig) writeAlways(c *client.Client, topic string) {
	r.again(func(ctx context.Context) { _, _ = c.Produce(ctx, client.Record{Topic: topic, Value: []byte("tea")}) })
}

// viewer follows the feed as a page does.
type viewer struct {
	t     testing.TB
	lines *bufio.Reader
	state any
}

func (r *rig) view() *viewer {
	r.t.Helper()
	a := r.open("live", "text/event-stream")
	if a.StatusCode != http.StatusOK {
		r.t.Fatalf("the feed: %s", a.Status)
	}
	return &viewer{t: r.t, lines: bufio.NewReader(a.Body)}
}

// next is the next event; data is "" at the end of the stream.
func (v *viewer) next() (name, data string) {
	for {
		line, err := v.lines.ReadString('\n')
		if is, ok := strings.CutPrefix(line, "event: "); ok {
			name = strings.TrimSpace(is)
		}
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			return name, data
		}
		if err != nil {
			return "", ""
		}
	}
}

// until applies events until each fact has held once, and returns the last state.
func (v *viewer) until(facts map[string]func(live.State) bool) (s live.State) {
	v.t.Helper()
	var whole []byte
	for len(facts) > 0 {
		name, data := v.next()
		if name != "snapshot" && (name != "change" || v.state == nil) {
			for what := range facts {
				v.t.Errorf("never: %s", what)
			}
			v.t.Fatalf("event %q %s after %s", name, data, whole)
		}
		var patch any
		if check(v.t, json.Unmarshal([]byte(data), &patch)); name == "snapshot" {
			v.state = nil
		}
		v.state, s = merge(v.state, patch), live.State{}
		whole, _ = json.Marshal(v.state)
		check(v.t, json.Unmarshal(whole, &s))
		for what, holds := range facts {
			if holds(s) {
				delete(facts, what)
			}
		}
	}
	return s
}

// end reads to the end of the stream, and returns its last event.
func (v *viewer) end() (last string) {
	for _, data := v.next(); data != ""; _, data = v.next() {
		last = data
	}
	return last
}

// merge is RFC 7386.
func merge(target, patch any) any {
	members, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	into, ok := target.(map[string]any)
	if !ok {
		into = map[string]any{}
	}
	for name, value := range members {
		if into[name] = merge(into[name], value); value == nil {
			delete(into, name)
		}
	}
	return into
}
