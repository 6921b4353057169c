//go:build node || integration

package security

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/access"
)

// natsUser is a connection of nats.go. Its methods end the test where they fail.
type natsUser struct {
	*nats.Conn
	t        *testing.T
	js       js.JetStream
	troubles chan error // what the node has said by -ERR
}

func (w *world) dialNATS(t *testing.T, options ...nats.Option) (*natsUser, error) {
	u := &natsUser{t: t, troubles: make(chan error, 1024)}
	options = append(options, nats.Timeout(patience), nats.NoReconnect(),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { u.troubles <- err }))
	var err error
	if u.Conn, err = nats.Connect(w.NATSAddr(), options...); err != nil {
		return nil, err
	}
	t.Cleanup(u.Close)
	u.js, err = js.New(u.Conn, js.WithDefaultTimeout(patience))
	return u, err
}

// natsAs connects with the certificate of a user.
func (w *world) natsAs(t *testing.T, user string) *natsUser {
	t.Helper()
	u, err := w.dialNATS(t, nats.Secure(w.certificateOf(t, user)))
	check(t, err)
	return u
}

func (w *world) natsAdmin(t *testing.T) *natsUser {
	t.Helper()
	u, err := w.dialNATS(t, nats.Secure(w.trust()), nats.UserInfo("admin", adminPassword))
	check(t, err)
	return u
}

// settle returns when the node has done all that was sent, and the client has read what it said before.
func (u *natsUser) settle() {
	u.t.Helper()
	check(u.t, u.FlushTimeout(patience))
}

func (u *natsUser) listen(filter string) *nats.Subscription {
	u.t.Helper()
	s, err := u.SubscribeSync(filter)
	check(u.t, err)
	u.settle()
	return s
}

func (u *natsUser) next(s *nats.Subscription) *nats.Msg {
	u.t.Helper()
	m, err := s.NextMsg(patience)
	check(u.t, err)
	return m
}

func (u *natsUser) gotNothing(all ...*nats.Subscription) {
	u.t.Helper()
	u.settle()
	for _, s := range all {
		if n, _, _ := s.Pending(); n > 0 {
			m := u.next(s)
			u.t.Errorf("%s got %s %v %q", s.Subject, m.Subject, m.Header, m.Data)
		}
	}
}

// isTold waits for an -ERR with a text, and passes over others.
func (u *natsUser) isTold(text string) {
	u.t.Helper()
	for ctx := within(u.t); ; {
		select {
		case err := <-u.troubles:
			if strings.Contains(err.Error(), text) {
				return
			}
		case <-ctx.Done():
			u.t.Fatalf("the client is not told %q", text)
		}
	}
}

// ask returns the response to a request as text: its status, if it has one, and its payload.
func (u *natsUser) ask(subject, body string) string {
	u.t.Helper()
	m, err := u.Request(subject, []byte(body), patience)
	if errors.Is(err, nats.ErrNoResponders) {
		return "503"
	}
	check(u.t, err)
	return statusAndPayload(m)
}

func statusAndPayload(m *nats.Msg) string {
	return strings.TrimSpace(m.Header.Get("Status") + " " + m.Header.Get("Description") + string(m.Data))
}

func (u *natsUser) makeStream(name string, messages ...string) js.Stream {
	u.t.Helper()
	s, err := u.js.CreateStream(within(u.t), js.StreamConfig{Name: name, Subjects: []string{name + ".>"}, AllowDirect: true})
	check(u.t, err)
	for _, m := range messages {
		_, err := u.js.Publish(within(u.t), name+".x", []byte(m))
		check(u.t, err)
	}
	return s
}

// forget removes the ACLs of a user for one kind of resource.
func (w *world) forget(t *testing.T, user string, kind access.Kind) {
	t.Helper()
	_, err := w.Client().DeleteRules(within(t), access.Filter{Principal: access.UserPrefix + user, Kind: kind})
	check(t, err)
}

// Goal: a password, a token and a certificate authenticate, a client that does it wrong is told how, an authentication ends with
// its user, and no secret is logged. Method: nats.go, and a client that types, at a real node.
func TestNATSLogins(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	w := newWorld(t, func(c *cluster.Config) {
		c.Security.OAuth = cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: issuer.Keys}
	})
	password := w.addUser(t, "ann")
	w.allow(t, "ann", access.Subject, "ann", access.Read)
	// The password replaces the certificate.
	ann, err := w.dialNATS(t, nats.Secure(w.certificateOf(t, "bob")), nats.UserInfo("ann", password))
	check(t, err)
	news := ann.listen("ann")
	admin := w.natsAdmin(t)
	check(t, admin.Publish("ann", []byte("hello")))
	if m := ann.next(news); string(m.Data) != "hello" || ann.ConnectedServerName() == "" {
		t.Errorf("got %q from %q", m.Data, ann.ConnectedServerName())
	}
	bearer, err := w.dialNATS(t, nats.Secure(w.trust()), nats.Token(issuer.Token("ann", time.Hour)))
	check(t, err)
	own := bearer.listen("ann")
	check(t, admin.Publish("ann", nil))
	bearer.next(own)
	bob := w.natsAs(t, "bob")
	bob.listen("ann")
	bob.isTold(`Permissions Violation for Subscription to "ann"`)

	const marker = "s3cr3t-marker"
	for name, o := range map[string]nats.Option{
		"wrong password": nats.UserInfo("ann", marker), "no such user": nats.UserInfo("nobody", marker), "token": nats.Token(marker),
		"nothing": nats.Name("nothing"),
	} {
		if _, err := w.dialNATS(t, nats.Secure(w.trust()), o); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("%s: %v", name, err)
		}
	}
	plain, err := net.Dial("tcp", w.NATSAddr())
	check(t, err)
	defer func() { _ = plain.Close() }()
	in := bufio.NewReader(plain)
	info, err := in.ReadString('\n')
	check(t, err)
	_, err = fmt.Fprintf(plain, "CONNECT {\"user\":\"ann\",\"pass\":%q}\r\nPING\r\n", marker)
	check(t, err)
	if rest, _ := io.ReadAll(in); string(rest) != "-ERR 'Secure Connection - TLS Required'\r\n" ||
		!strings.Contains(info, `"auth_required":true,"tls_required":true}`) || strings.Contains(info, "millstream") {
		t.Errorf("a client without TLS gets %q and %q", info, rest)
	}

	check(t, w.Client().DeleteUser(within(t), "ann"))
	ann.isTold(nats.ErrAuthExpired.Error())
	if log := w.log.String(); strings.Contains(log, marker) || strings.Contains(log, password) {
		t.Errorf("the log has a secret:\n%s", log)
	}
}

// Goal: with the ACLs that docs/clients/nats.md names, and no other, a user works with a bucket, an object store, pull and push
// consumers, and requests. Method: nats.go as such users.
func TestNATSWithLeastRules(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann, ctx := w.natsAdmin(t), w.natsAs(t, "ann"), within(t)
	_, err := admin.js.CreateKeyValue(ctx, js.KeyValueConfig{Bucket: "settings"})
	check(t, err)
	_, err = admin.js.CreateObjectStore(ctx, js.ObjectStoreConfig{Bucket: "files"})
	check(t, err)
	admin.makeStream("orders")
	w.allow(t, "ann", access.Topic, "KV_settings", access.Read, access.Write)
	w.allow(t, "ann", access.Topic, "OBJ_files", access.Read, access.Write, access.Delete)
	w.allow(t, "ann", access.Topic, "orders", access.Read, access.Write)
	w.allow(t, "ann", access.Group, "ship…", access.Read)
	same := func(what string, got []byte, err error) {
		t.Helper()
		if err != nil || string(got) != "value" {
			t.Fatalf("%s: %q, %v", what, got, err)
		}
	}

	kv, err := ann.js.KeyValue(ctx, "settings")
	check(t, err)
	watch, err := kv.Watch(ctx, "k", js.UpdatesOnly())
	check(t, err)
	_, err = kv.PutString(ctx, "k", "value")
	check(t, err)
	entry, err := kv.Get(ctx, "k")
	check(t, err)
	same("get", entry.Value(), nil)
	same("watch", (<-watch.Updates()).Value(), watch.Stop())
	check(t, kv.Delete(ctx, "k"))

	files, err := ann.js.ObjectStore(ctx, "files")
	check(t, err)
	_, err = files.PutString(ctx, "f", "value")
	check(t, err)
	file, err := files.GetBytes(ctx, "f")
	same("object", file, err)

	_, err = ann.js.Publish(ctx, "orders.eu", []byte("value"))
	check(t, err)
	pull, err := ann.js.CreateConsumer(ctx, "orders", js.ConsumerConfig{Durable: "shipping"})
	check(t, err)
	ordered, err := ann.js.OrderedConsumer(ctx, "orders", js.OrderedConsumerConfig{})
	check(t, err)
	m, err := pull.Next(js.FetchMaxWait(patience))
	check(t, err)
	same("pull", m.Data(), m.DoubleAck(ctx))
	m, err = ordered.Next(js.FetchMaxWait(patience))
	check(t, err)
	same("ordered", m.Data(), nil)
	inbox := ann.listen(nats.NewInbox())
	_, err = ann.js.CreatePushConsumer(ctx, "orders", js.ConsumerConfig{Durable: "shipped", DeliverSubject: inbox.Subject})
	check(t, err)
	pushed := ann.next(inbox)
	same("push", pushed.Data, pushed.AckSync(nats.Context(ctx)))

	w.allow(t, "ann", access.Subject, "help", access.Write)
	w.allow(t, "bob", access.Subject, "help", access.Read)
	bob := w.natsAs(t, "bob")
	_, err = bob.Subscribe("help", func(m *nats.Msg) { _ = m.Respond(m.Data) })
	check(t, err)
	bob.settle()
	same("request", []byte(ann.ask("help", "value")), nil)
	if ann.settle(); ann.LastError() != nil || strings.Contains(w.log.String(), "request denied") {
		t.Errorf("something was denied: %v\n%s", ann.LastError(), w.log)
	}
}
