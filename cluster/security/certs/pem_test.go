package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	mathrand "math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/security/keyfile"
	"github.com/millstream-io/millstream/proto/fault"
)

func block(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func derOf(text []byte) []byte {
	b, _ := pem.Decode(text)
	return b.Bytes
}

func join(parts ...[]byte) []byte { return bytes.Join(parts, nil) }

// Goal: a file is read however editors, shells and other tools have left it. Method: seeded mixtures of their habits, on a chain
// and its key in one file.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	ca := sure(NewAuthority("test"))
	pair := sure(ca.Server("one"))
	random := mathrand.New(mathrand.NewPCG(1, 2))
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	for i := range 300 {
		parts := []string{string(pair.Cert), string(ca.Pair().Cert), string(pair.Key)}
		if i%2 == 0 {
			parts = []string{parts[2], parts[0], parts[1]}
		}
		all := ""
		for _, part := range parts {
			before := one("", "\ufeff", "\nBag Attributes\n    friendlyName: x\n", "\n# -----BEGIN CERTIFICATE-----\n")
			all += before + strings.TrimSuffix(part, one("", "\n"))
		}
		data := []byte(strings.ReplaceAll(all, "\n", one("\n", "\r\n", "\r", " \n", "\n    ", "\n\n")))
		if i%5 == 0 {
			wide := []byte{0xff, 0xfe}
			for _, r := range string(data) {
				wide = append(wide, byte(r), byte(r>>8))
			}
			data = wide
		}
		if got, err := parsePair(file{"f", data}, file{"f", data}); err != nil || len(got.chain) != 2 {
			t.Fatalf("file %d: %d certificates, %v", i, len(got.chain), err)
		}
	}
}

// Goal: each usual form of a key is read. Method: write one of each.
func TestFormsOfKeys(t *testing.T) {
	t.Parallel()
	ec := sure(x509.ParsePKCS8PrivateKey(derOf(sure(NewAuthority("test")).Pair().Key))).(*ecdsa.PrivateKey)
	old := sure(rsa.GenerateKey(rand.Reader, 1024))
	_, ed, _ := ed25519.GenerateKey(nil)
	for i, c := range []struct {
		key  interface{ Equal(crypto.PrivateKey) bool }
		text []byte
	}{
		{old, block("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(old))},
		{old, block("PRIVATE KEY", sure(x509.MarshalPKCS8PrivateKey(old)))},
		{ec, join(block("EC PARAMETERS", []byte{6, 1, 1}), block("EC PRIVATE KEY", sure(x509.MarshalECPrivateKey(ec))))},
		{ed, block("PRIVATE KEY", sure(x509.MarshalPKCS8PrivateKey(ed)))},
	} {
		if got, err := (file{"f", c.text}).key(); err != nil || !c.key.Equal(got) {
			t.Errorf("row %d: %v", i, err)
		}
	}
}

// Goal: what cannot be used is rejected with its cause, and without the key. Method: a table of the usual mistakes.
func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	ca, dir := sure(NewAuthority("test")), t.TempDir()
	p, other, client := sure(ca.Server("one")), sure(ca.Server("two")), sure(ca.Client("ann"))
	locked := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte{1}})
	refused := func(files Files, want string) {
		t.Helper()
		_, err := Open(files, nil)
		if !errors.Is(err, fault.InvalidConfig) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), string(p.Key[28:60])) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	for _, c := range []struct {
		cert, key []byte
		want      string
	}{
		{p.Key, p.Cert, "swapped"},
		{p.Cert, p.Cert, "has no private key"},
		{p.Cert, other.Key, "is not the key of"},
		{p.Cert, join(p.Key, other.Key), "has 2 private keys"},
		{join(ca.Pair().Cert, p.Cert), p.Key, "put it first"},
		{join(p.Cert, ca.Pair().Cert[:200]), p.Key, "cut off"},
		{join(ca.Pair().Cert[:200], []byte("\n"), p.Cert), p.Key, "cut off"},
		{client.Cert, client.Key, "not for serverAuth"},
		{nil, p.Key, "is empty"},
		{[]byte("hello"), p.Key, "is not PEM"},
		{derOf(p.Cert), p.Key, "openssl x509 -inform der"},
		{p.Cert, derOf(p.Key), "openssl pkey -inform der"},
		{sure(asn1.Marshal([]any{3, []int{1}, []int{2}})), p.Key, "openssl pkcs12"},
		{[]byte{0xfe, 0xed, 0xfe, 0xed, 0}, p.Key, "keytool -importkeystore"},
		{base64.StdEncoding.AppendEncode(nil, p.Cert), p.Key, "openssl base64 -d"},
		{block("PKCS7", []byte{1}), p.Key, "openssl pkcs7"},
		{block("CERTIFICATE REQUEST", []byte{1}), p.Key, "is the request"},
		{block("CERTIFICATE", []byte{1}), p.Key, "number 1"},
		{p.Cert, block("ENCRYPTED PRIVATE KEY", []byte{1}), "is encrypted"},
		{p.Cert, locked, "is encrypted"},
		{p.Cert, block("PRIVATE KEY", derOf(p.Key)[:50]), "is damaged"},
		{make([]byte, keyfile.MostBytes+1), p.Key, "more than 2 MiB"},
	} {
		refused(Files{Cert: write(t, dir+"/cert", c.cert), Key: write(t, dir+"/key", c.key)}, c.want)
	}
	cert := write(t, dir+"/cert", p.Cert)
	refused(Files{}, "no certificate")
	refused(Files{Cert: dir}, "no ordinary file")
	refused(Files{Cert: dir + "/none"}, "none")
	refused(Files{Cert: cert, Key: string(p.Key)}, "not the name of a file")
	refused(Files{Cert: cert, Key: write(t, dir+"/key", p.Key), ClientCA: dir + "/key"}, "no certificate")
	if _, err := Client(ClientFiles{Cert: cert, Key: dir + "/key"}); err == nil || !strings.Contains(err.Error(), "not for clientAuth") {
		t.Errorf("a member's pair for a client: %v", err)
	}
}

// Goal: no file breaks the reader, and each error is one for people. Method: any bytes as certificate and key.
func FuzzFiles(f *testing.F) {
	pair := sure(NewAuthority("test")).Pair()
	for _, seed := range [][]byte{join(pair.Cert, pair.Key), derOf(pair.Cert), derOf(pair.Key), {0xfe, 0xff, 0, '-', 0}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := parsePair(file{"f", data}, file{"f", data}); err != nil && !errors.Is(err, fault.InvalidConfig) {
			t.Fatal(err)
		}
	})
}
