//go:build node || integration

package cluster

import (
	"strings"
	"testing"
)

// Goal: a listener beyond loopback needs TLS and authentication or Insecure, and half a setting is rejected with what is missing.
// Method: validate configurations; nothing is opened.
func TestDoorsNeedProtection(t *testing.T) {
	pair := TLS{Cert: "cert.pem", Key: "key.pem"}
	for _, c := range []struct {
		config Config
		want   string // empty: it is fine
	}{
		{Config{Kafka: "127.0.0.1:1"}, ""},
		{Config{Kafka: "0.0.0.0:1"}, "has no TLS and no login: set tls.cert, tls.key and security.admin"},
		{Config{NATS: "0.0.0.0:1", Security: Security{TLS: pair}}, "has no login"},
		{Config{GRPC: "0.0.0.0:1", Security: Security{AdminPassword: "x"}}, "has no TLS"},
		{Config{GRPC: "0.0.0.0:1", Insecure: true}, ""},
		{Config{Kafka: "0.0.0.0:1", HTTP: "0.0.0.0:2", Security: Security{TLS: pair, AdminPassword: "x"}}, ""},
		{Config{Kafka: "0.0.0.0:1", HTTP: "0.0.0.0:2", Security: Security{KafkaTLS: pair, AdminPassword: "x"}}, "Config.HTTP"},
		{Config{HTTP: ":2", Security: Security{TLS: pair, HTTPTLS: TLS{Off: true}, AdminPassword: "x"}}, ""},
		{Config{HTTP: "0.0.0.0:2", Security: Security{TLS: pair, HTTPTLS: TLS{Off: true}, AdminPassword: "x"}}, "has no TLS"},
		{Config{Kafka: "0.0.0.0:1", Security: Security{TLS: pair, KafkaTLS: TLS{ClientCA: "ca.pem"}}}, ""},
		{Config{Security: Security{NATSTLS: TLS{Cert: "cert.pem"}}}, "nats.tls.cert and nats.tls.key come together"},
		{Config{Kafka: ":1", Security: Security{TLS: TLS{ClientCA: "ca.pem"}}}, "over TLS only"},
		{Config{Security: Security{SuperUsers: []string{"root"}}}, "authentication is off"},
		{Config{Security: Security{AdminPassword: "x", SuperUsers: []string{"User:root"}}}, "Security.SuperUsers"},
		{Config{Security: Security{OAuth: OAuth{Audience: "millstream"}}}, "Security.OAuth"},
	} {
		if err := c.config.Validate(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v; want %q", c.config.Security, err, c.want)
		}
	}
}
