package login

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	xdg "github.com/xdg-go/scram"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// marker is in every password, so that it can be looked for.
const marker = "s3cret"

var (
	near = listener.Origin{Door: "kafka", Remote: "127.0.0.1:4000"}
	far  = listener.Origin{Door: "kafka", Remote: "192.0.2.1:4000"} // only a text: nothing is dialled
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// world is a service with its table and its audit. It does not wait after a failure.
type world struct {
	*Service
	t     testing.TB
	table atomic.Pointer[placement.Table]
	life  uint64

	mu     sync.Mutex
	events []audit.Event
}

func newWorld(t testing.TB, o Options) *world {
	w := &world{t: t}
	w.table.Store(&placement.Table{ClusterID: "one"})
	o.Table = w.table.Load
	if o.Note == nil {
		o.Note = func(e audit.Event) {
			if strings.Contains(fmt.Sprint(e), marker) {
				t.Errorf("a secret in the audit: %+v", e)
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.events = append(w.events, e)
		}
	}
	w.Service = sure(New(o))
	w.delay = 0
	t.Cleanup(w.Close)
	return w
}

func oauthOf(i *logintest.Issuer) OAuth {
	return OAuth{Issuer: i.URL, Audience: logintest.Audience, Keys: i.Keys}
}

func (w *world) change(c access.UserChange) {
	next := *w.table.Load()
	w.life++
	next.Access = next.Access.With(permit.Change{Users: []access.UserChange{c}, Life: w.life})
	w.table.Store(&next)
}

func (w *world) set(name, password string, mechanisms ...access.Mechanism) {
	for _, m := range mechanisms {
		w.change(access.UserChange{Name: name, Set: []access.Credential{sure(access.NewCredential(m, password, access.MinIterations))}})
	}
}

func (w *world) remove(name string) {
	w.change(access.UserChange{Name: name, Remove: scramMechanisms[:]})
}

// noted returns the one event since it was called last.
func (w *world) noted() audit.Event {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	events := w.events
	if w.events = nil; len(events) != 1 {
		w.t.Fatalf("not one event: %+v", events)
	}
	return events[0]
}

func scramClient(m access.Mechanism, name, password string) *xdg.Client {
	return sure(xdg.HashGeneratorFcn(m.Hash()).NewClientUnprepped(name, password, ""))
}

// scram authenticates with a client that is not ours, which also checks the server's signature.
func (w *world) scram(m access.Mechanism, client *xdg.Client) (p *caller.Principal, err error) {
	e, err := w.Begin(near, m.String())
	if err != nil {
		return nil, err
	}
	talk := client.NewConversation()
	for say := sure(talk.Step("")); p == nil; {
		var answer []byte
		if answer, p, err = e.Step(w.t.Context(), []byte(say)); err != nil {
			return nil, err
		}
		say = sure(talk.Step(string(answer)))
	}
	if !talk.Valid() {
		w.t.Error("the client does not believe the server")
	}
	return p, nil
}

// say begins an authentication and sends one message.
func (w *world) say(mechanism, message string) (listener.SASLSession, string, *caller.Principal, error) {
	e := sure(w.Begin(near, mechanism))
	answer, p, err := e.Step(w.t.Context(), []byte(message))
	return e, string(answer), p, err
}

var passwordMethods = []string{"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "password"}

func (w *world) login(method, name, password string) (*caller.Principal, error) {
	switch method {
	case "password":
		return w.Password(w.t.Context(), near, name, password)
	case plain:
		_, _, p, err := w.say(plain, "\x00"+name+"\x00"+password)
		return p, err
	}
	m := sure(access.ParseMechanism(method))
	return w.scram(m, scramClient(m, name, password))
}

// Goal: each way with a password lets in who has it, and tells all others the same. Method: a table, with the audit.
func TestPasswords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{AdminPassword: marker + "-admin", SuperUsers: []string{"ann"}})
	w.set("ann", marker, access.ScramSHA256, access.ScramSHA512)
	w.set("CN=bö,O=2C", marker+"é ,=", access.ScramSHA256, access.ScramSHA512)
	for _, method := range passwordMethods {
		for password, want := range map[string]caller.Principal{
			marker + "-admin": {Name: "admin", Super: true}, marker: {Name: "ann", Super: true, Life: 1},
			marker + "é ,=": {Name: "CN=bö,O=2C", Life: 3},
		} {
			want.Host, want.Door, want.Method = "127.0.0.1", "kafka", method
			if p, err := w.login(method, want.Name, password); err != nil || *p != want {
				t.Errorf("%+v: got %+v, %v", want, p, err)
			}
			if e := w.noted(); e != (audit.Event{Kind: audit.Login, User: want.Name, Door: "kafka", Remote: near.Remote, Method: method}) {
				t.Errorf("%+v: noted %+v", want, e)
			}
		}
		for name, noted := range map[string]string{"ann": "ann", "admin": "admin", marker: ""} {
			if p, err := w.login(method, name, marker+"?"); p != nil || err != error(errWrong) {
				t.Errorf("%s, %s with a wrong password: %v, %v", method, name, p, err)
			}
			if e := w.noted(); e.Kind != audit.LoginFailed || e.User != noted {
				t.Errorf("%s, %s: noted %+v", method, name, e)
			}
		}
	}
	if !w.Super("admin") || !w.Super("ann") || w.Super("bob") || newWorld(t, Options{}).Super("admin") {
		t.Error("Super is wrong")
	}
}

// Goal: the admin gets in while the node starts, and others are told to try again. Method: no table.
func TestStarting(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{AdminPassword: marker})
	w.table.Store(nil)
	for _, method := range passwordMethods {
		if p, err := w.login(method, "admin", marker); err != nil || !p.Super || w.Check(p) != nil {
			t.Errorf("%s, admin: %v, %v", method, p, err)
		}
		if _, err := w.login(method, "ann", marker); !errors.Is(err, fault.LoginUnavailable) {
			t.Errorf("%s, ann: %v", method, err)
		}
	}
}

// Goal: names with a meaning of their own log nobody in, whatever the table has. Method: store them past its checks.
func TestReservedNamesHaveNoPassword(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	for _, name := range []string{"admin", "*", "ANONYMOUS", "a\nb"} {
		w.set(name, marker, access.ScramSHA256)
		if p, err := w.login("password", name, marker); err == nil {
			t.Errorf("let in: %+v", p)
		}
	}
}

// Goal: only what can work is offered, and nothing that others could read. Method: ask with each setting, from near and far.
func TestMechanisms(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	all, bare, one := newWorld(t, Options{AdminPassword: marker, OAuth: oauthOf(issuer)}), newWorld(t, Options{}), newWorld(t, Options{})
	one.set("ann", marker, access.ScramSHA512)
	for _, c := range []struct {
		w    *world
		from listener.Origin
		want string
	}{
		{all, near, "SCRAM-SHA-256 SCRAM-SHA-512 PLAIN OAUTHBEARER"}, {all, far, "SCRAM-SHA-256 SCRAM-SHA-512"},
		{bare, near, ""}, {one, near, "SCRAM-SHA-512 PLAIN"},
	} {
		offered := c.w.Mechanisms(c.from)
		if got := strings.Join(offered, " "); got != c.want {
			t.Errorf("offered %q, not %q", got, c.want)
		}
		for _, m := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512", plain, oauthBearer, "GSSAPI", "", marker} {
			if _, err := c.w.Begin(c.from, m); errors.Is(err, fault.UnsupportedSASLMechanism) == slices.Contains(offered, m) {
				t.Errorf("%q of %q: %v", m, c.want, err)
			}
		}
	}
	_, byPassword := all.Password(t.Context(), far, "admin", marker)
	_, byToken := all.Token(t.Context(), far, issuer.Token("ann", time.Hour))
	_, byPlain := all.Begin(far, plain)
	for _, err := range []error{byPassword, byToken, byPlain} {
		if err == nil || !strings.Contains(err.Error(), "only over TLS") {
			t.Errorf("in plain text from afar: %v", err)
		}
	}
}

// Goal: an authentication ends with its user or its time, and asking costs nothing. Method: change table and clock; count.
func TestCheck(t *testing.T) {
	now, reads := time.Now(), 0
	w := newWorld(t, Options{Now: func() time.Time { reads++; return now }})
	w.set("ann", marker, access.ScramSHA256)
	ann := sure(w.login(plain, "ann", marker))
	w.set("ann", marker+"2", access.ScramSHA256)
	var err error
	if n := testing.AllocsPerRun(100, func() { err = w.Check(ann) }); n != 0 || reads != 0 || err != nil {
		t.Errorf("%v allocations, %d reads of the clock, %v", n, reads, err)
	}
	if err := w.Check(&caller.Principal{Name: "bob", Expires: now.Add(time.Second)}); err != nil {
		t.Error(err)
	}
	w.remove("ann")
	deleted := w.Check(ann)
	w.set("ann", marker, access.ScramSHA256)
	for name, err := range map[string]error{
		"deleted": deleted, "made anew": w.Check(ann), "nobody": w.Check(nil),
		"expired": w.Check(&caller.Principal{Name: "bob", Expires: now.Add(-time.Second)}),
	} {
		if !errors.Is(err, fault.AuthenticationFailed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Goal: the issuer of tests works in both its forms. Method: authenticate with its tokens, directly and by SASL.
func TestTokensLogIn(t *testing.T) {
	t.Parallel()
	served := logintest.NewIssuer(t)
	byURL := oauthOf(served)
	byURL.Keys = served.URL + "/keys"
	file := logintest.NewFileIssuer(t)
	for o, issuer := range map[OAuth]*logintest.Issuer{oauthOf(served): served, byURL: served, oauthOf(file): file} {
		w := newWorld(t, Options{OAuth: o, AdminPassword: marker, SuperUsers: []string{"ann"}})
		p, err := w.Token(t.Context(), near, issuer.Token("admin", time.Hour))
		if err != nil || p.Name != "admin" || p.Super || p.Method != "token" || time.Until(p.Expires).Round(time.Hour) != time.Hour {
			t.Fatalf("%+v: %+v, %v", o, p, err)
		}
		_, answer, p, err := w.say(oauthBearer, "n,a=ann,\x01host=x\x01auth=bearer "+issuer.Token("ann", time.Hour)+"\x01\x01")
		if err != nil || answer != "" || p.Name != "ann" || !p.Super || p.Method != oauthBearer {
			t.Fatalf("%+v: %+v, %v", o, p, err)
		}
	}
}
