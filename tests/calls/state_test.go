//go:build integration

package calls

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: a read never misses the call before it, although replies are visible before rows are. Method: many rounds, in process.
func TestReadFollowsReply(t *testing.T) {
	m := startNode(t)
	counter.Run(t, app, m)
	var callers sync.WaitGroup
	for id := range strings.SplitSeq("abcdefgh", "") {
		callers.Go(func() {
			for range 200 {
				reply, callErr := actor.Call(t.Context(), m, app, counter.Type, id, counter.Change{Add: 1})
				state, _, err := actor.State(t.Context(), m, app, counter.Type, id)
				if callErr != nil || err != nil || state != reply {
					t.Errorf("the reply is %v (%v), and then the state %v (%v)", reply, callErr, state, err)
					return
				}
			}
		})
	}
	callers.Wait()
}

// Goal: the pages of a list have each actor with the prefix once, with its own timers. Method: limits that end pages anywhere, and
// states that end them by their size, over HTTP.
func TestList(t *testing.T) {
	m := startNode(t)
	counter.Run(t, app, m)
	want := map[string]string{}
	for i := range 120 {
		id, change := fmt.Sprint([]string{"a", "b", "c"}[i%3], i), counter.Change{Add: 1, Pad: i % 2 * 100_000}
		if i%5 < 2 {
			change.Timer = "of " + id
		}
		_, err := actor.Call(t.Context(), m, app, counter.Type, id, change)
		if check(t, err); id[0] == 'b' {
			want[id] = "listed" + change.Timer
		}
	}
	client := routertest.Client(t, "http://"+m.HTTPAddr(), nil)
	for _, limit := range []int{1, 7, 1000} {
		got := map[string]string{}
		for cursor, more := "", true; more; more = cursor != "" {
			var page struct {
				Actors []call.SnapshotJSON
				Cursor string
			}
			query := fmt.Sprintf("?prefix=b&limit=%d&cursor=%s", limit, cursor)
			response, err := client.Get("http://" + m.HTTPAddr() + "/api/v1/virtual-actors/" + app + "/counter" + query)
			check(t, err)
			check(t, json.NewDecoder(response.Body).Decode(&page))
			if check(t, response.Body.Close()); len(page.Actors) > min(limit, len(want)-1) {
				t.Errorf("limit %d: a page has %d actors", limit, len(page.Actors))
			}
			for _, a := range page.Actors {
				got[a.ID] += "listed"
				for _, timer := range a.Timers {
					got[a.ID] += timer.Name
				}
			}
			cursor = page.Cursor
		}
		if !maps.Equal(got, want) {
			t.Errorf("limit %d: got %v, want %v", limit, got, want)
		}
	}
}
