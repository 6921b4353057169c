package kafka

// SASL/OAUTHBEARER (KIP-255, KIP-768). The client asks for a token at each new connection, and again before a broker's session
// ends (KIP-368), which is shortly before its token expires. A token is therefore reused only for four fifths of its lifetime: a
// session that is renewed then gets a new one.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// The settings of oauthbearer. The first five have librdkafka's names.
const (
	keyEndpoint     = "sasl.oauthbearer.token.endpoint.url"
	keyClientID     = "sasl.oauthbearer.client.id"
	keyClientSecret = "sasl.oauthbearer.client.secret"
	keyScope        = "sasl.oauthbearer.scope"
	keyExtensions   = "sasl.oauthbearer.extensions"
	keyEndpointCA   = "sasl.oauthbearer.tls.ca"
	keyToken        = "sasl.oauthbearer.token"
)

const (
	// tokenTimeout is below messages.Timeout, so that a silent token endpoint is not taken for a silent broker.
	tokenTimeout = 10 * time.Second
	// maxTokenLifetime bounds what a token endpoint may claim.
	maxTokenLifetime = 24 * time.Hour
)

var (
	// Tokens and extensions are sent between separators, without escapes (RFC 7628, 3.1).
	validToken     = regexp.MustCompile(`^[!-~]+$`)
	validExtension = regexp.MustCompile(`^[A-Za-z]+=[ -~]+$`)

	// errorCode matches the codes of RFC 6749, 5.2. Any other text of a server may quote a secret.
	errorCode = regexp.MustCompile(`^[a-z]+(_[a-z]+){1,3}$`)
)

func oauthKeys() []connect.Key {
	return []connect.Key{
		{Name: keyEndpoint, Doc: "where oauthbearer gets its tokens, with client credentials"},
		{Name: keyClientID, Doc: "the client at the token endpoint"},
		{Name: keyClientSecret, Type: connect.Secret, Doc: "the secret of that client"},
		{Name: keyScope, Doc: "the scopes to request, separated by spaces"},
		{Name: keyEndpointCA, Doc: "PEM certificates that verify the token endpoint, instead of the system's"},
		{Name: keyToken, Type: connect.Secret, Doc: "a fixed token, instead of a token endpoint"},
		{Name: keyExtensions, Type: connect.List, Doc: "SASL extensions, each as name=value"},
	}
}

func validateOAuth(c connect.Config) []connect.Problem {
	_, problems := newOAuth(connect.Task{Config: c})
	return problems
}

// newOAuth does no I/O.
func newOAuth(t connect.Task) (sasl.Mechanism, []connect.Problem) {
	c := t.Config
	extensions, problems := parseExtensions(c.List(keyExtensions))
	if problems != nil {
		return nil, problems
	}
	if c[keyToken] != "" {
		if c[keyEndpoint]+c[keyClientID]+c[keyClientSecret]+c[keyScope]+c[keyEndpointCA] != "" {
			return nil, connect.Problemf(keyToken, "is a fixed token: leave it out, or else the settings of the token endpoint")
		}
		if !validToken.MatchString(c[keyToken]) {
			return nil, connect.Problemf(keyToken, "has a space or a line's end in it: give the token alone, without the word Bearer")
		}
		return oauthMechanism{oauth.Auth{Token: c[keyToken], Extensions: extensions}.AsMechanism(), keyToken}, nil
	}
	endpoint, problems := newTokenEndpoint(t)
	if problems != nil {
		return nil, problems
	}
	return oauthMechanism{oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := endpoint.token(ctx)
		return oauth.Auth{Token: token, Extensions: extensions}, err
	}), keyClientID}, nil
}

// parseExtensions joins an item without = to the value before it, because Confluent Cloud takes several pools as identityPoolId=a,b.
func parseExtensions(items []string) (map[string]string, []connect.Problem) {
	extensions, last := map[string]string{}, ""
	for _, item := range items {
		if last != "" && !strings.Contains(item, "=") {
			item = last + "=" + extensions[last] + "," + item
			delete(extensions, last)
		}
		name, value, _ := strings.Cut(item, "=")
		if _, repeated := extensions[name]; repeated || name == "auth" || !validExtension.MatchString(item) {
			return nil, connect.Problemf(keyExtensions, "takes name=value, or several separated by commas: each name once, of letters only, "+
				"and not auth")
		}
		extensions[name], last = value, name
	}
	return extensions, nil
}

// oauthMechanism explains a rejected token, which the library calls unexpected data.
type oauthMechanism struct {
	sasl.Mechanism
	blamed string // the setting that the token comes from
}

func (m oauthMechanism) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	_, first, err := m.Mechanism.Authenticate(ctx, address)
	return m, first, err
}

// Challenge gets nothing after a valid token, and otherwise JSON with a status (RFC 7628, 3.2.2).
func (m oauthMechanism) Challenge(response []byte) (done bool, next []byte, _ error) {
	if len(response) == 0 {
		return true, nil, nil
	}
	var rejection struct{ Status string }
	if json.Unmarshal(response, &rejection) != nil || !errorCode.MatchString(rejection.Status) {
		rejection.Status = "no reason given"
	}
	return false, nil, connect.Problemf(m.blamed, "the other cluster rejects the token (%s): it may have expired, "+
		"or have another issuer, audience or scope than the brokers expect", rejection.Status)[0]
}

// tokenEndpoint gets tokens with the client credentials grant (RFC 6749, 4.4), and caches the last. It is safe for concurrent use.
type tokenEndpoint struct {
	grant  clientcredentials.Config
	client *http.Client
	now    func() time.Time

	turn             chan struct{} // guards the fields below, so that connections that open together share one request
	cached           string
	renewAt, expires time.Time
}

func newTokenEndpoint(t connect.Task) (*tokenEndpoint, []connect.Problem) {
	c := t.Config
	if c[keyEndpoint] == "" {
		return nil, connect.Problemf(keyEndpoint, "is needed for %s, or else a fixed %s", mechanismOAuth, keyToken)
	}
	u, err := web.ParseURL(c[keyEndpoint])
	switch {
	case err != nil:
		return nil, connect.Problemf(keyEndpoint, "%v", err)
	case u.User != nil:
		return nil, connect.Problemf(keyEndpoint, "has credentials in it: give them as %s and %s", keyClientID, keyClientSecret)
	case c[keyClientID] == "" || c[keyClientSecret] == "":
		return nil, connect.Problemf(keyClientSecret, "is needed, with %s, for a token endpoint", keyClientID)
	case c[keyEndpointCA] != "" && u.Scheme != "https":
		return nil, connect.Problemf(keyEndpointCA, "is set, but the token endpoint is not https: change its URL, or leave this out")
	}
	secure, problems := connect.Config{"tls.ca": c[keyEndpointCA]}.TLS()
	if problems != nil {
		return nil, connect.Problemf(keyEndpointCA, "%s", problems[0].Message)
	}
	return &tokenEndpoint{
		grant: clientcredentials.Config{
			TokenURL: u.String(), ClientID: c[keyClientID], ClientSecret: c[keyClientSecret], Scopes: strings.Fields(c[keyScope]),
		},
		client: &http.Client{
			// Requests are rare, so no connection is kept, and there is nothing to close.
			Transport: &http.Transport{DialContext: t.Dial, TLSClientConfig: secure, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
			// A redirect could take the secret to another server.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		now: t.Now, turn: make(chan struct{}, 1),
	}, nil
}

// token blocks while it asks the endpoint. A token without expires_in is not reused. The error is a connect.Problem, or that of ctx.
func (e *tokenEndpoint) token(ctx context.Context) (string, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	asked := e.now()
	if asked.Before(e.renewAt) {
		return e.cached, nil
	}
	token, lifetime, err := e.request(ctx)
	switch now := e.now(); {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err == nil:
		e.cached, e.renewAt, e.expires = token, asked.Add(lifetime/5*4), asked.Add(lifetime)
	case now.Before(e.expires): // the rest of the old token bridges an outage, and is not spent waiting for the endpoint
		e.renewAt = now.Add(e.expires.Sub(now) / 2)
	default:
		return "", err
	}
	return e.cached, nil
}

func (e *tokenEndpoint) request(ctx context.Context) (token string, lifetime time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, e.client), tokenTimeout)
	defer cancel()
	got, err := e.grant.Token(ctx)
	if err != nil {
		return "", 0, tokenProblem(err)
	}
	if !validToken.MatchString(got.AccessToken) {
		return "", 0, connect.Problem{Key: keyEndpoint, Message: "responds with a token that has spaces or control characters"}
	}
	if !got.Expiry.IsZero() { // the library has added expires_in to the system's clock
		lifetime = min(time.Until(got.Expiry), maxTokenLifetime)
	}
	return got.AccessToken, lifetime, nil
}

// tokenProblem has neither the response's body nor the URL.
func tokenProblem(err error) connect.Problem {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return connect.Problem{Key: keyEndpoint, Message: "cannot be reached: " + messages.Escape(fmt.Sprintf("%.300v", failed.Err), "")}
	}
	refused, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return connect.Problem{Key: keyEndpoint, Message: "responds without an access token: it must be the provider's token endpoint"}
	}
	status := refused.Response.StatusCode
	response := fmt.Sprintf("status %d", status)
	if errorCode.MatchString(refused.ErrorCode) {
		response += ", " + refused.ErrorCode
	}
	switch {
	case refused.ErrorCode == "invalid_scope":
		return connect.Problemf(keyScope, "the token endpoint does not grant it (%s)", response)[0]
	case status == http.StatusUnauthorized || refused.ErrorCode == "invalid_client":
		return connect.Problemf(keyClientSecret, "the token endpoint rejects it, or the client id (%s)", response)[0]
	case status/100 == 3:
		return connect.Problemf(keyEndpoint, "redirects (%s): give the final URL", response)[0]
	}
	return connect.Problemf(keyEndpoint, "gives no token (%s): see the provider's log, and allow the client the grant client_credentials",
		response)[0]
}
