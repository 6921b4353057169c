//go:build node || integration

package security

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// actorClient makes a request (call, send, state, types) about the counter "a" of the application "shop", and returns the response or
// the error as text.
type actorClient func(verb, message, requestID string) string

var actorProtocols = map[string]func(*world, *testing.T, string) actorClient{
	"grpc": (*world).actorsByGRPC, "http": (*world).actorsByHTTP, "nats": (*world).actorsByNATS,
}

func (w *world) actorsByGRPC(t *testing.T, user string) actorClient {
	c := w.goClient(t, remote.WithTLS(w.certificateOf(t, user)))
	return func(verb, message, requestID string) string {
		r := call.Request{To: call.Address{App: "shop", Type: "counter", ID: "a"}, Message: []byte(message), RequestID: requestID}
		switch verb {
		case "call":
			reply, err := c.CallActor(within(t), r)
			return string(reply) + fault.CodeOf(err).Reason()
		case "send":
			return fault.CodeOf(c.SendToActor(within(t), r)).Reason()
		case "state":
			s, err := c.ActorState(within(t), r.To)
			return string(s.State) + fault.CodeOf(err).Reason()
		}
		return fmt.Sprint(c.ActorTypes(within(t), ""))
	}
}

func (w *world) actorsByHTTP(t *testing.T, user string) actorClient {
	transport := &http.Transport{TLSClientConfig: w.certificateOf(t, user), DisableKeepAlives: true}
	return func(verb, message, requestID string) string {
		method, path := http.MethodPost, "/shop/counter/a/"+verb
		if read, ok := map[string]string{"state": "/shop/counter/a", "list": "/shop/counter", "types": ""}[verb]; ok {
			method, path = http.MethodGet, read
		}
		r, err := http.NewRequestWithContext(within(t), method, "https://"+w.HTTPAddr()+"/api/v1/virtual-actors"+path, strings.NewReader(message))
		check(t, err)
		r.Header.Set("Idempotency-Key", requestID)
		response, err := transport.RoundTrip(r)
		check(t, err)
		text, err := io.ReadAll(response.Body)
		check(t, err)
		check(t, response.Body.Close())
		return string(text)
	}
}

func (w *world) actorsByNATS(t *testing.T, user string) actorClient {
	conn := w.natsAs(t, user)
	return func(verb, message, requestID string) string {
		m := &nats.Msg{Subject: "$ACTOR." + strings.ToUpper(verb), Data: []byte(message), Header: nats.Header{nats.MsgIdHdr: {requestID}}}
		if verb != "types" {
			m.Subject += ".shop.counter.a"
		}
		response, err := conn.RequestMsg(m, patience)
		check(t, err)
		return string(response.Data)
	}
}

// Goal: calling and reading need their own ACLs in every protocol; a request id belongs to its user; a caller reaches neither the
// mailbox nor the replies of others. Method: two callers with one request id, a reader, and a NATS subscriber of everything.
func TestActorCallsAreAuthorized(t *testing.T) {
	t.Parallel()
	w, denied := newWorld(t), fault.TopicDenied.Reason()
	counter.Run(t, "shop", w.Member)
	w.allow(t, "ann", access.Topic, "shop-calls.counter", access.Write)
	w.allow(t, "bob", access.Topic, "shop-calls.counter", access.Write)
	w.allow(t, "reader", access.Topic, "shop-counter-changelog", access.Read)
	subscriber := w.natsAdmin(t)
	everything := subscriber.listen(">")
	for name, connect := range actorProtocols {
		ann, bob, reader := connect(w, t, "ann"), connect(w, t, "bob"), connect(w, t, "reader")
		for i, c := range [][2]string{
			{ann("call", `{"add":1}`, "same"), `{"n":1}`}, {bob("call", `{"add":1}`, "same"), `{"n":2}`},
			{reader("call", `{"add":1}`, "same"), denied}, {reader("send", `{"add":1}`, ""), denied}, {ann("state", "", ""), denied},
			{reader("state", "", ""), `{"n":2}`}, {ann("types", "", ""), "counter"}, {connect(w, t, "nobody")("types", "", ""), "[]"},
		} {
			if !strings.Contains(c[0], c[1]) {
				t.Errorf("%s, request %d: got %s, want %s", name, i, c[0], c[1])
			}
		}
	}
	subscriber.gotNothing(everything)
	if got := w.actorsByHTTP(t, "ann")("list", "", ""); !strings.Contains(got, denied) {
		t.Errorf("a caller lists %s", got)
	}
	ann := w.goClient(t, remote.WithTLS(w.certificateOf(t, "ann")))
	consumer := ann.Consumer()
	defer consumer.Close()
	_, written := ann.Produce(within(t), client.Record{Topic: mailbox.Topic("shop", "counter"), Key: []byte("a"), Value: []byte("{}")})
	read := consumer.Assign(within(t), mailbox.RepliesTopic("shop", "counter"), client.FromEarliest())
	if fault.CodeOf(written) != fault.TopicDenied || fault.CodeOf(read) != fault.TopicDenied {
		t.Errorf("a caller writes the mailbox: %v; and reads the replies: %v", written, read)
	}
}

// Goal: messages count for the produce quota, and replies and states for the fetch quota, in every protocol. Method: as in
// TestGRPCQuotasHold.
func TestActorCallsKeepQuotas(t *testing.T) {
	integration.Only(t)
	limits := map[string]string{
		"call": access.ProduceBytes, "send": access.ProduceBytes, "reply": access.FetchBytes, "state": access.FetchBytes,
	}
	for name, connect := range actorProtocols {
		for use, limit := range limits {
			t.Run(name+"/"+use, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				counter.Run(t, "shop", w.Member)
				as := func(user string) spend {
					w.allow(t, user, access.Topic, "*", access.Read, access.Write)
					return w.spendsOnActors(t, connect(w, t, user), use)
				}
				held, free := as("held"), as("free")
				w.limit(t, "held", quotaRate)
				w.holds(t, limit, held, free)
			})
		}
	}
}

// Goal: the time that a node spends on calls counts for the request quota, in every protocol. Method: calls under a quota of 10 µs a
// second, until one is throttled. The control is a user with a whole CPU.
func TestActorCallsKeepRequestQuota(t *testing.T) {
	integration.Only(t)
	for name, connect := range actorProtocols {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			counter.Run(t, "shop", w.Member)
			setQuota := func(user string, percent float64) error {
				return w.Client().AlterQuotas(within(t), access.QuotaChange{
					Entity: access.Entity{User: access.Party{Name: user}}, Set: map[string]float64{access.RequestTime: percent},
				})
			}
			as := func(user string, percent float64) actorClient {
				w.allow(t, user, access.Topic, "*", access.Read, access.Write)
				check(t, setQuota(user, percent))
				return connect(w, t, user)
			}
			free := as("free", 100)
			for range 3 {
				free("call", `{"add":1}`, "")
			}
			if got := w.pauses(); len(got) > 0 {
				t.Errorf("pauses within the quota: %v", got)
			}
			held, ctx, raised := as("held", 0.001), within(t), make(chan error, 1)
			throttled := func() bool { return w.pauses()[access.RequestTime] != "" }
			go func() { // ends the throttling: each millisecond of a call on a slow machine would cost 100 s
				for ctx.Err() == nil && !throttled() {
					<-time.After(20 * time.Millisecond)
				}
				raised <- setQuota("held", 100)
			}()
			for ; !throttled(); check(t, ctx.Err()) {
				held("call", `{"add":1}`, "")
			}
			check(t, <-raised)
		})
	}
}

func (w *world) spendsOnActors(t *testing.T, c actorClient, use string) spend {
	return func(bytes int) {
		switch use {
		case "reply":
			c("call", fmt.Sprintf(`{"pad":%d}`, bytes), "")
		case "state":
			_, err := actor.Call(within(t), w.Member, "shop", counter.Type, "a", counter.Change{Pad: bytes})
			check(t, err)
			c("state", "", "")
		default:
			c(use, strings.Repeat(" ", bytes)+"{}", "")
		}
	}
}
