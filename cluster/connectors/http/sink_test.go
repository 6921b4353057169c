package http

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	nethttp "net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// batch makes records of key=JSON. An empty key is null.
func batch(t *testing.T, pairs ...string) (all []connect.Record) {
	for i, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		tree, err := data.ParseJSON([]byte(value))
		if err != nil {
			t.Fatal(err)
		}
		place := connect.Place{Partition: connect.Partition{Topic: "in", Number: 2}, Offset: record.Offset(i)}
		r := connect.Record{Topic: "out", Value: data.Value{Tree: tree}, Place: place}
		if key != "" {
			r.Key = data.Text(key)
		}
		all = append(all, r)
	}
	return all
}

// write sends a batch to a server that answers as told, and returns the requests that it took: method, path and body. The url of
// the settings is a path.
func write(t *testing.T, c connect.Config, status func(r *nethttp.Request, body string) int, records []connect.Record) ([]string, error) {
	t.Helper()
	var mu sync.Mutex
	var took []string
	c["url"] = serve(t, func(w nethttp.ResponseWriter, r *nethttp.Request) {
		body, _ := io.ReadAll(r.Body)
		code := nethttp.StatusAccepted
		if status != nil {
			code = status(r, string(body))
		}
		mu.Lock()
		defer mu.Unlock()
		if w.WriteHeader(code); code/100 == 2 {
			took = append(took, fmt.Sprintf("%s %s %s", r.Method, r.RequestURI, body))
		}
		_, _ = fmt.Fprint(w, "hush")
	}) + c["url"]
	task := connecttest.Task(t, Sink(), c)
	s := Sink().Sink(task)
	defer func() { _ = s.Close() }()
	if problems, err := checkSink(t.Context(), task), s.Open(t.Context(), nil); problems != nil || err != nil {
		t.Fatal(problems, err)
	}
	err := s.Write(t.Context(), records)
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(took), err
}

// Goal: each format, batches, placeholders and tombstones make the requests that the page describes. Method: one batch, one lane.
func TestRequests(t *testing.T) {
	records := batch(t, `a={"n":1}`, `a="x y"`, `b=3`, `b=null`)
	for want, c := range map[string]connect.Config{
		`POST / {"n":1}|POST / "x y"|POST / 3`: {},
		`PUT / [{"n":1},"x y"]|PUT / [3]`:      {"method": "PUT", "batch.size": "2"},
		"POST /out/2 {\"n\":1}\n\"x y\"\n3\n":  {"format": "lines", "batch.size": "9", "url": "/${topic}/${partition}"},
		"POST /a {\"n\":1}\nx y\n|POST /b 3\n|DELETE /b ": {
			"format": "text", "batch.size": "9", "url": "/${key}", "behavior.on.null.values": "delete",
		},
		`POST /?o=0 {"n":1}|POST /?o=1 x y|POST /?o=2 3`:    {"format": "text", "url": "?o=${offset}"},
		`POST /1 {"n":1}|2 refused: the record has nothing`: {"url": "/${value.n}"},
		`POST / {"n":1}|POST / "x y"|POST / 3|1 refused`:    {"behavior.on.null.values": "fail"},
	} {
		c["max.in.flight.requests"] = "1"
		took, err := write(t, c, nil, records)
		if err != nil {
			took = append(took, err.Error())
		}
		if got := strings.Join(took, "|"); got != want && (err == nil || !strings.HasPrefix(got, want)) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

// Goal: as many requests as allowed are under way at once, and those of a key keep their order. Method: the server holds the first
// ones until four are there.
func TestLanes(t *testing.T) {
	var pairs []string
	for i := range 200 {
		pairs = append(pairs, fmt.Sprintf(`k%d="%03d"`, i%20, i))
	}
	var mu sync.Mutex
	inFlight, most, all := 0, 0, make(chan struct{})
	full := sync.OnceFunc(func() { close(all) })
	took, err := write(t, connect.Config{"url": "/${key}"}, func(r *nethttp.Request, _ string) int {
		mu.Lock()
		if inFlight++; inFlight == 4 {
			full()
		}
		most = max(most, inFlight)
		mu.Unlock()
		select {
		case <-all:
		case <-r.Context().Done():
		}
		mu.Lock()
		defer mu.Unlock()
		inFlight--
		return nethttp.StatusOK
	}, batch(t, pairs...))
	if err != nil || len(took) != len(pairs) || most != 4 {
		t.Fatalf("%d taken, %d at once: %v", len(took), most, err)
	}
	slices.SortStableFunc(took, func(a, b string) int { return strings.Compare(strings.Fields(a)[1], strings.Fields(b)[1]) })
	if !slices.IsSorted(took) {
		t.Errorf("out of order: %v", took)
	}
}

// Goal: a status that is about data costs the record at fault only, and any other costs none. Method: a server that gives the status
// to each request that has one record of eight.
func TestStatuses(t *testing.T) {
	records := batch(t, "=0", "=1", "=2", "=3", "=4", "=5", "=6", "=7")
	for status, ofData := range map[int]bool{
		400: true, 409: true, 413: true, 422: true, 304: false, 401: false, 403: false, 404: false, 408: false, 429: false, 500: false,
	} {
		c := connect.Config{"batch.size": "8", "max.retries": "0", "conflict.wait.ms": "0"}
		took, err := write(t, c, func(_ *nethttp.Request, body string) int {
			return map[bool]int{true: status, false: 200}[strings.Contains(body, "5")]
		}, records)
		refused, _ := errors.AsType[connect.Refused](err)
		switch {
		case err == nil, errors.Is(err, connect.ErrFatal), strings.Contains(err.Error(), "hush"), ofData != (refused != nil):
			t.Errorf("%d: %v", status, err)
		case ofData && (len(refused) != 1 || refused[0].Index != 5 || fmt.Sprint(took) != "[POST / [0,1,2,3] POST / [4] POST / [6,7]]"):
			t.Errorf("%d: %v, and it took %v", status, refused, took)
		}
	}
}

// Goal: a busy server gets the same request again, under the same key, and no other; what is gone already counts as deleted.
// Method: a server that rejects one request once.
func TestRepeatsOneRequest(t *testing.T) {
	keys := make(chan string, 9)
	c := connect.Config{"url": "/${key}", "behavior.on.null.values": "delete"}
	_, err := write(t, c, func(r *nethttp.Request, _ string) int {
		keys <- r.Header.Get("Idempotency-Key")
		return []int{200, 429, 200, 404}[len(keys)-1]
	}, batch(t, "k=0", "k=1", "k=null"))
	if got := fmt.Sprint([]string{<-keys, <-keys, <-keys, <-keys}); err != nil || got != "[in/2/0 in/2/1 in/2/1 in/2/2]" {
		t.Errorf("%s: %v", got, err)
	}
}

// Goal: whatever a key is, it stays one step of the path and one value of the query, or is rejected. Method: random keys from a
// seed.
func TestPlaceholdersStayText(t *testing.T) {
	to, problems := parseTemplate("https://h/a/${key}/b?q=${key}&z=1")
	random := rand.New(rand.NewPCG(3, 4))
	signs := []string{".", "/", "?", "#", "&", "=", "%2e", "+", " ", "@", "\\", "\n", "\xff", "é", "{key}"}
	for range 5000 {
		key := ""
		for range random.IntN(4) {
			key += signs[random.IntN(len(signs))]
		}
		filled, err := to.fill(&connect.Record{Key: data.Text(key)}, "")
		if problems != nil || (err != nil) != (key == "" || key == "." || key == "..") {
			t.Fatalf("%q: %v %v", key, problems, err)
		} else if err != nil {
			continue
		}
		u, err := url.Parse(filled)
		if err != nil || u.Host != "h" || strings.Count(u.EscapedPath(), "/") != 3 || u.Path != "/a/"+key+"/b" || u.Query().Get("q") != key {
			t.Fatalf("%q makes %s: %v", key, filled, err)
		}
	}
}

// Goal: a space or a letter of another alphabet in url leaves the escapes of a key as they are. Method: a key with slashes.
func TestURLAsPeopleWriteIt(t *testing.T) {
	took, err := write(t, connect.Config{"url": "/größe x/${key}?q=a b"}, nil, batch(t, "a/../b=1"))
	if want := "[POST /gr%C3%B6%C3%9Fe%20x/a%2F..%2Fb?q=a%20b 1]"; err != nil || fmt.Sprint(took) != want {
		t.Errorf("%v, %v; want %s", took, err, want)
	}
}

// Goal: a record has the same key in each task attempt, and another after its topic was recreated, but not before the next task
// attempt.
// Method: three task attempts send one place; the topic's ID changes within the second.
func TestKeyNamesTheTopic(t *testing.T) {
	keys := make(chan string, 9)
	address := serve(t, func(_ nethttp.ResponseWriter, r *nethttp.Request) { keys <- r.Header.Get("Idempotency-Key") })
	task, id := connecttest.Task(t, Sink(), connect.Config{"url": address}), "old"
	task.Topic = func(string) (connect.TopicInfo, bool) { return connect.TopicInfo{ID: id}, true }
	for _, next := range []string{"old", "new", "new"} {
		s := Sink().Sink(task)
		err := s.Open(t.Context(), []connect.Partition{{Topic: "in", Number: 2}})
		id = next
		if err = errors.Join(err, s.Write(t.Context(), batch(t, "k=0")), s.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint([]string{<-keys, <-keys, <-keys}); got != "[in/2/0@old in/2/0@old in/2/0@new]" {
		t.Error(got)
	}
}

// Goal: a 409 is waited out where the request may be a repeat, and rejects the record where it cannot be.
// Method: a server with a list of statuses, for a task attempt that has just begun and for an old one.
func TestConflicts(t *testing.T) {
	for _, c := range []struct {
		age      time.Duration
		statuses []int
		refused  []int
	}{{0, []int{409, 409, 200}, nil}, {time.Hour, []int{504, 409, 200}, nil}, {time.Hour, []int{409}, []int{0}}} {
		asked := make(chan bool, 9)
		address := serve(t, func(w nethttp.ResponseWriter, _ *nethttp.Request) {
			asked <- true
			w.WriteHeader(c.statuses[len(asked)-1])
		})
		task, now := connecttest.Task(t, Sink(), connect.Config{"url": address, "max.retries": "1"}), time.Unix(1e9, 0)
		task.Now = func() time.Time { return now }
		s := connecttest.Write(t, Sink(), task)
		now = now.Add(c.age)
		if s.Put(batch(t, "k=0"), c.refused...); len(asked) != len(c.statuses) {
			t.Errorf("%v: %d requests", c.statuses, len(asked))
		}
	}
}

// Goal: an offset that is used again gives another URL. Method: a template is filled with the suffix of a branch.
func TestOffsetInURLHasHistory(t *testing.T) {
	to, _ := parseTemplate("https://h/${partition}/${offset}")
	if got, err := to.fill(&connect.Record{Place: connect.Place{Offset: 7}}, "~ab"); err != nil || got != "https://h/0/7~ab" {
		t.Error(got, err)
	}
}

// Goal: the key has a digest only on request, and a reused key is rejected with the remedy. Method: the server knows the plain key.
func TestDigestInKey(t *testing.T) {
	records := batch(t, "a=1")
	records[0].Digest = "d"
	for include, want := range map[string]string{"false": "set include.digest", "true": "<nil>"} {
		_, err := write(t, connect.Config{"include.digest": include}, func(r *nethttp.Request, _ string) int {
			if !strings.Contains(r.Header.Get("Idempotency-Key"), "~d") && r.Header.Get("Millstream-Digest") == "d" {
				return nethttp.StatusUnprocessableEntity
			}
			return nethttp.StatusOK
		}, records)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", include, err)
		}
	}
}

// Goal: a sink warns until its user has decided on digests, and of a URL that the decision does not cover. Method: a table.
func TestSinkWarnsWithoutDigest(t *testing.T) {
	for _, c := range []struct{ url, digest, warnsOf string }{
		{"http://a/", "", "include.digest"}, {"http://a/", "true", ""}, {"http://a/${offset}", "false", ""},
		{"http://a/${offset}", "TRUE", "url"}, {"http://a/${offset}-${digest}", "true", ""},
	} {
		var got string
		for _, p := range Sink().Warn(connect.Config{"url": c.url, "include.digest": c.digest}) {
			got += p.Key
		}
		if got != c.warnsOf {
			t.Errorf("%+v: warns of %q", c, got)
		}
	}
}
