//go:build integration

package nats

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func (m *move) awaitStatusWithout(text string) {
	m.Helper()
	m.here.until("the status lacks "+text, func() bool {
		out, code := m.try("mirror", "status", "old", "--all")
		return code == 0 && !strings.Contains(out, text)
	})
}

// Goal: nothing is removed from a copy in silence, and both remedies work. Method: a purge and a deletion, which are rejected, and an
// erasure, in one stream beside a deletion at the source that makes the counts equal.
func TestMoveReportsErasureInCopy(t *testing.T) {
	m := newMove(t, 1)
	for _, name := range []string{"erased", "hidden"} {
		m.there.newStream(jetstream.StreamConfig{Name: name})
		m.there.sendMany(name+".a", 5)
	}
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.here.api("STREAM.PURGE.erased", "", "mirror promote old erased")
	m.here.api("STREAM.MSG.DELETE.erased", `{"seq":2,"no_erase":true}`, "mirror promote old erased")
	m.here.ok(m.here.named("erased").SecureDeleteMsg(t.Context(), 2))
	m.awaitStatus("stream erased: the copy lacks the message with sequence 2")
	m.pause()
	m.here.ok(m.here.named("hidden").SecureDeleteMsg(t.Context(), 3))
	m.there.ok(m.there.named("hidden").DeleteMsg(t.Context(), 4))
	m.says(0, "mirror resume old")
	m.awaitStatus("stream hidden: the copy lacks the message with sequence 3")

	m.there.ok(m.there.named("erased").DeleteMsg(t.Context(), 2))
	m.here.ok(m.here.js.DeleteStream(t.Context(), "hidden"))
	m.awaitCopy("hidden")
	m.awaitStatusWithout("the copy lacks")
	m.says(0, "mirror promote old")
	m.here.sameAs(m.there, "erased", "hidden")
}

// writerFunc is an io.Writer that only looks.
type writerFunc func([]byte)

func (w writerFunc) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}

// relay passes connections to the source, and shows a function what clients send before the source gets it.
func (m *move) relay(see writerFunc) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	m.here.ok(err)
	m.Cleanup(func() { _ = listener.Close() })
	pass := func(to net.Conn, from io.Reader) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			source, err := net.Dial("tcp", m.address)
			if err != nil {
				_ = client.Close()
				continue
			}
			go pass(client, source)
			go pass(source, io.TeeReader(client, see))
		}
	}()
	return listener.Addr().String()
}

// Goal: what the source removes after the promotion's comparison is reported, until either remedy ends that. Method: a deletion in the
// first stream while the promotion compares the second, and purges after it. A removal here, and one by age, are the controls.
func TestMoveReportsLaterRemovals(t *testing.T) {
	m := newMove(t, 1)
	for _, name := range []string{"a", "b", "c"} {
		m.there.newStream(jetstream.StreamConfig{Name: name})
		m.there.sendMany(name+".a", 5)
	}
	m.there.newStream(jetstream.StreamConfig{Name: "aging", MaxAge: 5 * time.Second})
	var armed atomic.Bool
	relay := m.relay(func(sent []byte) {
		if bytes.Contains(sent, []byte("CONSUMER.LIST.b ")) && armed.Swap(false) {
			_, _ = m.there.conn.Request("$JS.API.STREAM.MSG.DELETE.a", []byte(`{"seq":3}`), limit)
		}
	})
	m.says(0, strings.Replace(m.add(""), m.address, relay, 1))
	m.there.sendMany("aging.a", 5)
	m.awaitCopy("aging")
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	armed.Store(true)
	const ofA, ofB = "stream a that are still here, the first at sequence 3", "stream b that are still here, the first at sequence 1"
	m.says(0, "mirror promote old", ofA)
	m.says(0, "mirror resume old")
	m.here.ok(m.here.named("c").DeleteMsg(t.Context(), 2))
	m.there.ok(m.there.named("b").Purge(t.Context()))
	m.awaitStatus(ofA, ofB)

	m.here.ok(m.here.named("a").DeleteMsg(t.Context(), 3))
	m.there.ok(m.there.js.DeleteStream(t.Context(), "b"))
	m.there.until("the messages have expired", func() bool { return m.there.state(m.there.named("aging")).Msgs == 0 })
	m.awaitStatusWithout("still here")
	m.pause()
	m.there.ok(m.there.named("c").Purge(t.Context(), jetstream.WithPurgeSequence(4)))
	out := m.says(0, "mirror rm old", "stream c that are still here, the first at sequence 1")
	m.here.equal("the warnings", strings.Count(out, "still here"), 1)
}

// Goal: a promotion of all streams leaves none out. Method: a stream appears and is copied while the promotion waits for a publisher.
func TestMovePromotesNoSubset(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "busy"})
	var armed, connected atomic.Bool
	relay := m.relay(func(sent []byte) {
		if bytes.Contains(sent, []byte("CONNECT ")) && armed.Load() {
			connected.Store(true)
		}
	})
	m.says(0, strings.Replace(m.add(""), m.address, relay, 1))
	m.says(0, "mirror status old --wait 2m")
	armed.Store(true)
	publishes := func(fact func() bool) func() bool {
		return func() bool { m.there.sendMany("busy.a", 1); return fact() }
	}
	result := make(chan string, 1)
	go func() {
		out, _ := m.try("mirror", "promote", "old")
		result <- out
	}()
	m.here.until("the promotion has begun", publishes(connected.Load))
	m.there.newStream(jetstream.StreamConfig{Name: "late"})
	m.here.until("the new stream has a copy", publishes(func() bool {
		_, err := m.here.js.Stream(t.Context(), "late")
		return err == nil || len(result) > 0
	}))
	if len(result) > 0 { // on a busy machine
		t.Log("the publisher has paused for so long that the promotion has ended first")
		return
	}
	if out := <-result; !strings.Contains(out, "stream late has begun") {
		t.Errorf("the promotion has left out a stream:\n%s", out)
	}
	m.says(0, "mirror promote old", "late")
}
