package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/millstream-io/millstream/topology/connect"
)

// maxTokenLifetime bounds what a token endpoint may claim, and is assumed if it claims nothing.
const maxTokenLifetime = time.Hour

// tokenEndpoint gets tokens with the client credentials grant (RFC 6749, 4.4).
type tokenEndpoint struct {
	grant  clientcredentials.Config
	client *http.Client
}

// newTokenEndpoint returns nil without keyCredential. The settings are valid.
func newTokenEndpoint(t connect.Task, catalogURL string) *tokenEndpoint {
	c := t.Config
	if c[keyCredential] == "" {
		return nil
	}
	id, secret := clientCredentials(c)
	secure, _ := c.TLS()
	return &tokenEndpoint{
		grant: clientcredentials.Config{
			TokenURL: cmp.Or(trimmed(c, keyTokenServer), catalogURL+"/v1/oauth/tokens"), ClientID: id, ClientSecret: secret,
			Scopes: strings.Fields(cmp.Or(c[keyScope], "catalog")), AuthStyle: oauth2.AuthStyleInParams, // as Apache's clients do
		},
		client: &http.Client{
			Transport: &http.Transport{DialContext: t.Dial, TLSClientConfig: secure, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
			// A redirect could take the secret to another server.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// renewToken replaces a token that has had four fifths of its lifetime. Its error is a connect.Problem.
func (c *client) renewToken(ctx context.Context) error {
	asked := c.task.Now()
	if c.tokens == nil || asked.Before(c.renewAt) {
		return nil
	}
	got, err := c.tokens.grant.Token(context.WithValue(ctx, oauth2.HTTPClient, c.tokens.client))
	if err != nil {
		return c.tokenProblem(err)
	}
	if !isWord(got.AccessToken) {
		return connect.Problem{Key: keyTokenServer, Message: "responds with a token that has spaces or control characters"}
	}
	lifetime := maxTokenLifetime
	if !got.Expiry.IsZero() { // the library has added expires_in to the system's clock
		lifetime = min(time.Until(got.Expiry), lifetime)
	}
	c.token, c.renewAt = got.AccessToken, asked.Add(lifetime/5*4)
	return nil
}

// tokenProblem has neither the response's body nor the URL.
func (c *client) tokenProblem(err error) connect.Problem {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		key := keyURI
		if c.task.Config[keyTokenServer] != "" {
			key = keyTokenServer
		}
		return connect.Problem{Key: key, Message: "the token endpoint cannot be reached: " + c.quote(failed.Err.Error())}
	}
	response := "no access token"
	if rejected, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		response = strings.TrimSpace(fmt.Sprintf("status %d %s", rejected.Response.StatusCode, c.quote(rejected.ErrorCode)))
		switch code := rejected.ErrorCode; {
		case code == "invalid_scope":
			return connect.Problemf(keyScope, "the token endpoint does not grant it (%s): ask the catalog's operator for the scope", response)[0]
		case code == "invalid_client" || code == "unauthorized_client" || rejected.Response.StatusCode == http.StatusUnauthorized:
			return connect.Problemf(keyCredential, "the token endpoint rejects it (%s): check the ID and the secret", response)[0]
		}
	}
	return connect.Problemf(keyTokenServer, "the token endpoint responds with %s: give the final URL of the provider's token endpoint, "+
		"and allow the client the grant client_credentials", response)[0]
}
