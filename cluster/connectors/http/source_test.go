package http

import (
	"fmt"
	"math/rand/v2"
	nethttp "net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func serve(t *testing.T, h nethttp.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// shown is key=value of each record.
func shown(records []connect.Record) string {
	var all []string
	for _, r := range records {
		text := string(data.AppendJSON(nil, r.Value))
		if r.Key.Tree != nil {
			text = string(data.AppendText(nil, r.Key)) + "=" + text
		}
		if r.Bad != nil {
			text = "bad"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// paged serves the numbers below a bound, three on a page from the parameter from on, and names the next page in every way.
func paged(t *testing.T, bound *atomic.Int64) string {
	return serve(t, func(w nethttp.ResponseWriter, r *nethttp.Request) {
		if r.URL.Query().Get("key") != "hush" {
			w.WriteHeader(nethttp.StatusUnauthorized)
			return
		}
		from, _ := strconv.Atoi(r.URL.Query().Get("from"))
		n, items, more := int(bound.Load()), []string{}, ""
		for i := from; i < min(from+3, n); i++ {
			items = append(items, fmt.Sprintf(`{"id":%d}`, i))
		}
		if from+3 < n {
			next := fmt.Sprintf("/hush/pages?from=%d&key=hush", from+3)
			w.Header().Set("Link", `<http://elsewhere.test/>; title="a, <b>"; rel="prev", <http://`+r.Host+next+`>; rel="next last"`)
			more = fmt.Sprintf(`,"next":%d,"url":%q`, from+3, next)
		}
		_, _ = fmt.Fprintf(w, `{"items":[%s]%s}`, strings.Join(items, ","), more)
	})
}

// Goal: each kind of cursor reads all once while the task runs, loses nothing when it ends within a page, and stores no secret.
// Method: a list that grows, of which the last page is asked for again and again; then a new task attempt after every record.
func TestCursors(t *testing.T) {
	for name, c := range map[string]connect.Config{
		"record":       {"cursor.mode": "record", "cursor.pointer": "/id", "cursor.parameter": "from"},
		"answer":       {"cursor.mode": "answer", "cursor.pointer": "/next", "cursor.parameter": "from"},
		"link":         {"cursor.mode": "link"},
		"link in body": {"cursor.mode": "link", "cursor.pointer": "/url"},
	} {
		t.Run(name, func(t *testing.T) {
			var bound atomic.Int64
			bound.Store(5)
			c["url"], c["topic"], c["poll.interval.ms"] = paged(t, &bound)+"/hush/first?key=hush&from=0", "t", "1"
			c["records.pointer"], c["key.pointer"] = "/items", "/id"
			task := connecttest.Task(t, Source(), c)
			r := connecttest.Read(t, Source(), task, nil)
			got := r.Next(5)
			bound.Store(11)
			got = append(got, r.Next(6)...)
			for i := range got {
				want := fmt.Sprintf(`%d={"id":%d}`, i, i)
				if shown(got[i:i+1]) != want || strings.Contains(got[i].Position.Note, "hush") {
					t.Fatalf("%s; record %d is at %v", shown(got), i, got[i].Position)
				}
				if i == 0 {
					continue
				}
				again := connecttest.Read(t, Source(), task, map[string]connect.Position{cursorWhere: got[i-1].Position})
				if first, _ := strconv.Atoi(again.Next(1)[0].Key.Tree.(string)); first > i || first < i-3 {
					t.Errorf("behind record %d it goes on with %d", i-1, first)
				}
				_ = again.Close()
			}
		})
	}
}

// Goal: without a cursor all of each response is a record, or only what is new. Method: two responses in turn, one with a bad
// line.
func TestPollsWithoutCursor(t *testing.T) {
	for skip, want := range map[string]string{"false": "1 1 bad 1 2 1", "true": "1 1 bad 2 1 bad"} {
		var asked atomic.Int64
		at := serve(t, func(w nethttp.ResponseWriter, _ *nethttp.Request) {
			_, _ = fmt.Fprint(w, []string{"1\n2", "\ufeff1\r\n\r\n1\r\n{\r\n"}[asked.Add(1)%2])
		})
		c := connect.Config{"url": at, "topic": "t", "format": "lines", "poll.interval.ms": "1", "skip.unchanged": skip}
		if got := shown(connecttest.Read(t, Source(), connecttest.Task(t, Source(), c), nil).Next(6)); got != want {
			t.Errorf("skip.unchanged %s: %s, want %s", skip, got, want)
		}
	}
}

// Goal: a response that is of no use is reported, by Check and by Read, without its body. Method: a table of responses.
func TestUselessAnswers(t *testing.T) {
	for _, tt := range []struct{ body, mode, want string }{
		{"", "link", "401 Unauthorized: check"}, {"<html>hush", "link", "is not JSON"}, {`{"hush":1}`, "link", "nothing at records.pointer"},
		{`{"items":[{"hush":1}]}`, "record", "none of its records"},
		{`{"items":[],"next":"http://elsewhere.test/hush"}`, "link", "another origin"},
		{`{"items":[],"next":"` + strings.Repeat("hush", 9000) + `"}`, "answer", "its cursor has more"},
	} {
		at := serve(t, func(w nethttp.ResponseWriter, _ *nethttp.Request) {
			if tt.body == "" {
				w.WriteHeader(nethttp.StatusUnauthorized)
			}
			_, _ = fmt.Fprint(w, tt.body)
		})
		c := connect.Config{"url": at + "/hush", "topic": "t", "records.pointer": "/items", "cursor.mode": tt.mode, "cursor.pointer": "/next"}
		if tt.mode != "link" {
			c["cursor.parameter"] = "from"
		}
		task := connecttest.Task(t, Source(), c)
		r := connecttest.Read(t, Source(), task, nil)
		var err error
		for records := []connect.Record(nil); err == nil && records == nil; {
			records, err = r.Read(t.Context())
		}
		for _, got := range []string{fmt.Sprint(err), fmt.Sprint(checkSource(t.Context(), task))} {
			if !strings.Contains(got, tt.want) || strings.Contains(got, "hush") {
				t.Errorf("%.200s; want %q", got, tt.want)
			}
		}
	}
}

// Goal: a server that does not answer holds up neither Read nor Close. Method: one that waits until the request is ended.
func TestSilentServer(t *testing.T) {
	at := serve(t, func(_ nethttp.ResponseWriter, r *nethttp.Request) { <-r.Context().Done() })
	r := connecttest.Read(t, Source(), connecttest.Task(t, Source(), connect.Config{"url": at, "topic": "t", "timeout": "1h"}), nil)
	if records, err := r.Read(t.Context()); records != nil || err != nil || r.Close() != nil {
		t.Fatal(records, err)
	}
}

// Goal: a link comes back from its cursor as it was. Method: random pairs of URLs from a seed, which have parts in common.
func TestLinkCursorRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func(glue string, from ...string) string {
		random.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
		return strings.Join(from[:random.IntN(min(4, len(from)))], glue)
	}
	address := func() string {
		return strings.TrimSuffix("http://h/"+some("/", "a", "a", "b:c", "d%2Fe", "")+"?"+some("&", "k=1", "k=2", "q=a%20b", "f", "e="), "?")
	}
	for range 5000 {
		base, _ := url.Parse(address())
		link := address()
		cursor, err := linkCursor(base, base.String(), link)
		if back, again := linkAddress(base, cursor); err != nil || again != nil || back != link {
			t.Fatalf("%s at %s: %q, %s, %v, %v", link, base, cursor, back, err, again)
		}
	}
}

// Goal: Retry-After is read in both forms, and bounded. Method: a table.
func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"3": 3 * time.Second, "9999999999999": maxRetryAfter, "-1": 0, "soon": 0, "Thu, 01 Jan 2026 00:00:05 GMT": 5 * time.Second,
		"Wed, 01 Jan 2025 00:00:00 GMT": 0, "Fri, 01 Jan 2027 00:00:00 GMT": maxRetryAfter,
	} {
		if got := retryAfter(web.Response{Header: nethttp.Header{"Retry-After": {text}}}, now); got != want {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
}

// Goal: the plugins are described, and settings that do not go together are rejected by name. Method: a table.
func TestSettings(t *testing.T) {
	for _, p := range []connect.Plugin{Source(), Sink(), Webhook()} {
		if p.Doc == "" || slices.ContainsFunc(p.Keys, func(k connect.Key) bool { return k.Doc == "" }) {
			t.Errorf("%s is not described", p.Name)
		}
	}
	for _, tt := range []struct {
		plugin func() connect.Plugin
		given  string // the first is the one that is named
	}{
		{Source, "url=ftp://h"}, {Source, "url=http://u:hush@h"}, {Source, "key.pointer=id"}, {Source, "cursor.pointer=/id"},
		{Source, "cursor.parameter= cursor.mode=record cursor.pointer=/id"}, {Source, "records.pointer=/a format=lines"},
		{Sink, "url=http://${key}/a"}, {Sink, "url=http://h${key}"}, {Sink, "url=http://h/${hush}"}, {Sink, "url=http://h/${key"},
		{Sink, "behavior.on.null.values=delete"}, {Webhook, "secret=\n"}, {Webhook, "copy.headers=X-A,authorization"},
		{Webhook, "auth.header=a:b"}, {Sink, "url=http://h/{key}"}, {Sink, "url=http://h/#${key}"},
	} {
		c := connect.Config{"url": "http://h", "topic": "t", "secret": "hush"}
		for pair := range strings.SplitSeq(tt.given, " ") {
			key, value, _ := strings.Cut(pair, "=")
			c[key] = value
		}
		c, _ = connect.Settle(tt.plugin().Keys, c)
		problems := tt.plugin().Validate(c)
		if len(problems) != 1 || !strings.HasPrefix(tt.given, problems[0].Key+"=") || strings.Contains(problems[0].Message, "hush") {
			t.Errorf("%s: %v", tt.given, problems)
		}
	}
}
