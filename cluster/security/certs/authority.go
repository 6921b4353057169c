package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	authorityYears = 10
	leafYears      = 2         // Apple's systems accept at most 825 days
	backDating     = time.Hour // for clocks that are behind
	maxCommonName  = 64        // characters, by RFC 5280
)

// Pair is a certificate and its key in PEM. Keys that are generated here are ECDSA on P-256, in PKCS#8.
type Pair struct{ Cert, Key []byte }

// Authority is a certificate authority (CA) for nodes and clients. It is immutable, and safe for concurrent use.
type Authority struct {
	own         keyed
	pair        Pair
	from, until time.Time // the validity of issued certificates; zero: the default
}

// NewAuthority creates a CA that is valid for 10 years. Error: fault.InvalidConfig for a name that does not fit a certificate.
func NewAuthority(name string) (*Authority, error) {
	now := time.Now()
	return NewAuthorityBetween(name, now.Add(-backDating), now.AddDate(authorityYears, 0, 0))
}

// NewAuthorityBetween is NewAuthority with a given validity, for tests.
func NewAuthorityBetween(name string, from, until time.Time) (*Authority, error) {
	if err := fitsCommonName(name); err != nil {
		return nil, err
	}
	pair, err := sign(&x509.Certificate{
		// The organization keeps the subject distinct from every leaf's. Verifiers would treat a leaf with the same subject as
		// self-signed.
		Subject:   pkix.Name{CommonName: name, Organization: []string{"Millstream"}},
		NotBefore: from, NotAfter: until,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:     true, MaxPathLenZero: true,
	}, nil)
	if err != nil {
		return nil, err
	}
	return LoadAuthority(pair.Cert, pair.Key)
}

// LoadAuthority reads what Pair has returned, or the files of any other CA. Errors: fault.InvalidConfig.
func LoadAuthority(certPEM, keyPEM []byte) (*Authority, error) {
	cert := file{"the authority's certificate", certPEM}
	own, err := parsePair(cert, file{"the authority's key", keyPEM})
	if err != nil {
		return nil, err
	}
	if c := own.chain[0]; !c.IsCA || c.KeyUsage != 0 && c.KeyUsage&x509.KeyUsageCertSign == 0 {
		return nil, cert.bad("is that of %q, who may not sign others", c.Subject).WithHint("take the files of its issuer")
	}
	pair, err := encode(own.key, own.certificate().Certificate...)
	if err != nil {
		return nil, err
	}
	return &Authority{own: own, pair: pair}, nil
}

// Pair returns the CA's own certificate and key. Cert is for everyone who should trust it; Key is secret. The bytes are
// read-only.
func (a *Authority) Pair() Pair { return a.pair }

// Between returns the same CA, but issuing certificates with a given validity, for tests. The default is 2 years.
func (a *Authority) Between(from, until time.Time) *Authority {
	with := *a
	with.from, with.until = from, until
	return &with
}

var hostName = regexp.MustCompile(`^(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*$`)

// Server issues the certificate of a node that clients reach at hosts: names and IP addresses. It cannot authenticate a client.
// Error: fault.InvalidConfig.
func (a *Authority) Server(hosts ...string) (Pair, error) {
	if len(hosts) == 0 {
		return Pair{}, fault.New(fault.InvalidConfig, "the certificate of a node names no host").WithHint("say where clients reach it")
	}
	c := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, host := range hosts {
		name := strings.TrimSuffix(strings.ToLower(host), ".")
		if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
			c.IPAddresses = append(c.IPAddresses, ip.Unmap().AsSlice())
		} else if hostName.MatchString(name) {
			c.DNSNames = append(c.DNSNames, name)
		} else {
			return Pair{}, fault.New(fault.InvalidConfig, "a certificate cannot name the host %q", host).
				WithHint("take an IP address or a name in ASCII, without a port")
		}
	}
	c.Subject.CommonName = hosts[0]
	if fitsCommonName(hosts[0]) != nil {
		c.Subject.CommonName = "member"
	}
	return a.issue(c)
}

// Client issues a client certificate for mTLS. Its subject is "CN=name". Error: fault.InvalidConfig.
func (a *Authority) Client(name string) (Pair, error) {
	if err := fitsCommonName(name); err != nil {
		return Pair{}, err
	}
	return a.issue(&x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

func fitsCommonName(name string) error {
	if name == "" || !utf8.ValidString(name) || utf8.RuneCountInString(name) > maxCommonName {
		return fault.New(fault.InvalidConfig, "%q cannot be the name in a certificate", name).WithHint("take 1 to %d characters", maxCommonName)
	}
	return nil
}

func (a *Authority) issue(c *x509.Certificate) (Pair, error) {
	c.KeyUsage, c.NotBefore, c.NotAfter = x509.KeyUsageDigitalSignature, a.from, a.until
	if now := time.Now(); a.until.IsZero() {
		c.NotBefore, c.NotAfter = now.Add(-backDating), now.AddDate(leafYears, 0, 0)
	}
	return sign(c, &a.own)
}

// sign generates a key and its certificate, which is self-signed if issuer is nil.
func sign(c *x509.Certificate, issuer *keyed) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("make a key: %w", err)
	}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return Pair{}, fmt.Errorf("encode a public key: %w", err)
	}
	id := sha256.Sum256(public) // RFC 7093, 2: strict verifiers want the ids of both keys
	c.SubjectKeyId, c.BasicConstraintsValid = id[:20], true
	if issuer == nil {
		c.AuthorityKeyId, issuer = c.SubjectKeyId, &keyed{[]*x509.Certificate{c}, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, issuer.chain[0], key.Public(), issuer.key)
	if err != nil {
		return Pair{}, fmt.Errorf("sign the certificate of %s: %w", c.Subject, err)
	}
	chain := [][]byte{der}
	for _, link := range issuer.chain {
		if string(link.RawIssuer) != string(link.RawSubject) { // the peer has only the root, so send the intermediates
			chain = append(chain, link.Raw)
		}
	}
	return encode(key, chain...)
}

func encode(key crypto.Signer, chain ...[]byte) (Pair, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode a key: %w", err)
	}
	pair := Pair{Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})}
	for _, link := range chain {
		pair.Cert = append(pair.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: link})...)
	}
	return pair, nil
}
