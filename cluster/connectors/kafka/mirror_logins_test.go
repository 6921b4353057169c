package kafka

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

type mirrorProvider struct {
	connect.Cluster
	target mirror.Target
}

func (p mirrorProvider) MirrorTarget() mirror.Target { return p.target }

// Goal: credentials that are no longer accepted end the task attempt, so that the next one reads them anew, but not at once. Method: a
// talkative broker that rejects a password, and a connection with it before and after the grace.
func TestMirrorRestartsAfterARejectedLogin(t *testing.T) {
	address := saslBroker(t, "PLAIN", func(first []byte) ([]byte, *kerr.Error) {
		if strings.Contains(string(first), "expired") {
			return nil, kerr.SaslAuthenticationFailed
		}
		return nil, nil
	})
	s := sitetest.New(t)
	m := newMirrorTask(connect.Task{
		Connector: sitetest.Connector, Number: 1, Count: 2, Logger: slog.New(slog.DiscardHandler), Now: s.Now,
		Cluster: mirrorProvider{target: s.Env(nil).Target}, Dial: new(net.Dialer).DialContext,
		Config: connect.Config{
			"bootstrap.servers": address, "source.topics": "t", "refresh.interval.ms": "5000", "sync.schemas.enabled": "false",
			"security.protocol": "sasl_plaintext", "sasl.mechanism": mechanismPlain, "username": "ada", "password": "hunter2",
		},
	})
	must(t, m.Open(t.Context(), connect.Resume{}))
	defer func() { must(t, m.Close()) }()
	env, err := m.env(connect.Resume{})
	must(t, err)
	expired := kgo.SASL(plain.Auth{User: "ada", Pass: "expired"}.AsMechanism()) // the parts' own clients keep connecting
	for _, ends := range []bool{false, true} {
		if _, err := env.NewSource(t.Context(), expired); err == nil {
			t.Fatal("the login is accepted")
		}
		_, err := m.Read(t.Context())
		problem, _ := errors.AsType[connect.Problem](err)
		if (err != nil) != ends || ends && (problem.Key != "password" || strings.Contains(err.Error(), "expired")) {
			t.Fatalf("the attempt should end: %v; the error is %v", ends, err)
		}
		s.Advance(loginGrace)
	}
}
