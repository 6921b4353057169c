package harness

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
)

// The claims of the tokens of Keys. The issuer's address is never contacted: its keys are in a file.
const (
	Issuer   = "https://issuer.invalid"
	Audience = "millstream"
)

// CommonName is the principal mapping rule that takes a certificate's common name as the user name.
const CommonName = "RULE:^CN=(.*)$/$1/"

// Keys holds the certificates and credentials of one test's nodes and clients. File names stay the same when their contents
// change.
type Keys struct {
	CA        string // file of the CA certificate, for nodes and clients
	Cert, Key string // files of the nodes' certificate and key
	JWKS      string // file with the key of the issuer of tokens
	Admin     string // the password of the user admin

	t         testing.TB
	dir       string
	authority *certs.Authority
	signer    *ecdsa.PrivateKey
}

// NewKeys creates a CA, a key pair for nodes on loopback, a token issuer and a password.
func NewKeys(t testing.TB) *Keys {
	t.Helper()
	k := &Keys{t: t, dir: t.TempDir(), Admin: rand.Text()}
	var err error
	k.authority, err = certs.NewAuthority("of a test")
	k.must(err)
	k.CA = k.Write("ca.pem", k.authority.Pair().Cert)
	k.Install(k.NewPair())
	k.signer, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	k.must(err)
	point, err := k.signer.PublicKey.Bytes()
	k.must(err)
	k.JWKS = k.Write("jwks.json", fmt.Appendf(nil, `{"keys":[{"kty":"EC","crv":"P-256","kid":"k","alg":"ES256","use":"sig","x":%q,"y":%q}]}`,
		inToken(point[1:33]), inToken(point[33:])))
	return k
}

func (k *Keys) must(err error) {
	if k.t.Helper(); err != nil {
		k.t.Fatal(err)
	}
}

// Write atomically writes a file next to the others, and returns its path.
func (k *Keys) Write(name string, text []byte) string {
	k.t.Helper()
	path := filepath.Join(k.dir, name)
	k.must(os.WriteFile(path+".new", text, 0o600))
	k.must(os.Rename(path+".new", path))
	return path
}

// NewPair creates another key pair for nodes.
func (k *Keys) NewPair() certs.Pair {
	k.t.Helper()
	pair, err := k.authority.Server("127.0.0.1", "localhost")
	k.must(err)
	return pair
}

// Install writes a key pair to the files that the nodes read.
func (k *Keys) Install(p certs.Pair) {
	k.t.Helper()
	k.Cert, k.Key = k.Write("member.pem", p.Cert), k.Write("member.key", p.Key)
}

// Client creates the certificate and key files with which a user authenticates.
func (k *Keys) Client(user string) (cert, key string) {
	k.t.Helper()
	pair, err := k.authority.Client(user)
	k.must(err)
	return k.Write("client-"+user+".pem", pair.Cert), k.Write("client-"+user+".key", pair.Key)
}

// Token signs a token for a user, with the given lifetime.
func (k *Keys) Token(user string, lasts time.Duration) string {
	k.t.Helper()
	text := inToken([]byte(`{"alg":"ES256","typ":"JWT","kid":"k"}`)) + "." +
		inToken(fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":%q,"exp":%d}`, Issuer, Audience, user, time.Now().Add(lasts).Unix()))
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, k.signer, sum[:])
	k.must(err)
	return text + "." + inToken(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

func inToken(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Options returns the options of a server whose listeners all use TLS, and accept passwords, certificates and tokens.
func (k *Keys) Options() []string {
	k.t.Helper()
	return []string{
		"--tls-cert", k.Cert, "--tls-key", k.Key, "--tls-client-ca", k.CA, "--security-certificate-names", CommonName,
		"--security-admin", "file:" + k.Write("admin", []byte(k.Admin+"\n")),
		"--oauth-issuer", Issuer, "--oauth-audience", Audience, "--oauth-keys", k.JWKS,
	}
}

// TLS returns a client configuration that trusts the nodes and presents no certificate.
func (k *Keys) TLS() *tls.Config {
	k.t.Helper()
	c, err := certs.Client(certs.ClientFiles{CA: k.CA, ServerName: "127.0.0.1"})
	k.must(err)
	return c
}

// As returns the franz-go options to authenticate with a password.
func (k *Keys) As(user, password string) []kgo.Opt {
	return []kgo.Opt{kgo.DialTLSConfig(k.TLS()), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())}
}

// AddUser gives a user a password for both kinds of SCRAM.
func AddUser(ctx context.Context, admin *kgo.Client, user, password string) error {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} { // Kafka takes one change for a user at a time
		set := kadm.UpsertSCRAM{User: user, Mechanism: m, Iterations: access.MinIterations, Password: password}
		answers, err := kadm.NewClient(admin).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{set})
		if err = errors.Join(err, answers.Error()); err != nil {
			return fmt.Errorf("add user %s: %w", user, err)
		}
	}
	return nil
}

// Rules returns ACLs that allow a user operations on a named resource. A name that ends in * after other characters is a prefix.
func Rules(user string, kind access.Kind, name string, operations ...access.Operation) (rules []access.Rule) {
	pattern := access.Literal
	if last := len(name) - 1; last > 0 && name[last] == '*' {
		name, pattern = name[:last], access.Prefixed
	}
	for _, op := range operations {
		rules = append(rules, access.Rule{
			Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Operation: op, Kind: kind, Name: name, Pattern: pattern,
		})
	}
	return rules
}

// AddRules creates ACLs through the Kafka listener.
func AddRules(ctx context.Context, admin *kgo.Client, rules []access.Rule) error {
	q := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules {
		q.Creations = append(q.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(r.Kind), ResourceName: r.Name, ResourcePatternType: kmsg.ACLResourcePatternType(r.Pattern),
			Principal: r.Principal, Host: r.Host, Operation: kmsg.ACLOperation(r.Operation), PermissionType: kmsg.ACLPermissionType(r.Permission),
		})
	}
	a, err := q.RequestWith(ctx, admin)
	if err != nil {
		return fmt.Errorf("add rules: %w", err)
	}
	for i, r := range a.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("add rule %+v: %w", rules[i], err)
		}
	}
	return nil
}
