package listener

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
)

// authentications takes the password "right", and every token for as many seconds as it has letters.
type logins struct {
	Authenticator
	asked atomic.Int64
}

func (l *logins) Password(ctx context.Context, _ Origin, user, password string) (*caller.Principal, error) {
	l.asked.Add(1)
	switch password {
	case "right":
		return &caller.Principal{Name: user}, nil
	case "slow":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, fault.New(fault.AuthenticationFailed, "wrong")
}

func (l *logins) Token(_ context.Context, _ Origin, token string) (*caller.Principal, error) {
	l.asked.Add(1)
	return &caller.Principal{Name: token, Expires: time.Now().Add(time.Duration(len(token)) * time.Second)}, nil
}

func (l *logins) Certificate(Origin) (*caller.Principal, error) {
	l.asked.Add(1)
	return &caller.Principal{Name: "certified"}, nil
}

func (l *logins) Check(p *caller.Principal) error {
	if !p.Expires.IsZero() && time.Now().After(p.Expires) {
		return fault.New(fault.AuthenticationFailed, "expired")
	}
	return nil
}

// pipes is a listener that always has a connection.
type pipes struct{ net.Listener }

func (pipes) Accept() (net.Conn, error) {
	c, _ := net.Pipe()
	return c, nil
}

// inBubble runs a test in fake time, at a listener that admits one connection.
func inBubble(t *testing.T, test func(t *testing.T, l *logins, come func(*tls.ConnectionState) *Session)) {
	synctest.Test(t, func(t *testing.T) {
		l := &logins{}
		door := Limit(pipes{}, Limits{Sessions: "test", Security: Security{Authenticator: l}, Connections: 1, Full: func(net.Conn) {}})
		test(t, l, func(state *tls.ConnectionState) *Session {
			c, err := door.Accept()
			if err == nil {
				err = SessionOf(c).Begin(state)
			}
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(SessionOf(c).Abort)
			return SessionOf(c)
		})
	})
}

func basic(user, password string) []string {
	return []string{"Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}
}

// Goal: what a connection shows is checked once, right or wrong, and users on one connection stay apart. Method: many requests at
// once, and a count of the checks.
func TestCheckedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, l *logins, come func(*tls.ConnectionState) *Session) {
		v := come(nil)
		if _, err := v.Login(t.Context(), nil); !errors.Is(err, fault.AuthenticationFailed) || v.Admitted() {
			t.Errorf("without a login: %v", err)
		}
		var wg sync.WaitGroup
		for i := range 30 {
			user, password := fmt.Sprint(i%3), []string{"right", "right", "wrong"}[i%3]
			wg.Go(func() {
				if p, err := v.Login(t.Context(), basic(user, password)); (err == nil) != (password == "right") || err == nil && p.Name != user {
					t.Errorf("user %s is %v, %v", user, p, err)
				}
			})
		}
		if wg.Wait(); l.asked.Load() != 3 || !v.Admitted() {
			t.Errorf("%d checks", l.asked.Load())
		}
		if _, err := v.Login(t.Context(), append(basic("0", "right"), basic("1", "right")...)); err == nil {
			t.Error("two users in one request")
		}
		<-time.After(failureTTL)
		for i := range 2 * maxCachedResults {
			_, _ = v.Login(t.Context(), basic(fmt.Sprint("guess", i), "wrong"))
		}
		asked := l.asked.Load()
		if _, err := v.Login(t.Context(), basic("0", "right")); err != nil || l.asked.Load() != asked || len(v.logins) > maxCachedResults {
			t.Errorf("after many refusals: %v, %d more checks, %d kept", err, l.asked.Load()-asked, len(v.logins))
		}
	})
}

// Goal: a certificate authenticates at once, and a password goes before it without falling back on it. Method: the three
// requests.
func TestCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *logins, come func(*tls.ConnectionState) *Session) {
		v := come(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}})
		if !v.Admitted() {
			t.Error("it is still pending")
		}
		for want, header := range map[string][]string{"certified": nil, "alice": basic("alice", "right"), "": basic("alice", "wrong")} {
			if p, err := v.Login(t.Context(), header); (err != nil) != (want == "") || err == nil && p.Name != want {
				t.Errorf("%v, %v, want %q", p, err, want)
			}
		}
	})
}

// Goal: a connection lasts as long as one of its authentications, then gives its place to another, and one without authentication
// is closed by the limiter even while it is being checked. Method: tokens of 2 and 20 seconds in fake time, at a listener with one
// place.
func TestEndsWithItsLogins(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *logins, come func(*tls.ConnectionState) *Session) {
		v, begun := come(nil), time.Now()
		for _, seconds := range []int{2, 20} {
			if _, err := v.Login(t.Context(), []string{"bearer " + strings.Repeat("t", seconds)}); err != nil {
				t.Fatal(err)
			}
		}
		second := come(nil)
		if _, err := second.Login(t.Context(), basic("alice", "right")); !errors.Is(err, fault.LoginUnavailable) {
			t.Errorf("one too many: %v", err)
		}
		if _, err := second.Login(second.Context(), basic("alice", "slow")); err == nil || time.Since(begun) != AuthTimeout {
			t.Errorf("a slow check ends after %s: %v", time.Since(begun), err)
		}
		if <-v.Context().Done(); time.Since(begun) != 20*time.Second+graceChecks*RecheckInterval {
			t.Errorf("closed after %s", time.Since(begun))
		}
		if _, err := come(nil).Login(t.Context(), basic("alice", "right")); err != nil {
			t.Errorf("the place is not free: %v", err)
		}
	})
}

// Goal: every user without a colon and every password come through as they were sent. Method: random bytes from a seed.
func TestParseRandom(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		b := make([]byte, r.IntN(12))
		for i := range b {
			b[i] = []byte{':', ' ', byte(r.Uint32())}[r.IntN(3)]
		}
		return string(b)
	}
	for range 2000 {
		want := credentials{user: strings.ReplaceAll(text(), ":", ""), secret: text()}
		if got, ok := parse(basic(want.user, want.secret)[0]); !ok || got != want {
			t.Fatalf("%+v is read as %+v, %v", want, got, ok)
		}
	}
	for _, bad := range []string{"", "Basic", "Basic YQ==", "Basic YTpi!", "Bearer", "Bearer  ", "Bearerx y", "Digest YTpi"} {
		if c, ok := parse(bad); ok {
			t.Errorf("%q is read as %+v", bad, c)
		}
	}
}

// Goal: whatever is read of a header says the same when it is written again. Method: fuzzing.
func FuzzParse(f *testing.F) {
	f.Add("Basic YTpi")
	f.Add("bEARER  a.b.c ")
	f.Fuzz(func(t *testing.T, header string) {
		c, ok := parse(header)
		again := basic(c.user, c.secret)[0]
		if c.token {
			again = "Bearer " + c.secret
		}
		if same, read := parse(again); ok && (!read || same != c) {
			t.Errorf("%+v, then %+v", c, same)
		}
	})
}
