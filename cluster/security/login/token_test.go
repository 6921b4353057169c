package login

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/fault"
)

// resign gives the claims of a token another signature.
func resign(token string, algorithm jose.SignatureAlgorithm, key any, o *jose.SignerOptions) string {
	claims := sure(base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1]))
	return sure(sure(sure(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, o)).Sign(claims)).CompactSerialize())
}

// Goal: each bad token is rejected with its cause, and none is quoted. Method: a table of tokens with one flaw each.
func TestBadTokens(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	w := newWorld(t, Options{OAuth: oauthOf(issuer)})
	with := func(claim string, value any) string {
		return issuer.TokenWith(marker, time.Hour, map[string]any{claim: value})
	}
	good := issuer.Token(marker, time.Hour)
	_, own, _ := ed25519.GenerateKey(nil)
	for _, c := range []struct{ token, want string }{
		{issuer.Token(marker, -time.Minute), "has expired"},
		{with("exp", nil), "never expires"},
		{with("exp", 0), "has expired"},
		{with("exp", marker), "cannot be read"},
		{with("nbf", time.Now().Add(time.Hour).Unix()), "not valid yet"},
		{with("aud", marker), "not meant for"},
		{with("aud", nil), "not meant for"},
		{with("iss", marker), "as its issuer"},
		{with("sub", nil), "names no user"},
		{with("sub", 7), "cannot be read"},
		{with("sub", "*"), "names no user"},
		{with("sub", "ANONYMOUS"), "names no user"},
		{with("sub", marker+"\n"), "names no user"},
		{logintest.NewFileIssuer(t).Token(marker, time.Hour), "not signed by"},
		{resign(good, jose.EdDSA, own, &jose.SignerOptions{EmbedJWK: true}), "not signed by"},
		{resign(good, jose.HS256, issuer.KeySet(), nil), "is not a JSON Web Token"},
		{base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + strings.Split(good, ".")[1] + ".", "is not a JSON Web Token"},
		{marker, "is not a JSON Web Token"},
		{strings.Repeat(marker, maxTokenBytes), "more than 48 KiB"},
	} {
		p, err := w.Token(t.Context(), near, c.token)
		if p != nil || !errors.Is(err, fault.AuthenticationFailed) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("want %q: %v, %v", c.want, p, err)
		}
		if e := w.noted(); e.Kind != audit.LoginFailed || e.Error != fmt.Sprint(err) { // so the marker is looked for in it
			t.Errorf("%s: noted %+v", c.want, e)
		}
	}
}

// Goal: another claim can name the user, but no address that is only claimed. Method: tokens with email_verified in each form.
func TestClaim(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	o := oauthOf(issuer)
	o.Claim = "email"
	w := newWorld(t, Options{OAuth: o})
	for verified, ok := range map[any]bool{nil: true, true: true, "true": true, false: false, "false": false} {
		claims := map[string]any{"email": "ann@shop", "email_verified": verified, "aud": []string{"other", logintest.Audience}}
		if p, err := w.Token(t.Context(), near, issuer.TokenWith("7", time.Hour, claims)); (err == nil) != ok || ok && p.Name != "ann@shop" {
			t.Errorf("%v: %v, %v", verified, p, err)
		}
	}
}

// Goal: OAUTHBEARER tells a bad token by a challenge, and takes no second one. Method: answer the challenge with a good token.
func TestBearerChallenge(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	w := newWorld(t, Options{OAuth: oauthOf(issuer)})
	good := "\x01auth=Bearer " + issuer.Token("ann", time.Hour) + "\x01\x01"
	for _, message := range []string{"n,,\x01auth=Bearer " + marker + "\x01\x01", "n,a=admin," + good} {
		e, answer, p, err := w.say(oauthBearer, message)
		if answer != `{"status":"invalid_token"}` || p != nil || err != nil {
			t.Fatalf("first: %q, %v, %v", answer, p, err)
		}
		if _, p, err = e.Step(t.Context(), []byte("n,,"+good)); p != nil || !errors.Is(err, fault.AuthenticationFailed) {
			t.Errorf("second: %v, %v", p, err)
		}
		w.noted()
	}
	for _, message := range []string{"", good, "n,," + good[:len(good)-1], "n,," + strings.Replace(good, "Bearer", "Basic", 1)} {
		if _, _, _, err := w.say(oauthBearer, message); !errors.Is(err, fault.AuthenticationFailed) {
			t.Errorf("%.20q: %v", message, err)
		}
	}
}

// Goal: of a set, only strong public keys for signatures count, and others do no harm. Method: one with each kind, and a token
// of each.
func TestKindsOfKeys(t *testing.T) {
	t.Parallel()
	strong, weak, shared := sure(rsa.GenerateKey(rand.Reader, 2048)), sure(rsa.GenerateKey(rand.Reader, 1024)), make([]byte, 32)
	edPublic, ed, _ := ed25519.GenerateKey(nil)
	otherPublic, other, _ := ed25519.GenerateKey(nil)
	set := sure(json.Marshal(map[string][]any{"keys": {
		map[string]string{"kty": "new"}, jose.JSONWebKey{Key: shared}, jose.JSONWebKey{Key: weak.Public()},
		jose.JSONWebKey{Key: otherPublic, Use: "enc"}, jose.JSONWebKey{Key: strong.Public(), Algorithm: "RS256"}, jose.JSONWebKey{Key: edPublic},
	}}))
	issuer := logintest.NewFileIssuer(t)
	if err := os.WriteFile(issuer.Keys, append([]byte("\ufeff"), set...), 0o600); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, Options{OAuth: oauthOf(issuer)})
	for i, c := range []struct {
		algorithm jose.SignatureAlgorithm
		key       any
		ok        bool
	}{
		{jose.RS256, strong, true}, {jose.EdDSA, ed, true},
		{jose.PS256, strong, false}, {jose.RS256, weak, false}, {jose.EdDSA, other, false}, {jose.HS256, shared, false},
	} {
		if _, err := w.Token(t.Context(), near, resign(issuer.Token("ann", time.Hour), c.algorithm, c.key, nil)); (err == nil) != c.ok {
			t.Errorf("row %d: %v", i, err)
		}
	}
}

// distant is an issuer in fake time, whose fetches are counted, take a second, and may fail.
type distant struct {
	*logintest.Issuer
	w       *world
	down    atomic.Bool
	fetches atomic.Int32
	log     bytes.Buffer
}

func newDistant(t *testing.T, down bool) *distant {
	d := &distant{Issuer: logintest.NewFileIssuer(t), w: newWorld(t, Options{})}
	d.down.Store(down)
	k := &keys{every: refreshEvery, log: slog.New(slog.NewTextHandler(&d.log, nil)), wanted: make(chan struct{}, 1)}
	k.fetch = func(context.Context) ([]byte, error) {
		d.fetches.Add(1)
		set := d.KeySet()
		if pass(time.Second); d.down.Load() {
			return nil, errors.New("down")
		}
		return set, nil
	}
	k.now.Store(&keySet{replaced: make(chan struct{})})
	d.w.keys, d.w.options.OAuth = k, oauthOf(d.Issuer)
	d.w.running.Go(func() { k.follow(t.Context()) })
	synctest.Wait()
	return d
}

// pass lets fake time go by.
func pass(d time.Duration) { <-time.After(d) }

func (d *distant) try(token string) fault.Code {
	_, err := d.w.Token(context.Background(), near, token)
	return fault.CodeOf(err)
}

// Goal: a new key counts with its first token, also during a fetch that is too old for it, and a withdrawn one ends by itself.
// Method: rotate in fake time.
func TestKeysAreFollowed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, false)
		d.Rotate()
		token := d.Token("ann", time.Hour)
		if code := d.try(token); code != fault.None {
			t.Errorf("a new key: %v", code)
		}
		d.Rotate()
		before := d.try(token)
		pass(refreshEvery + time.Minute)
		if after := d.try(token); before != fault.None || after != fault.AuthenticationFailed {
			t.Errorf("a withdrawn key: %v, later %v", before, after)
		}
	})
}

// Goal: tokens cannot make the node flood its issuer. Method: 300 with unknown keys in 30 s of fake time.
func TestUnknownKeysCauseFewFetches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, stranger := newDistant(t, false), logintest.NewFileIssuer(t)
		stranger.Rotate()
		token := stranger.Token("ann", time.Hour)
		var all sync.WaitGroup
		for range 300 {
			pass(100 * time.Millisecond)
			all.Go(func() {
				if code := d.try(token); code != fault.AuthenticationFailed {
					t.Errorf("refused as %v", code)
				}
			})
		}
		all.Wait()
		if n := d.fetches.Load(); n < 2 || n > 11 {
			t.Errorf("%d fetches", n)
		}
	})
}

// Goal: an issuer that is down makes authentications wait only while there are no keys, and is told once. Method: down, up, down
// in fake time.
func TestIssuerDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDistant(t, true)
		token := d.Token("ann", time.Hour)
		for i, c := range []struct {
			down bool
			want fault.Code
		}{{true, fault.LoginUnavailable}, {false, fault.None}, {true, fault.None}} {
			d.down.Store(c.down)
			pass(2 * refreshEvery)
			if code := d.try(token); code != c.want || (d.w.Problem() != nil) != c.down {
				t.Errorf("step %d: %v, problem %v", i, code, d.w.Problem())
			}
		}
		synctest.Wait()
		if n := strings.Count(d.log.String(), "level=WARN"); n != 2 {
			t.Errorf("the log has:\n%s", &d.log)
		}
	})
}

// Goal: whatever an issuer answers is bounded and told. Method: a server on loopback with one flaw for each path.
func TestAnswersOfIssuers(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch flaw := strings.Split(r.URL.Path, "/")[1]; flaw {
		case "large":
			_, _ = w.Write(make([]byte, 2*maxResponseBytes))
		case "circle":
			http.Redirect(w, r, r.URL.Path, http.StatusFound)
		case "away":
			http.Redirect(w, r, "ftp://"+r.Host, http.StatusFound)
		case "other":
			_, _ = fmt.Fprintf(w, `{"issuer": "somebody", "jwks_uri": "http://%s"}`, r.Host)
		case "unsafe":
			_, _ = fmt.Fprintf(w, `{"issuer": "http://%s/unsafe", "jwks_uri": "ftp://%[1]s"}`, r.Host)
		case "page":
			_, _ = fmt.Fprint(w, "<html>")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for flaw, want := range map[string]string{
		"large": "more than 1 MiB", "circle": "too many redirects", "away": "not https", "other": "calls itself", "unsafe": "not https",
		"page": "does not say where", "gone": "status 404",
	} {
		w := newWorld(t, Options{OAuth: OAuth{Issuer: server.URL + "/" + flaw, Audience: "a"}})
		_, err := w.Token(t.Context(), near, logintest.NewFileIssuer(t).Token("ann", time.Hour))
		if !errors.Is(err, fault.LoginUnavailable) || !strings.Contains(fmt.Sprint(w.Problem()), want) {
			t.Errorf("%s: %v, problem %v", flaw, err, w.Problem())
		}
	}
}

// Goal: settings that cannot work or are not safe are rejected. Method: tables; nothing is dialled.
func TestSettings(t *testing.T) {
	t.Parallel()
	for o, ok := range map[OAuth]bool{
		{}: true, {Issuer: "https://a.invalid", Audience: "a"}: true, {Issuer: "http://[::1]:1", Audience: "a"}: true,
		{Issuer: "name", Audience: "a", Keys: "keys.json"}: true,
		{Issuer: "https://a.invalid"}:                      false, {Audience: "a"}: false, {Issuer: "a.invalid", Audience: "a"}: false,
		{Issuer: "http://a.invalid", Audience: "a"}: false, {Issuer: "http://localhost.invalid", Audience: "a"}: false,
		{Issuer: "https://a.invalid", Audience: "a", Keys: "http://a.invalid"}: false,
		{Issuer: "https://a:" + marker + "@a.invalid", Audience: "a"}:          false,
	} {
		if err := o.Validate(); (err == nil) != ok || strings.Contains(fmt.Sprint(err), marker) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	table, dir := newWorld(t, Options{}).table.Load, t.TempDir()
	for i, o := range []Options{
		{SuperUsers: []string{"User:ann"}}, {SuperUsers: []string{"*"}}, {CertificateNames: []string{"default"}},
		{OAuth: OAuth{Issuer: "name", Audience: "a", Keys: dir}}, {OAuth: OAuth{Issuer: "name", Audience: "a", Keys: dir + "/none"}},
	} {
		o.Table = table
		if _, err := New(o); !errors.Is(err, fault.InvalidConfig) {
			t.Errorf("row %d: %v", i, err)
		}
	}
}
