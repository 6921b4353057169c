package nats

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
)

var idleConnections = flag.Int("idle-connections", 200, "connections that TestIdleConnections opens")

// Goal: who says no CONNECT or answers no PING is ended in time and told so; who answers stays. Method: fake time.
func TestSilentClients(t *testing.T) {
	inBubble(t, Options{}, func(t *testing.T, d *door) {
		begin := time.Now()
		mute, stale, alive := d.connect("PING|").gets("PONG|"), d.connect(terse), d.connect(terse)
		if mute.endsWith("-ERR 'Authentication Timeout'|"); time.Since(begin) != DefaultConnectTimeout {
			t.Errorf("without CONNECT it had %s", time.Since(begin))
		}
		go func() {
			for line, _ := alive.in.ReadString('\n'); line == "PING\r\n"; line, _ = alive.in.ReadString('\n') {
				alive.say("PONG|")
			}
		}()
		if stale.endsWith("PING|PING|-ERR 'Stale Connection'|"); time.Since(begin) != 4*DefaultPingInterval {
			t.Errorf("without PONG it had %s", time.Since(begin))
		}
		<-time.After(time.Hour)
		d.hasEnded(map[Cause]int{CauseTimeout: 2})
	})
}

// Goal: a client that does not read is ended by each of the three limits, and neither the publisher nor who reads waits for it.
// Method: fake time, in which waiting would show.
func TestSlowClients(t *testing.T) {
	for name, o := range map[string]Options{
		"connection": {PendingBytes: 1 << 20}, "member": {MemberPendingBytes: 2 << 20}, "time": {},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, o, func(t *testing.T, d *door) {
				for range 3 {
					d.connect(terse + "SUB a 1|").works()
				}
				begin, publisher, reads := time.Now(), d.connect(terse), d.connect(terse+"SUB a 1|").works()
				for range 30 {
					publisher.say(publish("a", 100_000))
					reads.gets(delivery("a", 100_000))
				}
				if time.Since(begin) > 0 {
					t.Errorf("they waited %s", time.Since(begin))
				}
				if name == "time" {
					d.hasEnded(nil)
					<-time.After(DefaultWriteTimeout + time.Second)
				}
				d.hasEnded(map[Cause]int{CauseSlow: 3})
				reads.works()
			})
		})
	}
}

// Goal: a service hears that a connection is crowded, and when it has room again or is gone. Method: a client that reads late.
func TestCrowded(t *testing.T) {
	r := router.New(router.Options{})
	defer r.Close()
	inBubble(t, Options{Router: r}, func(t *testing.T, d *door) {
		c, publisher := d.connect(terse+"SUB a 1|").works(), d.connect(terse)
		for _, relieve := range []func(){
			func() { c.gets(strings.Repeat(delivery("a", 1<<20), 4)) },
			func() { _ = c.conn.Close() },
		} {
			var rooms atomic.Int64
			for i := range 4 {
				if i < 3 && r.Crowded("a", func() {}) {
					t.Errorf("crowded with %d messages, one of which is being written", i)
				}
				publisher.say(publish("a", 1<<20))
				synctest.Wait()
			}
			crowded := r.Crowded("a", func() { rooms.Add(1) })
			relieve()
			if synctest.Wait(); !crowded || rooms.Load() != 1 {
				t.Errorf("crowded: %v; room was called %d times", crowded, rooms.Load())
			}
		}
	})
}

// Goal: connections and subscriptions beyond their limits are rejected in the words that clients know, and others go on.
// Method: small limits.
func TestFloods(t *testing.T) {
	r := router.New(router.Options{ConnectionSubscriptions: 100})
	defer r.Close()
	inBubble(t, Options{MaxConnections: 2, Router: r}, func(_ *testing.T, d *door) {
		flood, other := d.connect(terse), d.connect(terse)
		d.connect("").endsWith("-ERR 'maximum connections exceeded'|")
		for i := range 150 {
			flood.say(fmt.Sprintf("SUB a.%d %d|", i, i))
		}
		flood.gets(strings.Repeat("-ERR 'maximum subscriptions exceeded'|", 50)).works()
		other.say("SUB a.1 1|PUB a.1 0||").gets("MSG a.1 1 0||")
		_ = flood.gets("MSG a.1 1 0||").conn.Close()
		d.hasEnded(map[Cause]int{CauseLimit: 1, CauseClient: 1})
		d.connect(terse).works()
	})
}

// Goal: large messages take turns at the node's memory while small ones pass; one that is only announced takes none, and one that
// stops halfway gives it up; buffers shrink when they are not used. Method: a budget with room for one, in fake time.
func TestMemoryOfReaders(t *testing.T) {
	inBubble(t, Options{Requests: budget.NewPool(3 << 19)}, func(t *testing.T, d *door) {
		d.connect(terse + "PUB a 1048576|")
		if synctest.Wait(); d.used() != 0 {
			t.Errorf("an announcement takes %d bytes", d.used())
		}
		begin, halfway := time.Now(), d.connect(terse+publish("a", 1<<20)[:500_000])
		d.connect(terse + "SUB b 1|" + publish("b", 4000)).gets(delivery("b", 4000))
		if time.Since(begin) > 0 {
			t.Errorf("a small message waited %s", time.Since(begin))
		}
		d.connect(terse + "SUB a 1|" + publish("a", 1<<20)).gets(delivery("a", 1<<20))
		if took := time.Since(begin); took == 0 || took > cutOffTime {
			t.Errorf("a large message waited %s", took)
		}
		halfway.endsWith("")
		<-time.After(2 * trimInterval)
		if d.hasEnded(map[Cause]int{CauseTimeout: 1}); d.used() != 0 {
			t.Errorf("idle connections hold %d bytes", d.used())
		}
	})
}

// Goal: an idle connection that was busy once has little memory, and nothing wakes it before its ping is due. Method: count
// allocations over a minute of fake time, since the deadline of a pipe allocates whenever it is set; and weigh the heap.
func TestIdleConnections(t *testing.T) {
	inBubble(t, Options{}, func(t *testing.T, d *door) {
		weigh := func() (m runtime.MemStats) {
			synctest.Wait()
			runtime.GC()
			runtime.GC() // what pools have goes with the second
			runtime.ReadMemStats(&m)
			return m
		}
		empty, n := weigh(), uint64(*idleConnections)
		for i := range n {
			subject := fmt.Sprint("a", i)
			d.connect(terse + "SUB " + subject + " 1|" + publish(subject, 50_000)).gets(delivery(subject, 50_000))
		}
		<-time.After(3 * trimInterval)
		idle := weigh()
		<-time.After(time.Minute)
		if calls, each := weigh().Mallocs-idle.Mallocs, (idle.HeapAlloc-empty.HeapAlloc)/n; calls > n/2 || each > 12<<10 {
			t.Errorf("%d idle connections allocate %d times in a minute, and hold %d bytes each", n, calls, each)
		}
	})
}
