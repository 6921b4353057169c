//go:build node || integration

package restproxy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/access"
)

// pipes is a listener in memory, on whose connections a write lasts until it is read.
type pipes struct {
	dialed chan net.Conn
	closed chan struct{}
	close  sync.Once
}

func newPipes() *pipes { return &pipes{dialed: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.dialed:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.close.Do(func() { close(p.closed) })
	return nil
}

func (*pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8080} }

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p.dialed <- onLoopback{far, p.Addr()}
	return near, nil
}

// onLoopback is a connection that a node needs authentication over.
type onLoopback struct {
	net.Conn
	addr net.Addr
}

func (c onLoopback) LocalAddr() net.Addr  { return c.addr }
func (c onLoopback) RemoteAddr() net.Addr { return c.addr }

// inBubble runs a test in fake time, with an instance that is a member of the group g and has read the one record of the topic t.
func inBubble(t *testing.T, test func(w world, instance string, connect func(request string) net.Conn)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		way := &http.Transport{DialContext: p.dial, DisableKeepAlives: true}
		w := world{Member: start(t, cluster.Config{HTTPListener: p}), t: t, url: "http://localhost"}
		w.http = routertest.Client(t, w.url, way)
		w.topic("t", 1)
		w.write("t", 0, "0")
		one := w.instance("g", "one", "json", "")
		w.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
		w.want("GET "+one+"/records", "", 200, `"value":0`)
		test(w, one, func(request string) net.Conn {
			c, _ := p.dial(t.Context(), "", "")
			t.Cleanup(func() { _ = c.Close() })
			_, err := io.WriteString(c, request+" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
			check(t, err)
			synctest.Wait()
			return c
		})
	})
}

func (w world) ends(c net.Conn, with string) {
	w.t.Helper()
	if answer, err := io.ReadAll(c); !strings.HasSuffix(strings.TrimSpace(string(answer)), with) {
		w.t.Fatalf("the answer is %q, %v; want %q at its end", answer, err, with)
	}
}

// Goal: no record is lost or committed unseen when a client goes away. Method: one leaves while its poll waits, one in the middle
// of the response, and one takes nothing; each time the next poll gets the record.
func TestClientsGoAway(t *testing.T) {
	inBubble(t, func(w world, one string, connect func(string) net.Conn) {
		poll := "GET " + one + "/records?timeout=30000"
		check(w.t, connect(poll).Close())
		synctest.Wait()
		w.write("t", 0, "1")
		w.reads(one, "1")

		w.write("t", 0, "2")
		c := connect(poll)
		_, err := c.Read(make([]byte, 20))
		check(w.t, err)
		check(w.t, c.Close())
		w.reads(one, "2")
		w.committed("g", 2)

		w.write("t", 0, "3")
		connect(poll)
		w.reads(one, "3")

		w.write("t", 0, "4")
		check(w.t, connect(poll).Close())
		w.want("DELETE "+one, "", 204)
		w.committed("g", 4)
	})
}

// Goal: a poll outlasts the timeouts of the listener, and holds up neither other requests to its instance nor the node's end.
// Method: polls of a minute, and one whose response nobody takes, in fake time.
func TestLongPolls(t *testing.T) {
	inBubble(t, func(w world, one string, connect func(string) net.Conn) {
		poll := "GET " + one + "/records?timeout=60000"
		c := connect(poll)
		<-time.After(50 * time.Second)
		w.write("t", 0, "1")
		w.ends(c, `"offset":1}]`)

		began := time.Now()
		c = connect(poll)
		other := connect("GET " + one + "/subscription")
		w.ends(c, "[]")
		w.ends(other, `["t"]}`)

		two := w.instance("h", "two", "json", "")
		w.want("POST "+two+"/subscription", `{"topics":["t"]}`, 204)
		connect("GET " + two + "/records") // and takes nothing
		<-time.After(time.Second)
		c = connect(poll)
		var closing sync.WaitGroup
		closing.Go(func() { _ = w.Close() }) // the end of the test tells
		w.ends(c, "[]")
		if closing.Wait(); time.Since(began) > 5*time.Second {
			w.t.Errorf("it has taken %s", time.Since(began))
		}
	})
}

// Goal: an instance that takes its records slowly holds up no rebalance, and no record is lost or read twice. Method: one takes a
// record a second, of hundreds that it has in hand, while another joins; in fake time.
func TestSlowInstancesGiveWay(t *testing.T) {
	inBubble(t, func(w world, _ string, _ func(string) net.Conn) {
		w.topic("u", 2)
		var want, records []string
		for i := range 400 {
			want, records = append(want, fmt.Sprint(100+i)), append(records, fmt.Sprintf(`{"partition":%d,"value":%d}`, i%2, 100+i))
		}
		w.sending("json").want("POST /topics/u", `{"records":[`+strings.Join(records, ",")+`]}`, 200)
		slow, other := w.instance("h", "slow", "json", ""), w.instance("h", "other", "json", "")
		w.want("POST "+slow+"/subscription", `{"topics":["u"]}`, 204)
		w.want("POST "+other+"/subscription", `{"topics":["u"]}`, 204)
		got := w.poll(slow, "max_bytes=1")
		for range 20 {
			got = slices.Concat(got, w.poll(other, "timeout=1000"), w.poll(slow, "max_bytes=1"))
		}
		w.want("GET "+other+"/assignments", "", 200, `"topic":"u"`)
		for range 3 {
			got = slices.Concat(got, w.poll(other, ""), w.poll(slow, ""))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			w.t.Errorf("they have read %v", got)
		}
	})
}

// Goal: an instance that gets no request leaves its group, and does not commit its last response. Method: wait, in fake time; a
// request in between lets it live on.
func TestIdleInstancesEnd(t *testing.T) {
	inBubble(t, func(w world, one string, _ func(string) net.Conn) {
		<-time.After(time.Minute)
		w.want("GET "+one+"/subscription", "", 200)
		<-time.After(restproxy.DefaultIdleTimeout - time.Second)
		w.want("GET "+w.v3()+"/consumer-groups/g", "", 200, `"state":"STABLE"`)
		<-time.After(2 * time.Second)
		w.want("GET "+one+"/subscription", "", 40403)
		two := w.instance("g", "one", "json", "")
		w.want("POST "+two+"/subscription", `{"topics":["t"]}`, 204)
		w.want("GET "+two+"/records", "", 200, `"value":0`)
	})
}

// Goal: an instance outlives the token with which it began, and misses no record. Method: the first token
// runs out in a poll that has a newer one, in fake time.
func TestInstancesOutliveTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, issuer := newPipes(), logintest.NewFileIssuer(t)
		w := world{t: t, url: "http://localhost", Member: start(t, cluster.Config{HTTPListener: p, Security: cluster.Security{
			AdminPassword: password, SuperUsers: []string{"ada"},
			OAuth: cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: issuer.Keys},
		}})}
		w.http = routertest.Client(t, w.url, loggingIn{&http.Transport{DialContext: p.dial, DisableKeepAlives: true}})
		ada := func(lifetime time.Duration) world {
			return w.with("Authorization", "Bearer "+issuer.Token("ada", lifetime))
		}
		w.topic("t", 1)
		w.write("t", 0, "0")
		one := ada(time.Minute).instance("g", "one", "json", "")
		ada(time.Minute).want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
		ada(time.Minute).reads(one, "0")
		for range 3 {
			ada(time.Hour).want("GET "+one+"/records?timeout=60000", "", 200, "[]")
		}
		w.write("t", 0, "1")
		ada(time.Hour).reads(one, "1")
	})
}

// Goal: the pause of a quota takes nothing from the time that a body and its response have. Method: a debt of nine seconds, and a
// body that comes five seconds after it; the listener alone would wait ten in all.
func TestQuotaLeavesTime(t *testing.T) {
	inBubble(t, func(w world, _ string, _ func(string) net.Conn) {
		check(w.t, w.Client().AlterQuotas(within(w.t), access.QuotaChange{
			Entity: access.Entity{User: access.Party{Name: access.Anonymous}}, Set: map[string]float64{access.ProduceBytes: 1000},
		}))
		w.want("POST "+w.v3()+"/topics/t/records", strings.Repeat(" ", 10_000)+"{}", 200, `"offset":1,`)
		body, sender := io.Pipe()
		time.AfterFunc(14*time.Second, func() {
			_, err := io.WriteString(sender, "{}")
			sender.CloseWithError(err)
		})
		r := w.request("POST "+w.v3()+"/topics/t/records", body)
		r.ContentLength = 2
		a, err := w.http.Do(r)
		check(w.t, err)
		if answer, err := io.ReadAll(a.Body); !strings.Contains(string(answer), `"offset":2,`) {
			w.t.Errorf("%s %s %v", a.Status, answer, err)
		}
	})
}
