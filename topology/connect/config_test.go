package connect_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

var someKeys = []connect.Key{
	{Name: "topic", Required: true, Doc: "where it goes"},
	{Name: "count", Type: connect.Int, Default: "5", Min: 1, Max: 9},
	{Name: "on", Type: connect.Bool},
	{Name: "mode", Choices: []string{"a", "b"}, Default: "a"},
	{Name: "wait", Type: connect.Duration, Max: 60_000},
	{Name: "list", Type: connect.List},
	{Name: "password", Type: connect.Secret},
	{Name: "headers.", Prefix: true},
}

// Goal: settings are read as people type them, with defaults, and the caller's stay as they are. Method: one of each type.
func TestSettle(t *testing.T) {
	given := connect.Config{
		"topic": "t", "count": "", "on": " TRUE ", "mode": "B", "wait": "1.5s", "list": " x, ,y ,", "password": " p ", "headers.A": "1",
	}
	c, problems := connect.Settle(someKeys, given)
	got := fmt.Sprintf("%v %d %v %s %v %q %q %v", problems, c.Int("count"), c.Bool("on"), c["mode"], c.Duration("wait"), c.List("list"),
		c["password"], c.Below("headers."))
	if want := `[] 5 true b 1.5s ["x" "y"] " p " map[A:1]`; got != want || given["mode"] != "B" {
		t.Errorf("got %s, want %s", got, want)
	}
	if d := (connect.Config{"wait": "250"}).Duration("wait"); d != 250*time.Millisecond {
		t.Errorf("250 is %v", d)
	}
}

// Goal: a wrong setting is named, and its value is not shown. Method: one fault at a time.
func TestSettleRefuses(t *testing.T) {
	for _, c := range [][3]string{
		{"topic", "", "where it goes"}, {"count", "hush", "whole number"}, {"count", "0", "at least 1"}, {"count", "10", "at most 9"},
		{"on", "hush", "true or false"}, {"mode", "hush", "a, b"}, {"wait", "hush", "unit"}, {"wait", "-1", "at least 0 ms"},
		{"wait", "9223372036854775807", "at most 60000 ms"},
	} {
		given := connect.Config{"topic": "t"}
		given[c[0]] = c[1]
		_, problems := connect.Settle(someKeys, given)
		if len(problems) != 1 || problems[0].Key != c[0] || !strings.Contains(problems[0].Message, c[2]) ||
			strings.Contains(problems[0].Error(), "hush") {
			t.Errorf("%s=%s: %v", c[0], c[1], problems)
		}
	}
}

// Goal: certificates in the settings are used, and wrong ones are named. Method: a certificate that the test makes; parts of it.
func TestTLS(t *testing.T) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certDER, err := x509.CreateCertificate(nil, template, template, private.Public(), private)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err != nil || keyErr != nil {
		t.Fatal(err, keyErr)
	}
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	c, problems := connect.Config{"tls.ca": cert, "tls.cert": cert, "tls.key": key}.TLS()
	if problems != nil || c.RootCAs == nil || len(c.Certificates) != 1 || c.InsecureSkipVerify {
		t.Fatalf("%+v, %v", c, problems)
	}
	if c, problems := (connect.Config{}).TLS(); problems != nil || c.RootCAs != nil {
		t.Errorf("without settings: %+v, %v", c, problems)
	}
	for _, wrong := range []connect.Config{{"tls.ca": "ca.pem"}, {"tls.cert": cert}, {"tls.key": key}, {"tls.cert": cert, "tls.key": "hush"}} {
		if _, problems := wrong.TLS(); len(problems) != 1 || strings.Contains(problems[0].Message, "hush") {
			t.Errorf("%d settings: %v", len(wrong), problems)
		}
	}
}
