package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/security/keyfile"
	"github.com/millstream-io/millstream/proto/fault"
)

const begin = "-----BEGIN "

// file is a file's name and content.
type file struct {
	name string
	data []byte
}

func read(name string) (file, error) {
	if strings.Contains(name, begin) || strings.Contains(name, "\n") || strings.HasPrefix(name, beginInBase64) {
		return file{}, fault.New(fault.InvalidConfig, "a setting of TLS has the text of a certificate or a key, not the name of a file").
			WithHint("write the text to a file, and name that")
	}
	data, err := keyfile.Read(name)
	switch {
	case errors.Is(err, keyfile.ErrNotOrdinary):
		err = fault.New(fault.InvalidConfig, "%w", err).WithHint("name the file itself, not its folder or a pipe")
	case errors.Is(err, keyfile.ErrTooLarge):
		err = fault.New(fault.InvalidConfig, "%w, which is too much for certificates", err).WithHint("name a file in PEM")
	case err != nil:
		err = fault.New(fault.InvalidConfig, "read a file of TLS: %w", err)
	}
	return file{name, data}, err
}

func (f file) bad(format string, args ...any) *fault.Error {
	return fault.New(fault.InvalidConfig, "%s "+format, append([]any{f.name}, args...)...)
}

// blocks decodes PEM, whatever editor or shell wrote it. Unlike pem.Decode it does not skip a damaged block: a half-written chain
// must not pass for a shorter one.
func (f file) blocks() ([]*pem.Block, error) {
	var tidy []byte
	begun := 0
	// Files get concatenated, also those without a final newline.
	loose := strings.ReplaceAll(string(keyfile.Text(f.data)), "-----"+begin, "-----\n"+begin)
	for line := range strings.Lines(loose) {
		line = strings.TrimSpace(line)
		if line != "" {
			tidy = append(append(tidy, line...), '\n')
		}
		if strings.HasPrefix(line, begin) {
			begun++
		}
	}
	if begun == 0 {
		return nil, f.notPEM()
	}
	var all []*pem.Block
	for block, rest := pem.Decode(tidy); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	if len(all) < begun {
		return nil, f.bad("is cut off or damaged: of %d blocks of PEM, %d can be read", begun, len(all)).
			WithHint("copy it again, with its line breaks and its lines BEGIN and END")
	}
	return all, nil
}

// beginInBase64 is how a PEM file begins in a Kubernetes secret.
const beginInBase64 = "LS0tLS1CRUdJTi"

// notPEM says what the file is instead.
func (f file) notPEM() error {
	var store struct {
		Version int
		Content asn1.RawValue
	}
	_, notStore := asn1.Unmarshal(f.data, &store)
	_, notCertificate := x509.ParseCertificate(f.data)
	switch {
	case len(bytes.TrimSpace(f.data)) == 0:
		return f.bad("is empty").WithHint("name a file in PEM")
	case notCertificate == nil:
		return f.bad("is a certificate in DER, not in PEM").WithHint("convert it: openssl x509 -inform der -in %s -out cert.pem", f.name)
	case parseKey(f.data) != nil:
		return f.bad("is a key in DER, not in PEM").WithHint("convert it: openssl pkey -inform der -in %s -out key.pem", f.name)
	case notStore == nil && store.Version == 3:
		return f.bad("is a key store in PKCS#12, not PEM").WithHint("convert it: openssl pkcs12 -in %s -nodes -out both.pem", f.name)
	case bytes.HasPrefix(f.data, []byte{0xfe, 0xed, 0xfe, 0xed}), bytes.HasPrefix(f.data, []byte{0xce, 0xce, 0xce, 0xce}):
		return f.bad("is a key store of Java (JKS), not PEM").WithHint("convert it: keytool -importkeystore -srckeystore %s "+
			"-destkeystore both.p12 -deststoretype pkcs12 && openssl pkcs12 -in both.p12 -nodes -out both.pem", f.name)
	case bytes.HasPrefix(f.data, []byte(beginInBase64)):
		return f.bad("is PEM that was encoded in base64 once more").WithHint("decode it: openssl base64 -d -A -in %s -out plain.pem", f.name)
	}
	return f.bad("is not PEM: no line begins with %q", begin).WithHint("name a file in PEM")
}

// certificates returns the file's certificates in order, at least one.
func (f file) certificates() ([]*x509.Certificate, error) {
	blocks, err := f.blocks()
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for _, b := range blocks {
		switch b.Type {
		case "CERTIFICATE":
			c, err := x509.ParseCertificate(b.Bytes)
			if err != nil {
				return nil, f.bad("has a certificate, number %d, that cannot be used: %w", len(all)+1, err).
					WithHint("look at it: openssl storeutl -noout -text -certs %s", f.name)
			}
			all = append(all, c)
		case "TRUSTED CERTIFICATE":
			return nil, f.bad("has a certificate with OpenSSL's marks of trust").
				WithHint("take them off: openssl x509 -in %s -out cert.pem", f.name)
		case "PKCS7":
			return nil, f.bad("has certificates in PKCS#7").WithHint("convert it: openssl pkcs7 -print_certs -in %s -out cert.pem", f.name)
		}
	}
	switch {
	case len(all) > 0:
		return all, nil
	case slices.ContainsFunc(blocks, isKey):
		return nil, f.bad("has a key and no certificate").WithHint("see whether the names of the two files are swapped")
	case strings.HasSuffix(blocks[0].Type, "CERTIFICATE REQUEST"):
		return nil, f.bad("is the request for a certificate").WithHint("name the certificate that the authority has made of it")
	}
	return nil, f.bad("has no block CERTIFICATE").WithHint("name the file of the certificate")
}

func isKey(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") }

// key returns the only key of the file.
func (f file) key() (crypto.Signer, error) {
	blocks, err := f.blocks()
	if err != nil {
		return nil, err
	}
	keys := slices.DeleteFunc(blocks, func(b *pem.Block) bool { return !isKey(b) })
	switch {
	case len(keys) == 0:
		return nil, f.bad("has no private key").WithHint("name the file that has a line BEGIN PRIVATE KEY as the key")
	case len(keys) > 1:
		return nil, f.bad("has %d private keys", len(keys)).WithHint("leave only that of the certificate")
	case keys[0].Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(keys[0].Headers["Proc-Type"], "ENCRYPTED"):
		return nil, f.bad("has a key that is encrypted").
			WithHint("take the passphrase off, and let only its user read the result: openssl pkey -in %s -out key.pem", f.name)
	case keys[0].Type == "OPENSSH PRIVATE KEY":
		return nil, f.bad("has a key of SSH").WithHint("name the key that the certificate was made for")
	}
	key := parseKey(keys[0].Bytes)
	if key == nil {
		return nil, f.bad("has a key that is damaged, or none of RSA, ECDSA (P-256, P-384, P-521) and Ed25519").
			WithHint("check it: openssl pkey -in %s -noout -check", f.name)
	}
	return key, nil
}

// parseKey returns nil if der is not a key. The parsers' errors are dropped, because they may quote key material.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer)
		return signer
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}

// keyed is a chain, and the key of its first certificate.
type keyed struct {
	chain []*x509.Certificate
	key   crypto.Signer
}

func parsePair(cert, key file) (k keyed, err error) {
	if k.chain, err = cert.certificates(); err != nil {
		return keyed{}, err
	}
	if k.key, err = key.key(); err != nil {
		return keyed{}, err
	}
	public, ok := k.key.Public().(interface{ Equal(crypto.PublicKey) bool })
	switch at := slices.IndexFunc(k.chain, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) }); {
	case at < 0:
		return keyed{}, key.bad("is not the key of the certificate in %s", cert.name).
			WithHint("these must print the same: openssl x509 -in %s -noout -pubkey; openssl pkey -in %s -pubout", cert.name, key.name)
	case at > 0:
		return keyed{}, cert.bad("has the certificate of the key as number %d", at+1).WithHint("put it first, and its issuers after it")
	}
	return k, nil
}

// readPair reads the files of one side of a connection. If keyName is empty, the key is in the certificate's file.
func readPair(certName, keyName string, side x509.ExtKeyUsage) (keyed, error) {
	cert, err := read(certName)
	if err != nil {
		return keyed{}, err
	}
	key := cert
	if keyName != "" && keyName != certName {
		if key, err = read(keyName); err != nil {
			return keyed{}, err
		}
	}
	k, err := parsePair(cert, key)
	if err != nil {
		return keyed{}, err
	}
	if uses := k.chain[0].ExtKeyUsage; len(uses) > 0 && !slices.Contains(uses, side) && !slices.Contains(uses, x509.ExtKeyUsageAny) {
		return keyed{}, cert.bad("has a certificate that is not for %s, so the other side would reject it", side).
			WithHint("see what it is for: openssl x509 -in %s -noout -ext extendedKeyUsage", certName)
	}
	return k, nil
}

func (k keyed) certificate() tls.Certificate {
	c := tls.Certificate{PrivateKey: k.key, Leaf: k.chain[0]}
	for _, link := range k.chain {
		c.Certificate = append(c.Certificate, link.Raw)
	}
	return c
}

func readAuthorities(name string) ([]*x509.Certificate, error) {
	f, err := read(name)
	if err != nil {
		return nil, err
	}
	return f.certificates()
}

func poolOf(authorities []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range authorities {
		pool.AddCert(c)
	}
	return pool
}
