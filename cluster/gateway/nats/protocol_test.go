package nats

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	natsgo "github.com/nats-io/nats.go"
)

// Goal: the options of CONNECT and the errors that a connection survives work as at nats-server, and the service is offered what
// may be stored. Method: what one connection says, and all that it gets.
func TestConversations(t *testing.T) {
	for name, c := range map[string][2]string{
		"typed":      {"sub a 1|pub a 2|hi|unsub 1|", "+OK|+OK|MSG a 1 2|hi|+OK|"},
		"no echo":    {`CONNECT {"echo":false}|SUB a 1|PUB a 0||`, "+OK|+OK|+OK|"},
		"pedantic":   {`CONNECT {"verbose":false}|SUB a.* 1|PUB a.* 0||`, "-ERR 'Invalid Publish Subject'|MSG a.* 1 0||"},
		"no filter":  {terse + "SUB a..b 1|", "-ERR 'Invalid Subject'|"},
		"headers":    {terse + "SUB a 1|HPUB a b 12 13|NATS/1.0||x|", "HMSG a 1 b 12 13|NATS/1.0||x|"},
		"count":      {terse + "SUB a 1|PUB a 0||UNSUB 1 2|PUB a 0||PUB a 0||", "MSG a 1 0||MSG a 1 0||"},
		"unanswered": {`CONNECT {"verbose":false}|SUB in 1|PUB a in 0||`, ""},
		"stored":     {terse + "SUB in 1|SUB store 2|PUB store in 0||", "MSG store 2 in 0||MSG in 1 4|test|"},
		"no subject": {terse + "SUB in 1|PUB store.* in 0||", "MSG in 1 4|test|"},
		"filter":     {terse + "SUB in 1|PUB $JS.API.CONSUMER.CREATE.S.C.a.> in 0||", "MSG in 1 4|test|"},
		"reserved":   {terse + "SUB a 1|PUB a $JS.ACK.x 0||", `-ERR 'Permissions Violation for Publish with Reply of "$JS.ACK.x"'|`},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, new(store).options(), func(_ *testing.T, d *door) { d.connect(c[0] + "PING|").gets(c[1] + "PONG|").works() })
		})
	}
	inBubble(t, Options{}, func(_ *testing.T, d *door) {
		old := d.connect(`CONNECT {"verbose":false}|SUB a 1|`).works()
		d.connect(terse + "HPUB a 12 13|NATS/1.0||x|").works()
		old.gets("MSG a 1 1|x|")
	})
}

// Goal: what cannot be read ends that connection with its reason, and no other; a password is not logged. Method: real sockets,
// on which the client goes on sending, so that a careless close would reset them.
func TestMalformed(t *testing.T) {
	t.Parallel()
	d, _ := onSockets(t, new(store).options())
	other := d.connect(terse + "SUB a 1|").works()
	for input, want := range map[string]string{
		"GET / HTTP/1.1|": "-ERR 'Unknown Protocol Operation'|",
		`CONNECT {"pass":"sesame","verbose":"sesame"}|`:   "-ERR 'Unknown Protocol Operation'|",
		`CONNECT {"pass":"sesame","protocol":2}|`:         "-ERR 'invalid client protocol'|",
		`CONNECT {"no_responders":true}|`:                 "-ERR 'no responders requires headers support'|",
		"HPUB a 12 12|NATS/1.0|||":                        "-ERR 'message headers not supported'|",
		terse + "PING|PUB a 1048577|":                     "PONG|-ERR 'Maximum Payload Violation'|",
		terse + "PUB a 1|xy|":                             "-ERR 'Unknown Protocol Operation'|",
		"CONNECT " + strings.Repeat("sesame", 1000) + "|": "-ERR 'maximum control line exceeded'|",
		terse + "PUB panic 0||":                           "",
	} {
		c := d.connect(input + publish("a", 100_000))
		c.endsWith(want)
		_ = c.conn.Close()
	}
	_ = other.works().conn.Close()
	d.stop()
	if log := d.log.String(); strings.Contains(log, "sesame") || d.causes[CauseMalformed] != 8 || d.causes[CausePanic] != 1 {
		t.Errorf("ended %v; the log:\n%s", d.causes, log)
	}
}

// Goal: a listener that closes lets go of readers that the service holds, closes the sessions and then the service, and writes
// what that says last; a client that does not read holds it up for DrainTimeout. Method: fake time.
func TestDrain(t *testing.T) {
	o := new(store).options()
	o.DrainTimeout = time.Second
	inBubble(t, o, func(t *testing.T, d *door) {
		reads := d.connect(terse + "SUB last 1|").works()
		d.connect(terse + "SUB last 1|PUB block 0||")
		synctest.Wait()
		begin := time.Now()
		go d.stop()
		reads.endsWith("MSG last 1 1|0|")
		if d.stop(); time.Since(begin) != o.DrainTimeout {
			t.Errorf("it took %s", time.Since(begin))
		}
		d.hasEnded(map[Cause]int{CauseDrain: 2})
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Goal: nats.go publishes, subscribes with wildcards and in groups, and asks. Method: two of its connections on real sockets.
func TestWithTheGoClient(t *testing.T) {
	t.Parallel()
	const patience = time.Minute
	_, address := onSockets(t, new(store).options())
	a, b := must(natsgo.Connect(address, natsgo.Timeout(patience))), must(natsgo.Connect(address, natsgo.Timeout(patience)))
	defer a.Close()
	defer b.Close()
	if js, level := a.ConnectedServerJetStream(); !js || level != 3 || a.ConnectedServerVersion() != Version ||
		must(a.GetClientID()) == must(b.GetClientID()) || a.MaxPayload() != 1<<20 {
		t.Errorf("INFO: JetStream %v, level %d, version %s", js, level, a.ConnectedServerVersion())
	}
	all := must(b.SubscribeSync("work.>"))
	for range 2 {
		must(b.QueueSubscribe("work.*", "workers", func(m *natsgo.Msg) { _ = m.RespondMsg(&natsgo.Msg{Header: m.Header, Data: m.Data}) }))
	}
	must(0, b.FlushTimeout(patience))
	for _, size := range []int{0, 1, 3000, 100_000, 1<<20 - 24, 5} {
		m := &natsgo.Msg{Subject: "work.x", Header: natsgo.Header{"k": {"1", "2"}}, Data: bytes.Repeat([]byte{byte(size)}, size)}
		for _, got := range []*natsgo.Msg{must(a.RequestMsg(m, patience)), must(all.NextMsg(patience))} {
			if !bytes.Equal(got.Data, m.Data) || len(got.Header["k"]) != 2 {
				t.Errorf("%d bytes came as %d, with %v", size, len(got.Data), got.Header)
			}
		}
	}
	if _, err := a.Request("nobody", nil, patience); !errors.Is(err, natsgo.ErrNoResponders) {
		t.Errorf("a request to nobody: %v", err)
	}
}

// BenchmarkAnsweredPublish is the listener's part of a publish with an acknowledgement: 1 KiB in, a few bytes out, 500 at a time.
func BenchmarkAnsweredPublish(b *testing.B) {
	d, _ := onSockets(b, new(store).options())
	c := d.connect(terse + "SUB _INBOX.abcdefghijklmnopqrstuv.* 1|")
	const inbox = "_INBOX.abcdefghijklmnopqrstuv.abcdefgh"
	requests := []byte(strings.Repeat(strings.ReplaceAll(publish("store.orders "+inbox, 1024), "|", "\r\n"), 500))
	answers := strings.Repeat("MSG "+inbox+" 1 4\r\ntest\r\n", 500)
	b.SetBytes(int64(len(requests)))
	b.ReportAllocs()
	for b.Loop() {
		must(c.conn.Write(requests))
		c.gets(answers)
	}
}

// Goal: under traffic from several sides each subscriber gets each publisher's messages in order and a queue group gets each once.
// Method: nats.go on real sockets, while other subscriptions come and run out.
func TestManyAtOnce(t *testing.T) {
	t.Parallel()
	const clients, each, patience = 4, 500, time.Minute
	_, address := onSockets(t, Options{})
	var conns []*natsgo.Conn
	var all []*natsgo.Subscription
	work := make(chan *natsgo.Msg, 2*clients*each)
	for range clients {
		c := must(natsgo.Connect(address, natsgo.Timeout(patience)))
		defer c.Close()
		conns, all = append(conns, c), append(all, must(c.SubscribeSync("n.*")))
		must(c.ChanQueueSubscribe("n.>", "q", work))
		must(0, c.FlushTimeout(patience))
	}
	var publishers sync.WaitGroup
	for i, c := range conns {
		publishers.Go(func() {
			for n := range each {
				must(0, must(c.SubscribeSync("*.*")).AutoUnsubscribe(2))
				must(0, c.Publish(fmt.Sprint("n.", i), fmt.Append(nil, n)))
			}
			must(0, c.FlushTimeout(patience))
		})
	}
	publishers.Wait()
	for i, s := range all {
		next := map[string]int{}
		for range clients * each {
			m := must(s.NextMsg(patience))
			if string(m.Data) != fmt.Sprint(next[m.Subject]) {
				t.Fatalf("%s: %s came for %d", m.Subject, m.Data, next[m.Subject])
			}
			next[m.Subject]++
		}
		must(0, conns[i].FlushTimeout(patience))
	}
	if len(work) != clients*each {
		t.Errorf("the group got %d of %d", len(work), clients*each)
	}
}
