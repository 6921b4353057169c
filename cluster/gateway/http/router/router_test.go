package router_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/fault"
)

const described = `{"paths":{"/things/{name}":{
	"post":{"responses":{"200":{"content":{"application/json":{"schema":{"$ref":"#/components/schemas/Thing"}}}}}},
	"get":{"responses":{"200":{"content":{"application/x-ndjson":{"schema":{"$ref":"#/components/schemas/Thing"}},
		"text/event-stream":{"schema":{"$ref":"#/components/schemas/Thing"}}}}}}}},
	"components":{"schemas":{"Thing":{"type":"object","required":["n"],"properties":{"n":{"type":"integer","minimum":0}}}}}}`

type thing struct {
	N  int    `json:"n"`
	By string `json:"by,omitempty"`
}

type world struct {
	url      string
	closing  chan struct{}
	starting atomic.Bool
	left     chan struct{} // has a value for each request for a stream that is over
}

// newWorld serves with a timeout for answers; 0 is none. Keep-alives come after twice that.
func newWorld(t *testing.T, description string, timeout time.Duration) *world {
	w := &world{closing: make(chan struct{}), left: make(chan struct{}, 8)}
	mux := http.NewServeMux()
	d := router.New(mux, router.Options{
		Streams: 1, Pace: router.Pace{Closing: w.closing, KeepAlive: 2 * timeout},
		Gate: &router.Gate{Who: func(_ http.ResponseWriter, r *http.Request) (broker.Who, error) {
			if r.Header.Get("Authorization") != "" {
				return broker.Who{}, fault.New(fault.AuthenticationFailed, "wrong")
			}
			return broker.Who{ClientID: "agent"}, nil
		}},
		Port: func() broker.Port {
			if w.starting.Load() {
				return nil
			}
			return struct{ broker.Port }{}
		},
	})
	d.MountDocument()
	d.Mount(router.Set{OpenAPI: []byte(description), Routes: map[string]router.Route{
		"POST /things/{name}": func(c *router.Call) error {
			v, status := thing{By: c.Who.ClientID}, http.StatusOK
			if err := c.Decode(&v, `{"n":1}`); err != nil {
				return err
			}
			if c.Flag("created") {
				status = http.StatusCreated
			}
			return c.JSON(status, v)
		},
		"GET /things/{name}": func(c *router.Call) error {
			s, err := c.Lines()
			if err != nil {
				return err
			}
			if _, hurried := c.Context().Deadline(); hurried {
				t.Error("a stream has a deadline")
			}
			_, _ = s.Add("", thing{N: 3 - len(c.PathValue("name"))}), s.Flush()
			<-c.Context().Done()
			return c.Context().Err()
		},
	}})
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		mux.ServeHTTP(to, r)
		if r.Pattern == "GET /things/{name}" {
			w.left <- struct{}{}
		}
	}))
	s.Config.WriteTimeout = timeout
	s.Start()
	t.Cleanup(s.Close)
	w.url = s.URL
	return w
}

func (w *world) ask(ctx context.Context, t *testing.T, c *http.Client, method, path, body, header string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, method, w.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if name, value, ok := strings.Cut(header, ": "); ok {
		r.Header.Set(name, value)
	}
	a, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Body.Close() })
	return a
}

func whole(a *http.Response) string {
	b, _ := io.ReadAll(a.Body)
	return fmt.Sprint(a.StatusCode, " ", string(b))
}

// Goal: requests are let in or refused with words that help. Method: one request for each way.
func TestAdmissionAndBodies(t *testing.T) {
	w := newWorld(t, described, 0)
	client := routertest.Client(t, w.url, nil)
	for _, c := range []struct{ body, header, want string }{
		{"\ufeff{\"n\":1}\r\n", "", `200 {"n":1,"by":"agent"}`},
		{"", "X-Client-Id: me", `200 {"n":0,"by":"me"}`},
		{`{"n":"1"}`, "", `400 {"error":{"code":"INVALID_REQUEST","message":"the body cannot be read: n cannot be this string","hint":"send`},
		{`{"m":1}`, "", `unknown field \"m\"`},
		{`{"n":1`, "", "it ends before its JSON does"},
		{`{"n":1}}`, "", "it has more data after its JSON"},
		{"{\x00}\x00", "", "not text in UTF-8"},
		{"{}", "Content-Encoding: gzip", "has the encoding"},
		{strings.Repeat(" ", router.MaxBodyBytes+1), "", "413 "},
		{"{}", "Sec-Fetch-Site: cross-site", "403 "},
		{"{}", "Origin: http://elsewhere.example", "403 "},
		{"{}", "Authorization: x", "401 "},
	} {
		if got := whole(w.ask(t.Context(), t, client, "POST", "/things/a", c.body, c.header)); !strings.Contains(got, c.want) {
			t.Errorf("%.20q with %q: %s, want %s", c.body, c.header, got, c.want)
		}
	}
	w.starting.Store(true)
	if got := whole(w.ask(t.Context(), t, client, "POST", "/things/a", "", "")); !strings.HasPrefix(got, "503 ") {
		t.Errorf("while the member starts: %s", got)
	}
}

// Goal: streams are bounded, and end with their client and with the node. Method: a listener with room for one.
func TestStreams(t *testing.T) {
	w := newWorld(t, described, 0)
	client := routertest.Client(t, w.url, nil)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	if line, _ := bufio.NewReader(w.ask(ctx, t, client, "GET", "/things/a", "", "").Body).ReadString('\n'); line != "{\"n\":2}\n" {
		t.Errorf("the first line is %q", line)
	}
	if got := whole(w.ask(ctx, t, client, "GET", "/things/a", "", "")); !strings.HasPrefix(got, "429 ") {
		t.Errorf("one too many: %s", got)
	}
	leave()
	<-w.left
	<-w.left
	w.ask(t.Context(), t, client, "HEAD", "/things/a", "", "")
	<-w.left
	a := w.ask(t.Context(), t, client, "GET", "/things/a", "", "Accept: text/event-stream")
	close(w.closing)
	if got := whole(a); !strings.HasPrefix(got, "200 data: {\"n\":2}\n\ndata: {\"error\":") || !strings.Contains(got, "is closing") {
		t.Errorf("when the member closes: %s", got)
	}
}

// Goal: the timeout of the listener does not end a stream. Method: two keep-alives are awaited, which come after it.
func TestAStreamOutlivesTheTimeout(t *testing.T) {
	w := newWorld(t, described, 20*time.Millisecond)
	in := bufio.NewReader(w.ask(t.Context(), t, routertest.Client(t, w.url, nil), "GET", "/things/a", "", "").Body)
	for range 3 {
		if _, err := in.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
}

type complaints struct {
	testing.TB
	all []string
}

func (c *complaints) Errorf(format string, args ...any) {
	c.all = append(c.all, fmt.Sprintf(format, args...))
}

// Goal: the checker finds what it is there for. Method: a fault of each kind, as a negative control.
func TestTheCheckerComplains(t *testing.T) {
	for _, c := range []struct{ old, new, method, path, body, want string }{
		{`"post"`, `"put"`, "", "", "", "POST /things/{name} is mounted and not described"},
		{`"post"`, `"put"`, "", "", "", "PUT /things/{name} is described and not mounted"},
		{`"Thing":`, `"Think":`, "", "", "", "leads nowhere"},
		{"", "", "POST", "/things/a", `{"n":-1}`, "is not as described"},
		{"", "", "POST", "/things/a?created", "", "the status 201 is not described"},
		{"", "", "POST", "/others", "", "no such route"},
		{"", "", "GET", "/things/long", "", "is not as described"},
		{"x-ndjson", "xml", "GET", "/things/a", "", `the type "application/x-ndjson" is not described`},
	} {
		w, heard := newWorld(t, strings.Replace(described, c.old, c.new, 1), 0), &complaints{TB: t}
		close(w.closing)
		if client := routertest.Client(heard, w.url, nil); c.method != "" {
			whole(w.ask(t.Context(), t, client, c.method, c.path, c.body, ""))
		}
		if !strings.Contains(strings.Join(heard.all, "\n"), c.want) {
			t.Errorf("heard %q, want %q", heard.all, c.want)
		}
	}
}
