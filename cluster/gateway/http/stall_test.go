package http

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	nethttp "net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
)

const poolBytes, recordBytes = 16 << 20, 1 << 20

// bubble is a gateway in fake time, with routes that send and take any number of bytes. All its clients have one address.
type bubble struct {
	*testing.T
	l                   *pipes
	h2                  bool
	requests, responses *budget.Pool

	mu  sync.Mutex
	log bytes.Buffer
}

func (b *bubble) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.Write(line)
}

func (b *bubble) logged(text string) bool {
	synctest.Wait() // a client may see its cut-off before the log has it
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Contains(b.log.String(), text)
}

func after(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

var sizedRoutes = map[string]router.Route{
	"GET /text/{bytes}": func(c *router.Call) error {
		n, _ := strconv.Atoi(c.PathValue("bytes"))
		return c.JSON(nethttp.StatusOK, strings.Repeat("x", n))
	},
	"GET /events/{bytes}": func(c *router.Call) error {
		n, _ := strconv.Atoi(c.PathValue("bytes"))
		out, err := c.Stream(router.EventsType)
		for err == nil && n > 0 {
			err = out.Add("", strings.Repeat("x", n))
		}
		<-c.Context().Done()
		return err
	},
	"POST /records": func(c *router.Call) error { // each is acknowledged after a minute
		out, err := c.Duplex(router.JSONType)
		if err != nil {
			return err
		}
		for n := 0; ; n++ {
			if _, err := io.CopyN(io.Discard, c.Records(), recordBytes); err != nil {
				return out.Add("", strconv.Itoa(n)+" records, "+err.Error())
			}
			c.Submit(recordBytes)
			time.AfterFunc(time.Minute, func() { c.Release(recordBytes) })
		}
	},
	"POST /text": func(c *router.Call) error {
		if _, err := c.Bytes(); err != nil {
			return err
		}
		if err := c.Context().Err(); err != nil {
			return err
		}
		return c.Done()
	},
}

// inBubbles runs a test with HTTP/1.1 and with HTTP/2.
func inBubbles(t *testing.T, test func(*bubble)) {
	for name, h2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &bubble{T: t, h2: h2, requests: budget.NewPool(poolBytes), responses: budget.NewPool(poolBytes)}
				b.l = &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
				t.Cleanup(func() {
					if after(time.Minute); b.requests.Usage(0).Used+b.responses.Usage(0).Used != 0 {
						t.Errorf("still held: %+v, %+v", b.requests.Usage(1), b.responses.Usage(1))
					}
				})
				openOn(t, b.l, b.l.dial, nil, Options{
					Requests: b.requests, Responses: b.responses, Logger: slog.New(slog.NewTextHandler(b, nil)),
					Routes: func(mux *nethttp.ServeMux, who Who) {
						o := router.Options{Gate: &router.Gate{Who: who}, Port: func() broker.Port { return struct{ broker.Port }{} }}
						router.New(mux, o).Mount(router.Set{Routes: sizedRoutes})
					},
				})
				test(b)
			})
		})
	}
}

// client has a connection of its own.
func (b *bubble) client() *nethttp.Client {
	way := &nethttp.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return b.l.dial("", "") },
		Protocols:   new(nethttp.Protocols), HTTP2: &nethttp.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
	way.Protocols.SetHTTP1(!b.h2)
	way.Protocols.SetUnencryptedHTTP2(b.h2)
	b.Cleanup(way.CloseIdleConnections)
	return &nethttp.Client{Transport: way}
}

func (b *bubble) get(c *nethttp.Client, path string) *nethttp.Response {
	b.Helper()
	a, err := c.Get("http://localhost" + path)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = a.Body.Close() })
	return a
}

// post returns the status, or 0 if the connection broke.
func (b *bubble) post(size int64, body io.Reader) int {
	r, err := nethttp.NewRequestWithContext(b.Context(), nethttp.MethodPost, "http://localhost/text", body)
	if err != nil {
		b.Error(err)
		return 0
	}
	r.ContentLength = size
	a, err := b.client().Do(r)
	if err != nil {
		return 0
	}
	_ = a.Body.Close()
	return a.StatusCode
}

// slowly reads step bytes a second.
type slowly struct {
	io.Reader
	step, free int
}

func (s *slowly) Read(b []byte) (int, error) {
	if s.free == 0 {
		<-time.After(time.Second)
		s.free = s.step
	}
	n, err := s.Reader.Read(b[:min(len(b), s.free)])
	s.free -= n
	return n, err
}

func zeros(n int) io.Reader { return bytes.NewReader(make([]byte, n)) }

// Goal: responses that are not read stay within the pool and are cut off soon, with a log line. Writes and small responses pass
// meanwhile, and an idle stream stays open. Method: twice as many large responses as fit, in fake time.
func TestUnreadResponses(t *testing.T) {
	inBubbles(t, func(b *bubble) {
		c, statuses := b.client(), map[int]int{}
		idle := b.get(c, "/events/0")
		idleEnded := make(chan error, 1)
		go func() {
			_, err := io.Copy(io.Discard, idle.Body)
			idleEnded <- err
		}()
		for range 16 {
			statuses[b.get(c, "/text/2000000").StatusCode]++
		}
		b.get(c, "/events/3000000")
		b.get(c, "/events/3000000")
		synctest.Wait()
		if u := b.responses.Usage(0); u.Used > poolBytes || u.Used < poolBytes/2 || statuses[429] < 8 || statuses[200] == 0 {
			b.Fatalf("%v; %+v", statuses, u)
		}
		began := time.Now()
		small := b.get(b.client(), "/text/100000")
		if n, err := io.Copy(io.Discard, small.Body); n < 100_000 || b.post(1<<20, zeros(1<<20)) != 204 || time.Since(began) > 0 {
			b.Errorf("a healthy client has got %d bytes and %v after %s", n, err, time.Since(began))
		}
		if after(5 * time.Second); b.responses.Usage(0).Used > poolBytes/2 || !b.logged("memory that others need") {
			b.Errorf("%+v", b.responses.Usage(0))
		}
		if after(time.Minute); b.responses.Usage(0).Used > 0 || !b.logged("listener=http") || !b.logged("GET /events/3000000") {
			b.Errorf("%+v; log: %s", b.responses.Usage(0), &b.log)
		}
		if len(idleEnded) > 0 {
			b.Errorf("the idle stream has ended: %v", <-idleEnded)
		}
	})
}

// Goal: deadlines count progress, not size. Method: a body and a response that each take 100 s; a body at a byte a second is the control.
func TestSlowTransfersFinish(t *testing.T) {
	inBubbles(t, func(b *bubble) {
		for _, size := range []int64{1_000_000, -1} {
			if status := b.post(size, &slowly{Reader: zeros(1_000_000), step: 10_000}); status != 204 {
				b.Errorf("a slow body of length %d: status %d", size, status)
			}
		}
		n, err := io.Copy(io.Discard, &slowly{Reader: b.get(b.client(), "/text/1000000").Body, step: 10_000})
		if n < 1_000_000 || err != nil || b.logged("cut off") {
			b.Errorf("a slow reader has got %d bytes and %v; log: %s", n, err, &b.log)
		}
		began := time.Now()
		if status := b.post(1000, &slowly{Reader: zeros(1000), step: 1}); status == 204 || time.Since(began) > 2*router.BodyPatience {
			b.Errorf("a byte a second: status %d after %s", status, time.Since(began))
		}
		if !b.logged("POST /text") {
			b.Errorf("log: %s", &b.log)
		}
	})
}

// Goal: half-sent bodies stay within half of the pool, and give way to a complete one. Method: ten times as many as fit, in fake time.
func TestHalfBodies(t *testing.T) {
	inBubbles(t, func(b *bubble) {
		const senders, size = 60, 300_000
		statuses := make(chan int, senders)
		for range senders {
			go func() { statuses <- b.post(size, io.MultiReader(zeros(2000), &slowly{Reader: zeros(size), step: 1})) }()
		}
		synctest.Wait()
		if u := b.requests.Usage(0); u.Used > poolBytes/2 || u.Used < size || u.Waiting == 0 {
			b.Fatalf("%+v", u)
		}
		if status := b.post(1000, zeros(1000)); status != 204 {
			b.Errorf("a small body: status %d", status)
		}
		if !b.h2 { // a body of HTTP/2 waits only for a second, and its client retries
			if status := b.post(size, zeros(size)); status != 204 || !b.logged("memory that others need") {
				b.Errorf("a large body: status %d; log: %s", status, &b.log)
			}
		}
		for range senders {
			if status := <-statuses; status == 204 {
				b.Errorf("half a body has succeeded")
			}
		}
	})
}

// Goal: a streamed body waits for its own acknowledgements, and their delay is no stall. Method: twice as many records as fit, and a pause
// with some in flight; a pause inside a record is the control.
func TestStreamedRecordsWaitForTheNode(t *testing.T) {
	inBubbles(t, func(b *bubble) {
		for size, want := range map[int]string{7 * recordBytes: "7 records, EOF", recordBytes / 2: "has not arrived"} {
			body, sender := io.Pipe()
			go func() {
				_, err := io.Copy(sender, zeros(size))
				<-time.After(2 * budget.StallTimeout)
				sender.CloseWithError(err)
			}()
			a, err := b.client().Post("http://localhost/records", router.JSONType, body)
			if err != nil {
				b.Fatal(err)
			}
			if got, err := io.ReadAll(a.Body); !strings.Contains(string(got), want) {
				b.Errorf("%q, %v; want %s", got, err, want)
			}
			_ = a.Body.Close()
		}
	})
}

// Goal: one client of HTTP/2 keeps out neither other clients nor health checks. Method: requests that stay open, until they are refused.
func TestMultiplexedRequestsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := make(chan struct{}, 100)
		handler := router.NewMeter(router.Limits{Multiplexed: 16}).Wrap(nethttp.HandlerFunc(func(nethttp.ResponseWriter, *nethttp.Request) {
			running <- struct{}{}
			<-t.Context().Done()
		}))
		admitted := func(remote, path string, requests int) int {
			before := len(running)
			for range requests {
				r := httptest.NewRequest(nethttp.MethodGet, path, nil)
				r.ProtoMajor, r.RemoteAddr = 2, remote
				go handler.ServeHTTP(httptest.NewRecorder(), r)
			}
			synctest.Wait()
			return len(running) - before
		}
		const one, other = "192.0.2.1:1", "192.0.2.2:1"
		got := [...]int{admitted(one, "/", 20), admitted(other, "/", 20), admitted(one, "/healthz", 1), admitted(one, "/readyz", 1)}
		if got != [...]int{14, 2, 1, 1} {
			t.Errorf("admitted: %v", got)
		}
	})
}
