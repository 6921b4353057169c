//go:build integration

package nats

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/tests/harness"
)

var idle = flag.Int("idle", 0, "connections, and as many consumers, that TestIdleCostsNothing leaves alone; a merge is tested with 10000")

// Goal: idle connections and idle consumers cost the node no CPU time. Method: each connection has a consumer that has
// acknowledged a message and now waits with a pull; then the process must take no more than a fiftieth of a CPU for three
// seconds. The control is the time that it took to set this up.
func TestIdleCostsNothing(t *testing.T) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || *idle == 0 || files.Max < uint64(*idle)*3/2 {
		t.Skipf("only with -idle N, and half as many open files more; %d are allowed", files.Max)
	}
	m := newNodes(t, 1)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	l := newLoad(t, m)
	if _, err := l.js.Publish(t.Context(), "load.one", nil); err != nil {
		t.Fatal(err)
	}
	const window, most, atOnce = 3 * time.Second, 60 * time.Millisecond, 50
	var clients sync.WaitGroup
	for first := range atOnce {
		clients.Go(func() {
			for i := first; i < *idle && !t.Failed(); i += atOnce {
				if err := leaveIdle(t, m.addresses[0], fmt.Sprint("c", i)); err != nil {
					t.Errorf("client %d: %v", i, err)
				}
			}
		})
	}
	clients.Wait()
	pid := m.servers[0].Pid()
	if took := cpuTime(t, pid); took <= most || t.Failed() {
		t.Fatalf("the node took %v to set them up", took)
	}
	harness.Await(t, limit, func() bool {
		before := cpuTime(t, pid)
		<-time.After(window)
		took := cpuTime(t, pid) - before
		t.Logf("%d idle connections and consumers: %v in %v", *idle, took, window)
		return took <= most
	}, "a node that rests")
}

func leaveIdle(t *testing.T, address, name string) error {
	nc, err := nats.Connect(address, nats.Timeout(limit), nats.NoReconnect())
	if err != nil {
		return err
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(limit))
	if err != nil {
		return err
	}
	c, err := js.CreateConsumer(t.Context(), "load", jetstream.ConsumerConfig{Durable: name})
	if err != nil {
		return err
	}
	m, err := c.Next()
	if err != nil {
		return err
	}
	if err := m.DoubleAck(t.Context()); err != nil {
		return err
	}
	pull, err := nc.Subscribe(nats.NewInbox(), func(m *nats.Msg) { t.Errorf("the pull of %s has ended: %v", name, m.Header) })
	if err != nil {
		return err
	}
	if err := nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.load."+name, pull.Subject, []byte(`{"batch":1}`)); err != nil {
		return err
	}
	return nc.FlushTimeout(limit)
}

// cpuTime is what a process has taken so far. The kernel counts it in hundredths of a second.
func cpuTime(t *testing.T, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	var user, system time.Duration
	if _, err := fmt.Sscan(strings.Join(strings.Fields(rest)[11:13], " "), &user, &system); err != nil {
		t.Fatal(err)
	}
	return (user + system) * 10 * time.Millisecond
}
