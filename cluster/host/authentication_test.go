//go:build node || integration

package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

const password = "of the job"

func securedScene(t *testing.T) (*scene, *harness.Keys) {
	if t.Parallel(); *broker != "" {
		t.Skip("it needs a member of its own")
	}
	k := harness.NewKeys(t)
	return sceneWith(t, cluster.Security{
		TLS: cluster.TLS{Cert: k.Cert, Key: k.Key, ClientCA: k.CA}, AdminPassword: k.Admin, CertificateNames: []string{harness.CommonName},
		OAuth: cluster.OAuth{Issuer: harness.Issuer, Audience: harness.Audience, Keys: k.JWKS},
	}, k.As("admin", k.Admin)...), k
}

// job is a scene with an application and a user of its own, both named as the test. That has the rules which docs/process/jobs.md calls the
// least, but for one; and not those about settings, which a word count does without.
func (s *scene) job(t *testing.T, without string) *scene {
	j := *s
	j.T, j.app, j.sent = t, t.Name()[strings.LastIndexByte(t.Name(), '/')+1:], map[string]int64{}
	j.lines, j.counts = topology.NewTopic("in-"+j.app, serde.String, serde.String), topology.NewTopic("out-"+j.app, serde.String, serde.Int64)
	_, err := kadm.NewClient(s.client).CreateTopics(s.ctx, 1, -1, nil, "in-"+j.app, "out-"+j.app)
	j.must(err)
	var rules []access.Rule
	for name, some := range map[string][]access.Rule{
		"group":  harness.Rules(j.app, access.Group, j.app, access.Read),
		"ids":    harness.Rules(j.app, access.TransactionalID, j.app+"/*", access.Write),
		"create": harness.Rules(j.app, access.Topic, j.app+"-*", access.Create),
		"read":   harness.Rules(j.app, access.Topic, j.app+"-*", access.Read),
		"write":  harness.Rules(j.app, access.Topic, j.app+"-*", access.Write),
		"delete": harness.Rules(j.app, access.Topic, j.app+"-*", access.Delete),
		"input":  harness.Rules(j.app, access.Topic, "in-"+j.app, access.Read),
		"output": harness.Rules(j.app, access.Topic, "out-"+j.app, access.Write),
	} {
		if name != without {
			rules = append(rules, some...)
		}
	}
	j.must(harness.AddRules(s.ctx, s.client, rules))
	j.send(3)
	return &j
}

func byCertificate(k *harness.Keys, user string) Config {
	cert, key := k.Client(user)
	return Config{TLSFiles: TLSFiles{CA: k.CA, Cert: cert, Key: key}}
}

func byToken(k *harness.Keys, token string, err error) Config {
	return Config{TLS: k.TLS(), SASL: SASL{Mechanism: "OAUTHBEARER", Token: func(context.Context) (string, error) { return token, err }}}
}

// Goal: a job gets into a secured node in every way, and the minimal ACLs are enough. Method: a word count for each way, as a
// user with those ACLs alone; then it is reset.
func TestJobsLogIn(t *testing.T) {
	s, k := securedScene(t)
	for _, way := range []string{"plain", "scram-sha-256", "scram-sha-512", "token", "certificate"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			j, c := s.job(t, ""), byCertificate(k, way)
			switch way {
			case "certificate":
			case "token":
				c = byToken(k, k.Token(way, time.Hour), nil)
			default:
				j.must(harness.AddUser(j.ctx, j.client, way, password))
				c = Config{TLSFiles: TLSFiles{CA: k.CA}, SASL: SASL{Mechanism: way, User: way, Password: password}}
			}
			p := j.start(c, j.wordCount(topology.ExactlyOnce()))
			j.counted(p)
			j.must(p.stop())
			if given, err := p.Reset(j.ctx, j.app, true); err != nil || len(given.Topics) != 2 {
				t.Errorf("the reset gives up %+v: %v", given, err)
			}
		})
	}
}

// Goal: every ACL is needed, and one that is missing ends the run with its code and the name. Method: each is left out in turn.
// Nobody stops these runs, so one that tries again in silence runs into the scene's limit.
func TestMissingRulesAreTold(t *testing.T) {
	s, k := securedScene(t)
	for without, want := range map[string]struct {
		code  fault.Code
		names string
	}{
		"group": {fault.GroupDenied, `"group"`}, "ids": {fault.TransactionalIDDenied, "ids/"},
		"create": {fault.TopicDenied, "create-"}, "read": {fault.TopicDenied, "read-"}, "write": {fault.TopicDenied, "write-"},
		"input": {fault.TopicDenied, "in-input"}, "output": {fault.TopicDenied, "out-output"},
	} {
		t.Run(without, func(t *testing.T) {
			t.Parallel()
			j := s.job(t, without)
			err := j.open(byCertificate(k, without)).Run(j.ctx, j.wordCount())
			if fault.CodeOf(err) != want.code || !strings.Contains(err.Error(), want.names) || !strings.Contains(err.Error(), "allow this user") {
				t.Errorf("%v, want %s with %s", err, want.code, want.names)
			}
		})
	}
	t.Run("delete", func(t *testing.T) { // a run does without it
		t.Parallel()
		j := s.job(t, "delete")
		p := j.start(byCertificate(k, j.app), j.wordCount())
		j.counted(p)
		j.must(p.stop())
		if _, err := p.Reset(j.ctx, j.app, true); !errors.Is(err, fault.TopicDenied) {
			t.Errorf("the reset: %v", err)
		}
	})
}

// Goal: an authentication failure is reported as that, without its secret. Method: one mistake at a time, and a user who is
// deleted under a run.
func TestFailedLoginsAreTold(t *testing.T) {
	s, k := securedScene(t)
	stranger, trust := byCertificate(harness.NewKeys(t), "admin"), TLSFiles{CA: k.CA}
	stranger.TLSFiles.CA = k.CA
	as := func(mechanism string) SASL { return SASL{Mechanism: mechanism, User: "admin", Password: password} }
	for says, test := range map[string]struct {
		Config
		code fault.Code
	}{
		"name and password":    {Config{TLSFiles: trust, SASL: as("SCRAM-SHA-512")}, fault.AuthenticationFailed},
		"log in at":            {Config{TLSFiles: trust, SASL: as("PLAIN")}, fault.AuthenticationFailed},
		"expired":              {byToken(k, k.Token("admin", -time.Hour), nil), fault.AuthenticationFailed},
		"the issuer is away":   {byToken(k, "", errors.New("the issuer is away")), fault.LoginUnavailable},
		"client's certificate": {stranger, fault.AuthenticationFailed},
		"set SASL":             {Config{TLSFiles: trust}, fault.Unreachable},
		"set TLS":              {Config{SASL: as("SCRAM-SHA-256")}, fault.AuthenticationFailed},
		"Config.TLSFiles":      {Config{TLSFiles: TLSFiles{CA: k.JWKS}}, fault.InvalidConfig},
		"takes Token":          {Config{SASL: as("OAUTHBEARER")}, fault.InvalidConfig},
	} {
		test.Address, test.Dir = s.address, t.TempDir()
		err := Run(s.ctx, test.Config, s.wordCount())
		if fault.CodeOf(err) != test.code || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s with %q", err, test.code, says)
		}
		if sent := fmt.Sprintf("%v %+v %#v", err, test.Config, test.Config); strings.Contains(sent, password) {
			t.Errorf("the password is in %s", sent)
		}
	}
	t.Run("deleted", func(t *testing.T) {
		j := s.job(t, "")
		j.must(harness.AddUser(j.ctx, j.client, j.app, password))
		h, ended := j.open(Config{TLSFiles: trust, SASL: SASL{Mechanism: "PLAIN", User: j.app, Password: password}}), make(chan error, 1)
		go func() { ended <- h.Run(j.ctx, j.wordCount()) }()
		j.counted(h)
		for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			_, err := kadm.NewClient(j.client).AlterUserSCRAMs(j.ctx, []kadm.DeleteSCRAM{{User: j.app, Mechanism: m}}, nil)
			j.must(err)
		}
		if err := <-ended; !errors.Is(err, fault.AuthenticationFailed) {
			t.Errorf("the run ends with %v", err)
		}
	})
}

// Goal: a certificate that is renewed is shown from the next connection on, and half a renewal changes nothing. Method: the files
// are written anew between the TLS handshakes.
func TestCertificateIsRenewed(t *testing.T) {
	k := harness.NewKeys(t)
	c := byCertificate(k, "job")
	c.Logger = slog.New(slog.DiscardHandler)
	with, err := c.tlsConfig()
	if err != nil {
		t.Fatal(err)
	}
	shown := func() []byte {
		pair, err := with.GetClientCertificate(nil)
		if err != nil {
			t.Fatal(err)
		}
		return pair.Certificate[0]
	}
	first := shown()
	k.Client("job")
	second := shown()
	if err := os.Remove(c.TLSFiles.Key); err != nil || bytes.Equal(first, second) || !bytes.Equal(second, shown()) {
		t.Errorf("the first is still shown: %t; the second is kept: %t; %v", bytes.Equal(first, second), bytes.Equal(second, shown()), err)
	}
}
