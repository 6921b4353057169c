package logintest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Audience is the audience of the tokens.
const Audience = "millstream"

// Issuer signs with ES256. It is safe for concurrent use.
type Issuer struct {
	URL  string // as its tokens name it; not reachable if the keys are in a file
	Keys string // the file of its keys; empty for one that serves them

	t    testing.TB
	key  atomic.Pointer[jose.JSONWebKey]
	made atomic.Int64
}

// NewIssuer serves discovery and keys on loopback until the test ends.
func NewIssuer(t testing.TB) *Issuer {
	i := &Issuer{t: t}
	i.Rotate()
	routes := http.NewServeMux()
	routes.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys"})
	})
	routes.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(i.KeySet()) })
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

// NewFileIssuer has its keys in a file and needs no network, so it also works in a bubble of testing/synctest.
func NewFileIssuer(t testing.TB) *Issuer {
	i := &Issuer{URL: "urn:millstream:test", Keys: filepath.Join(t.TempDir(), "keys.json"), t: t}
	i.Rotate()
	return i
}

// Rotate withdraws the key, and takes a new one with another id.
func (i *Issuer) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	i.check(err)
	// All issuers number their keys alike, so that a node rejects another issuer's token without waiting for a fetch.
	i.key.Store(&jose.JSONWebKey{Key: key, KeyID: strconv.FormatInt(i.made.Add(1), 10), Algorithm: string(jose.ES256), Use: "sig"})
	if i.Keys != "" {
		i.check(os.WriteFile(i.Keys+".new", i.KeySet(), 0o600))
		i.check(os.Rename(i.Keys+".new", i.Keys))
	}
}

// KeySet returns its public key as JWKS.
func (i *Issuer) KeySet() []byte {
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{i.key.Load().Public()}})
	i.check(err)
	return set
}

// Token returns a token that expires after lifetime, rounded down to a second. A negative lifetime gives an expired token.
func (i *Issuer) Token(subject string, lifetime time.Duration) string {
	return i.TokenWith(subject, lifetime, nil)
}

// TokenWith is Token with more claims, or other ones. A claim that is nil is left out.
func (i *Issuer) TokenWith(subject string, lifetime time.Duration, changes map[string]any) string {
	now := time.Now()
	claims := map[string]any{"iss": i.URL, "aud": Audience, "sub": subject, "iat": now.Unix(), "exp": now.Add(lifetime).Unix()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key.Load()}, (&jose.SignerOptions{}).WithType("JWT"))
	i.check(err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	i.check(err)
	return token
}

func (i *Issuer) check(err error) {
	if err != nil {
		i.t.Fatalf("issuer of tokens: %v", err)
	}
}
