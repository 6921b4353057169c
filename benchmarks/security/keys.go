package main

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

// password is that of the admin and of all users. The nodes listen on loopback, for some seconds.
const password = "of a benchmark"

// keys holds the key files of the nodes, and the TLS settings of their clients.
type keys struct {
	dir          string
	trust, shown *tls.Config // without and with a client certificate
	token        string
}

func (k *keys) path(name string) string { return filepath.Join(k.dir, name) }

func newKeys(dir string) (*keys, error) {
	authority, err := certs.NewAuthority("of a benchmark")
	if err != nil {
		return nil, err
	}
	member, err1 := authority.Server("127.0.0.1")
	client, err2 := authority.Client(userName(0))
	issuer, err3 := rsa.GenerateKey(rand.Reader, 2048) // as most issuers have
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	k, encode := &keys{dir: dir}, base64.RawURLEncoding.EncodeToString
	for name, text := range map[string][]byte{
		"ca": authority.Pair().Cert, "member": slices.Concat(member.Cert, member.Key), "client": slices.Concat(client.Cert, client.Key),
		"admin":  []byte(password),
		"issuer": fmt.Appendf(nil, `{"keys":[{"kty":"RSA","kid":"k","alg":"RS256","e":"AQAB","n":%q}]}`, encode(issuer.N.Bytes())),
	} {
		if err := os.WriteFile(k.path(name), text, 0o600); err != nil {
			return nil, err
		}
	}
	k.token = encode([]byte(`{"alg":"RS256","kid":"k"}`)) + "." + encode(fmt.Appendf(nil,
		`{"iss":"https://issuer.invalid","aud":"bench","sub":%q,"exp":%d}`, userName(0), time.Now().Add(12*time.Hour).Unix()))
	sum := sha256.Sum256([]byte(k.token))
	signature, err3 := rsa.SignPKCS1v15(nil, issuer, crypto.SHA256, sum[:])
	k.token += "." + encode(signature)
	k.trust, err1 = certs.Client(certs.ClientFiles{CA: k.path("ca")})
	k.shown, err2 = certs.Client(certs.ClientFiles{CA: k.path("ca"), Cert: k.path("client")})
	return k, errors.Join(err1, err2, err3)
}

// options returns the command-line options of a node. The token issuer is never contacted: its key is in a file.
func (k *keys) options(s subject) (options []string) {
	if s.tls {
		options = append(options, "--tls-cert", k.path("member"), "--tls-key", k.path("member"))
	}
	if s.rules {
		options = append(options, "--security-admin", "file:"+k.path("admin"))
	}
	if s.tls && s.rules {
		options = append(options, "--tls-client-ca", k.path("ca"),
			"--oauth-issuer", "https://issuer.invalid", "--oauth-audience", "bench", "--oauth-keys", k.path("issuer"))
	}
	return options
}
