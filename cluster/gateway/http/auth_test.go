package http

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	nethttp "net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// tokens takes each token for the name of its user.
type tokens struct{ listener.Authenticator }

func (tokens) Token(_ context.Context, _ listener.Origin, token string) (*caller.Principal, error) {
	return &caller.Principal{Name: token, Super: token == "admin"}, nil
}

func (tokens) Check(*caller.Principal) error { return nil }

// ruled is a port that lets "watcher" describe the cluster.
type ruled struct{ broker.Port }

func (ruled) Operations(who broker.Who, _ access.Resource) access.Operations {
	if who.Principal.Name == "watcher" {
		return 1 << access.Describe
	}
	return 0
}

func (p ruled) Authorize(who broker.Who, op access.Operation, r access.Resource) error {
	if !who.Principal.Super && !p.Operations(who, r).Has(op) {
		return fault.ClusterDenied
	}
	return nil
}

// Goal: checks answer everybody, and say why only to who may describe the cluster; while the node starts, only super users get
// more. Method: a node that is not well, before and after it has a port.
func TestWhoIsToldWhat(t *testing.T) {
	o := Options{
		Security: listener.Security{Authenticator: tokens{}}, Metrics: nethttp.NotFoundHandler(),
		Health: func() []string { return []string{"a secret reason"} }, Notes: func() []string { return []string{"a secret note"} },
		Ready: func(context.Context) []string { return []string{"a secret reason"} },
	}
	starting, started := open(t, o), openBefore(t, ruled{}, o)
	const served = nethttp.StatusNotFound // what these metrics say
	for _, c := range []struct {
		at      *door
		user    string
		metrics int
	}{
		{starting, "", 401}, {starting, "watcher", 503}, {starting, "admin", served},
		{started, "", 401}, {started, "other", 403}, {started, "watcher", served},
	} {
		var header []string
		if c.user != "" {
			header = []string{"Authorization: Bearer " + c.user}
		}
		if status, body := c.at.get("/metrics", header...); status != c.metrics {
			t.Errorf("metrics for %q: %d %q, want %d", c.user, status, body, c.metrics)
		}
		for _, path := range []string{"/healthz", "/readyz"} {
			for _, accept := range []string{"Accept: text/plain", "Accept: application/json"} {
				status, body := c.at.get(path, append(header, accept)...)
				if told := strings.Count(body, "secret"); status != 503 || (told == 2) != (c.metrics == served) || told == 1 {
					t.Errorf("%s for %q: %d %q", path, c.user, status, body)
				}
			}
		}
	}
}

// Goal: a request without credentials ends a connection that has never authenticated, and no other. Method: a browser's requests on one
// connection, with and without an authenticated one first.
func TestChallengeKeepsAnAuthenticatedConnection(t *testing.T) {
	d := openBefore(t, ruled{}, Options{Security: listener.Security{Authenticator: tokens{}}, Metrics: nethttp.NotFoundHandler()})
	for _, authenticated := range []bool{false, true} {
		client := &nethttp.Client{Transport: &nethttp.Transport{MaxConnsPerHost: 1}}
		defer client.CloseIdleConnections()
		get := func(header nethttp.Header) *nethttp.Response {
			request, _ := nethttp.NewRequestWithContext(t.Context(), nethttp.MethodGet, "http://"+d.addr+"/metrics", nil)
			request.Header = header
			response, err := client.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
			return response
		}
		if authenticated {
			get(nethttp.Header{"Authorization": {"Bearer admin"}})
		}
		if r := get(nethttp.Header{}); r.StatusCode != nethttp.StatusUnauthorized || r.Close == authenticated {
			t.Errorf("authenticated before: %t; status %d, closed: %t", authenticated, r.StatusCode, r.Close)
		}
	}
}

// Goal: a client without TLS is told so, and so is the node; one that stays silent does not hold up the end of the listener.
// Method: both at a listener with TLS, which needs no certificate for that.
func TestPlainClientIsTold(t *testing.T) {
	turned := make(chan listener.Reason, 2)
	tell := func(_ string, why listener.Reason, _ error) { turned <- why }
	d := open(t, Options{Security: listener.Security{TLS: &tls.Config{}, Rejected: tell}})
	silent, err := net.Dial("tcp", d.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	if status, body := d.get("/healthz"); status != nethttp.StatusBadRequest || !strings.HasSuffix(plaintextResponse, "\r\n"+body) {
		t.Errorf("%d %q", status, body)
	}
	if d.stop(); len(turned) != 1 || <-turned != listener.PlainText {
		t.Error("the member is not told of that one alone")
	}
}
