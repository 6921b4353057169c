package kafka

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// saslBroker starts a broker with the topic t, and one mechanism that ends with the client's first message. kfake has neither
// OAUTHBEARER nor AWS_MSK_IAM.
func saslBroker(t *testing.T, mechanism string, verify func(first []byte) (response []byte, _ *kerr.Error)) (address string) {
	other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	must(t, err)
	t.Cleanup(other.Close)
	other.ControlKey(kmsg.SASLHandshake.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		other.KeepControl()
		a := q.ResponseKind().(*kmsg.SASLHandshakeResponse)
		if a.SupportedMechanisms = []string{mechanism}; q.(*kmsg.SASLHandshakeRequest).Mechanism != mechanism {
			a.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		}
		return a, nil, true
	})
	other.ControlKey(kmsg.SASLAuthenticate.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		other.KeepControl()
		a, first := q.ResponseKind().(*kmsg.SASLAuthenticateResponse), q.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes
		var rejection *kerr.Error
		if a.SASLAuthBytes, rejection = verify(first); rejection != nil {
			a.ErrorCode, a.ErrorMessage = rejection.Code, new(string(first)) // a talkative broker
		}
		return a, nil, true
	})
	return other.ListenAddrs()[0]
}

const clientSecret = "s3cr&t of+the:client"

// provider is a token endpoint. Its errors quote the request.
type provider struct {
	*httptest.Server
	issued atomic.Int64
	down   atomic.Bool
}

func newProvider(t *testing.T) *provider {
	p := &provider{}
	p.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		respond := func(status int, body map[string]any) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(body) // the client notices
		}
		id, secret, _ := r.BasicAuth()
		secret, _ = url.QueryUnescape(secret) // a wrong escape is a wrong secret
		if r.FormValue("client_id") != "" {
			id, secret = r.FormValue("client_id"), r.FormValue("client_secret")
		}
		switch {
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/token", http.StatusTemporaryRedirect)
		case r.URL.Path == "/page":
			respond(http.StatusOK, map[string]any{"hello": secret})
		case p.down.Load() || r.FormValue("grant_type") != "client_credentials":
			respond(http.StatusServiceUnavailable, map[string]any{"error": secret})
		case id != "copier" || secret != clientSecret:
			respond(http.StatusUnauthorized, map[string]any{"error": "invalid_client", "error_description": secret})
		case r.FormValue("scope") != "kafka read":
			respond(http.StatusBadRequest, map[string]any{"error": "invalid_scope"})
		default:
			respond(http.StatusOK, map[string]any{"access_token": fmt.Sprint("issued-", p.issued.Add(1)), "expires_in": 1000})
		}
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *provider) settings(broker string) connect.Config {
	return connect.Config{
		"bootstrap.servers": broker, "source.topics": "t", "security.protocol": "sasl_plaintext", "sasl.mechanism": "OAUTHBEARER",
		keyEndpoint: p.URL + "/token", keyClientID: "copier", keyClientSecret: clientSecret, keyScope: "kafka read",
		keyExtensions: "logicalCluster=lkc-1, identityPoolId=pool-a,pool-b",
		keyEndpointCA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})),
	}
}

// Goal: the broker gets the token with its extensions, and each fault is blamed on its setting, without a secret. Method: one fault
// at a time, against servers that quote what they were sent.
func TestOAuthCheck(t *testing.T) {
	p := newProvider(t)
	broker := saslBroker(t, "OAUTHBEARER", func(first []byte) ([]byte, *kerr.Error) {
		token, extensions, _ := strings.Cut(strings.TrimPrefix(string(first), "n,,\x01auth=Bearer "), "\x01")
		switch {
		case !strings.HasPrefix(token, "issued-"):
			return fmt.Appendf(nil, `{"status":%q}`, token), nil
		case extensions != "identityPoolId=pool-a,pool-b\x01logicalCluster=lkc-1\x01\x01":
			return nil, kerr.SaslAuthenticationFailed
		}
		return nil, nil
	})
	fixed := func(token string) connect.Config {
		return connect.Config{keyToken: token, keyEndpoint: "", keyClientID: "", keyClientSecret: "", keyScope: "", keyEndpointCA: ""}
	}
	for _, c := range []struct {
		blamed string
		fault  connect.Config
	}{
		{"", nil},
		{"", fixed("issued-long-ago")},
		{keyToken, fixed("expired-1")},
		{keyToken, fixed("Bearer issued-1")},
		{keyToken, connect.Config{keyToken: "issued-beside-an-endpoint"}},
		{keyEndpoint, fixed("")},
		{keyEndpoint, connect.Config{keyEndpointCA: ""}},
		{keyEndpoint, connect.Config{keyEndpoint: p.URL + "/moved"}},
		{keyEndpoint, connect.Config{keyEndpoint: p.URL + "/page"}},
		{keyEndpoint, connect.Config{keyEndpoint: "file:///token"}},
		{keyEndpointCA, connect.Config{keyEndpointCA: "ca.pem"}},
		{keyClientSecret, connect.Config{keyClientSecret: "wrong-one"}},
		{keyClientSecret, connect.Config{keyClientID: ""}},
		{keyScope, connect.Config{keyScope: "all"}},
		{keyExtensions, connect.Config{keyExtensions: "logicalCluster=lkc-2"}},
		{keyExtensions, connect.Config{keyExtensions: "auth=Bearer other"}},
		{keyExtensions, connect.Config{keyExtensions: "a=b\x01c=d"}},
		{"security.protocol", connect.Config{"security.protocol": "plaintext"}},
		{"sasl.mechanism", connect.Config{"sasl.mechanism": "plain"}},
		{"sasl.mechanism", connect.Config{"username": "ada"}},
	} {
		settings := p.settings(broker)
		maps.Copy(settings, c.fault)
		connecttest.Blames(t, Source(), settings, c.blamed)
	}
}

// Goal: connections share a token for four fifths of its life, the old one bridges an outage, an expired one is never used, and every
// request goes through the task's Dial. Method: a clock of the test's own, and tokens of 1000 s.
func TestTokensAreCachedAndRenewed(t *testing.T) {
	p, now := newProvider(t), time.Now()
	task := connecttest.Task(t, Source(), p.settings("127.0.0.1:1"))
	var dials atomic.Int64
	dial := task.Dial
	task.Now, task.Dial = func() time.Time { return now }, func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, network, address)
	}
	endpoint, problems := newTokenEndpoint(task)
	if problems != nil {
		t.Fatal(problems)
	}
	for _, step := range []struct {
		after time.Duration
		down  bool
		want  string
	}{
		{0, false, "issued-1"}, {700, false, "issued-1"}, {110, false, "issued-2"},
		{810, true, "issued-2"}, {200, true, ""}, {0, false, "issued-3"},
	} {
		now = now.Add(step.after * time.Second)
		p.down.Store(step.down)
		var connections sync.WaitGroup
		for range 4 {
			connections.Go(func() {
				token, err := endpoint.token(t.Context())
				problem, _ := errors.AsType[connect.Problem](err)
				if token != step.want || (problem.Key == keyEndpoint) != (step.want == "") || strings.Contains(problem.Message, clientSecret) {
					t.Errorf("%+v: %q, %v", step, token, err)
				}
			})
		}
		connections.Wait()
	}
	if dials.Load() < p.issued.Load() {
		t.Errorf("%d tokens over %d connections of the task", p.issued.Load(), dials.Load())
	}
}
