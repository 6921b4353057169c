//go:build integration

package connect

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// A list that grows and is paged by a cursor becomes a topic, and that is posted to a server which is sometimes busy.
var _ = scenario("http", func(t *testing.T, w *world) {
	var n, posts atomic.Int64
	var mu sync.Mutex
	var arrived []int
	type item struct{ N int }
	other := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		items := []item{}
		if r.Method == http.MethodGet {
			after, _ := strconv.Atoi(r.URL.Query().Get("after"))
			for i := after + 1; i < int(n.Load()) && len(items) < 100; i++ {
				items = append(items, item{i})
			}
			_ = json.NewEncoder(out).Encode(items)
			return
		}
		if posts.Add(1)%50 == 0 || json.NewDecoder(r.Body).Decode(&items) != nil {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, it := range items {
			arrived = append(arrived, it.N)
		}
	}))
	t.Cleanup(other.Close)
	w.topic(t, "http-items")
	w.underKills(t, func(int) { n.Add(20) },
		settings{
			"name": "http-source", "connector.class": "http-source", "topic": "http-items", "url": other.URL + "?after=-1", "key.pointer": "/N",
			"cursor.mode": "record", "cursor.pointer": "/N", "cursor.parameter": "after", "poll.interval.ms": "50",
		},
		settings{
			"name": "http-sink", "connector.class": "http-sink", "topics": "http-items", "url": other.URL, "batch.size": "100", "tasks.max": "2",
		})
	atLeastOnce(t, int(n.Load()), func() []int {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(arrived)
	})
})

// A request that the webhook answered with 200 is in its topic. The sender retries the others.
var _ = scenario("webhook", func(t *testing.T, w *world) {
	n := 0
	client := http.Client{Timeout: timeLimit}
	send := func() bool {
		body := fmt.Sprintf("[%d,%d,%d]", n, n+1, n+2)
		r, _ := http.NewRequest("POST", "http://"+w.http+"/connectors/webhook/webhook", strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer a secret of the test")
		a, err := client.Do(r)
		if err != nil || a.Body.Close() != nil || a.StatusCode != http.StatusOK {
			return false
		}
		n += 3
		return true
	}
	w.underKills(t, func(int) { send() },
		settings{"name": "webhook", "connector.class": "webhook", "topic": "webhook", "secret": "a secret of the test"})
	await(t, send, "the last request to be taken")
	atLeastOnce(t, n, func() []int { return w.numbers(t, "webhook", n) })
})
