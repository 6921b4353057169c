package nats

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	mib = 1 << 20
	// cutOffTime is how long a stalled client can keep memory that others need.
	cutOffTime = 3 * time.Second
)

func withShares(o Options, each int64) Options {
	o.Requests, o.Responses = budget.NewPool(each), budget.NewPool(each)
	return o
}

func (d *door) logged(text string) {
	d.t.Helper()
	d.stop()
	synctest.Wait() // a cut-off logs on a goroutine of its own
	if !strings.Contains(d.log.String(), text) {
		d.t.Errorf("the log lacks %q:\n%s", text, &d.log)
	}
}

// Goal: subscribers that do not read stay within the share, and are closed as by nats-server, without a word. One that keeps up stays,
// although it has more pending than each of them. Method: 200 frozen ones fill the share, and then a large message goes to the other.
func TestFrozenSubscribers(t *testing.T) {
	inBubble(t, withShares(Options{}, 8*mib), func(t *testing.T, d *door) {
		var frozen []*raw
		for range 200 {
			frozen = append(frozen, d.connect(terse+"SUB a 1|").works())
		}
		publisher, reads := d.connect(terse), d.connect(terse+"SUB b 1|").works()
		publisher.say(publish("a", 30_000))
		<-time.After(time.Second)
		for range 4 {
			publisher.say(publish("b", mib))
		}
		if synctest.Wait(); d.responses.Usage(0).Used > 8*mib {
			t.Errorf("%d bytes are pending", d.responses.Usage(0).Used)
		}
		reads.gets(strings.Repeat(delivery("b", mib), 4)).works()
		<-time.After(DefaultWriteTimeout)
		d.hasEnded(map[Cause]int{CauseSlow: 200})
		frozen[0].endsWith("")
		d.logged(`msg="client cut off" listener=nats user="" remote=pipe client_id=test bytes=34816 err="slow consumer`)
	})
}

// Goal: a burst to many subscribers that keep up closes none of them. Method: one write whose copies are several times the share.
func TestFanOutFitsTheShare(t *testing.T) {
	inBubble(t, withShares(Options{}, 8*mib), func(_ *testing.T, d *door) {
		for range 100 {
			c := d.connect(terse + "SUB a 1|").works()
			go func() { _, _ = io.Copy(io.Discard, c.in) }()
		}
		d.connect(terse + strings.Repeat(publish("a", 10_000), 200)).works()
		d.hasEnded(nil)
	})
}

// Goal: a subscriber that is slow but moves is cut off only while others need its memory, and the log then names its user. Method: it
// reads a message at 8 KiB a second; then again, while another client holds the whole share.
func TestSlowSubscriber(t *testing.T) {
	inBubble(t, withShares((&office{}).options(), 48*mib), func(t *testing.T, d *door) {
		c := d.connect(loginOf("ann-secret") + "SUB open 1|").works()
		read := func() (err error) {
			c.say(publish("open", mib))
			for left := int64(len(delivery("open", mib)) + 2); left > 0 && err == nil; left -= 8 << 10 {
				<-time.After(time.Second)
				_, err = io.CopyN(io.Discard, c.in, min(left, 8<<10))
			}
			return err
		}
		if err := read(); err != nil {
			t.Fatalf("nobody needs its memory: %v", err)
		}
		other := d.responses.Account("other")
		other.Force(48 * mib)
		if read() == nil {
			t.Error("it has kept memory that others need")
		}
		other.Release()
		d.logged("listener=nats user=ann")
	})
}

// Goal: half-sent messages stay within half of the share, and keep out no publisher at their address. Method: a thousand of the largest
// size; a publisher from before takes no fake time, and a new one waits for one cut-off.
func TestHalfSentMessages(t *testing.T) {
	inBubble(t, withShares(Options{}, 48*mib), func(t *testing.T, d *door) {
		publisher, half := d.connect(terse+publish("a", mib)).works(), terse+publish("a", mib)[:10_000]
		<-time.After(3 * trimInterval)
		for range 1000 {
			c := d.connect("")
			go c.say(half)
			synctest.Wait()
		}
		began := time.Now()
		if publisher.say(publish("a", mib)).works(); time.Since(began) > 0 || d.used() > 24*mib {
			t.Errorf("a publisher from before waited %s; %d bytes are held", time.Since(began), d.used())
		}
		if d.connect(terse + publish("a", mib)).works(); time.Since(began) > cutOffTime {
			t.Errorf("a new publisher waited %s", time.Since(began))
		}
		<-time.After(2 * cutOffTime)
		d.logged("a message has begun and does not arrive")
	})
}

// bulky is a service that responds to every request with the largest message.
type bulky struct{ client router.Client }

func (bulky) Open(c router.Client) router.Session { return bulky{c} }
func (bulky) Flush()                              {}
func (bulky) Close()                              {}

func (b bulky) Publish(m *nats.Message) bool {
	b.client.Send([]router.Outgoing{{To: m.Reply, Message: nats.Message{Payload: []byte(strings.Repeat("x", mib))}}})
	return true
}

// Goal: a client that asks for more than it reads is slowed down, not cut off. Method: it sends requests for several times the share,
// and reads only when the node has come to rest.
func TestRequestsWaitForTheirClient(t *testing.T) {
	o := Options{Service: func(router.Sender) router.Service { return bulky{} }}
	inBubble(t, withShares(o, 8*mib), func(_ *testing.T, d *door) {
		c := d.connect(terse + "SUB a 1|").works()
		go c.say(strings.Repeat(fmt.Sprintf("PUB %sDIRECT.GET.S a 0||", requestPrefix), 20))
		for range 20 {
			synctest.Wait()
			c.gets(delivery("a", mib))
		}
		d.hasEnded(nil)
	})
}
