//go:build integration

package nats

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

// authentication sets up a nats-server. It returns the mirror's setting with a right and a wrong value, and the option of a client.
type authentication func(r *reader, o *natsd.Options) (key, right, wrong string, client nats.Option)

func (r *reader) newKey(kind nkeys.PrefixByte) (pair nkeys.KeyPair, public string, seed []byte) {
	pair, err := nkeys.CreatePair(kind)
	r.ok(err)
	public, _ = pair.PublicKey()
	seed, _ = pair.Seed()
	return pair, public, seed
}

func byToken(_ *reader, o *natsd.Options) (key, right, wrong string, client nats.Option) {
	o.Authorization = "secret-token"
	return "token", o.Authorization + "\n", "other-token", nats.Token(o.Authorization)
}

func byNkey(r *reader, o *natsd.Options) (key, right, wrong string, client nats.Option) {
	user, public, seed := r.newKey(nkeys.PrefixByteUser)
	_, _, other := r.newKey(nkeys.PrefixByteUser)
	o.Nkeys = []*natsd.NkeyUser{{Nkey: public}}
	return "credentials", string(seed) + "\n", string(other), nats.Nkey(public, user.Sign)
}

func byCredentials(r *reader, o *natsd.Options) (key, right, wrong string, client nats.Option) {
	operator, trusted, _ := r.newKey(nkeys.PrefixByteOperator)
	o.TrustedKeys, o.AccountResolver = []string{trusted}, &natsd.MemAccResolver{}
	newUser := func(hasStreams, known bool) (account, file string) {
		signer, account, _ := r.newKey(nkeys.PrefixByteAccount)
		claims := jwt.NewAccountClaims(account)
		if hasStreams {
			claims.Limits.JetStreamLimits = jwt.JetStreamLimits{DiskStorage: -1, MemoryStorage: -1}
		}
		token, err := claims.Encode(operator)
		if r.ok(err); known {
			r.ok(o.AccountResolver.Store(account, token))
		}
		_, user, seed := r.newKey(nkeys.PrefixByteUser)
		token, err = jwt.NewUserClaims(user).Encode(signer)
		r.ok(err)
		text, err := jwt.FormatUserConfig(token, seed)
		r.ok(err)
		return account, string(text)
	}
	o.SystemAccount, _ = newUser(false, true)
	_, right = newUser(true, true)
	_, wrong = newUser(true, false)
	return "credentials", right, wrong, nats.UserCredentialBytes([]byte(right))
}

// Goal: a stream is moved from a nats-server with TLS and each kind of secret, and no output has the secret. Method: the runbook; a wrong
// secret and an unknown authority are the controls.
func TestMoveSecured(t *testing.T) {
	for name, setUp := range map[string]authentication{"token": byToken, "nkey": byNkey, "creds": byCredentials} {
		t.Run(name, func(t *testing.T) {
			m := &move{T: t, dir: t.TempDir()}
			m.nodes, m.here = newCluster(t, 1)
			o, authority := m.here.securedOptions()
			key, right, wrong, client := setUp(m.here, o)
			s, err := natsd.NewServer(o)
			m.here.ok(err)
			s.Start()
			t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
			if !s.ReadyForConnections(limit) {
				t.Fatal("nats-server is not ready")
			}
			file := func(name, text string) string {
				m.here.ok(os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
				return filepath.Join(m.dir, name)
			}
			trusted := x509.NewCertPool()
			trusted.AppendCertsFromPEM(authority)
			m.there = connected(t, s.Addr().String(), client, nats.Secure(&tls.Config{RootCAs: trusted}))
			m.there.newStream(jetstream.StreamConfig{Name: "s"})
			m.there.sendMany("s.a", 3)

			add, ca := "mirror add old --from tls://"+s.Addr().String()+" --set-file "+key+"=", " --set-file tls.ca="+file("ca", string(authority))
			out := m.says(1, add+file("right", right), "certificate") + m.says(1, add+file("wrong", wrong)+ca, key, "uthorization") +
				m.says(0, add+file("right", right)+ca) + m.says(0, "mirror status old --wait 2m") + m.says(0, "mirror verify old") +
				m.says(0, "mirror promote old")
			m.here.sameAs(m.there, "s")
			for _, word := range strings.Fields(right) {
				if len(word) > 11 && word[0] != '-' && strings.Contains(out, word) {
					t.Errorf("%q is shown: %s", word, out)
				}
			}
		})
	}
}

// securedOptions returns those of a nats-server that requires TLS, and the certificate of its authority.
func (r *reader) securedOptions() (*natsd.Options, []byte) {
	authority, err := certs.NewAuthority("test")
	r.ok(err)
	pair, err := authority.Server("127.0.0.1")
	r.ok(err)
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	r.ok(err)
	return &natsd.Options{
		Host: "127.0.0.1", Port: natsd.RANDOM_PORT, NoSigs: true, NoLog: true, JetStream: true, StoreDir: r.TempDir(),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}, TLSTimeout: limit.Seconds(),
	}, authority.Pair().Cert
}
