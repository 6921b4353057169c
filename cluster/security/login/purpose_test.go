package login

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a token without aud authenticates only by the setting, and one for another audience never. Method: each token with each
// setting.
func TestNoAudience(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	audiences := []any{nil, []string{}, logintest.Audience, "other", ""}
	for _, c := range []struct {
		audience string
		allow    bool
		want     string
	}{
		{logintest.Audience, false, "[false false true false false]"},
		{logintest.Audience, true, "[true true true false false]"},
		{"", true, "[true true false false false]"},
	} {
		w := newWorld(t, Options{OAuth: OAuth{Issuer: issuer.URL, Keys: issuer.Keys, Audience: c.audience, AllowNoAudience: c.allow}})
		var got []bool
		for _, aud := range audiences {
			_, err := w.Token(t.Context(), near, issuer.TokenWith("ann", time.Hour, map[string]any{"aud": aud}))
			if got = append(got, err == nil); err != nil && !strings.Contains(err.Error(), "audience") {
				t.Errorf("%v: %v", aud, err)
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// Goal: logout tokens and tokens that are bound to a key do not authenticate. Method: valid tokens with such a header or claim;
// access tokens with similar ones are the control.
func TestPurposeOfTokens(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	public, private, _ := ed25519.GenerateKey(nil)
	if err := os.WriteFile(issuer.Keys, sure(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})), 0o600); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, Options{OAuth: oauthOf(issuer)})
	type object = map[string]any
	for _, c := range []struct {
		kind   jose.ContentType
		claims object
		want   string
	}{
		{"at+jwt", object{"events": object{"concert": true}}, ""},
		{"JWT", object{"events": object{logoutEvent: object{}}}, "logout"},
		{"logout+jwt", nil, "logout"},
		{"application/Logout+JWT", nil, "logout"},
		{"secevent+jwt", nil, "event"},
		{"at+jwt", object{"cnf": object{"jkt": "a"}}, "cnf"},
		{"JWT", object{"cnf": object{"x5t#S256": "a"}}, "cnf"},
	} {
		token := resign(issuer.TokenWith("ann", time.Hour, c.claims), jose.EdDSA, private, (&jose.SignerOptions{}).WithType(c.kind))
		_, err := w.Token(t.Context(), near, token)
		if refused := errors.Is(err, fault.AuthenticationFailed); c.want == "" && err != nil ||
			c.want != "" && (!refused || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s %v: %v", c.kind, c.claims, err)
		}
	}
}
