package cluster

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/cluster/security/login"
)

// doorConfig is what a Config says of one door.
type doorConfig struct {
	name    string // in settings, metrics and the audit
	title   string // for people
	field   string // of Config
	address string
	given   net.Listener // that the embedding program has opened
	own     TLS
	files   certs.Files // zero: no TLS
}

func (d doorConfig) opens() bool { return d.address != "" || d.given != nil }

func (c Config) doors() []doorConfig {
	s := c.Security
	doors := []doorConfig{
		{name: "kafka", title: "Kafka", field: "Kafka", address: c.Kafka, given: c.KafkaListener, own: s.KafkaTLS},
		{name: "grpc", title: "gRPC", field: "GRPC", address: c.GRPC, given: c.GRPCListener, own: s.GRPCTLS},
		{name: "nats", title: "NATS", field: "NATS", address: c.NATS, given: c.NATSListener, own: s.NATSTLS},
		{name: "http", title: "HTTP", field: "HTTP", address: c.HTTP, given: c.HTTPListener, own: s.HTTPTLS},
	}
	for i, d := range doors {
		pair := d.own
		if pair.Cert == "" && pair.Key == "" {
			pair = s.TLS
		}
		if !d.own.Off {
			doors[i].files = certs.Files{Cert: pair.Cert, Key: pair.Key, ClientCA: cmp.Or(d.own.ClientCA, s.TLS.ClientCA)}
		}
	}
	return doors
}

func (c Config) doorNamed(name string) doorConfig {
	doors := c.doors()
	return doors[slices.IndexFunc(doors, func(d doorConfig) bool { return d.name == name })]
}

// asksLogins reports whether clients have to say who they are. A setting for one door counts for all, closed or not: whoever has
// made it does not expect open ones beside it.
func (c Config) asksLogins() bool {
	s := c.Security
	return s.AdminPassword != "" || s.OAuth.Issuer != "" || s.TLS.ClientCA != "" ||
		slices.ContainsFunc(c.doors(), func(d doorConfig) bool { return d.own.ClientCA != "" })
}

// lacks says what keeps a door from being safe beyond loopback, empty for nothing.
func (c Config) lacks(d doorConfig) string {
	var lacks []string
	if d.files.Cert == "" {
		lacks = append(lacks, "no TLS")
	}
	if !c.asksLogins() {
		lacks = append(lacks, "no login")
	}
	return strings.Join(lacks, " and ")
}

// door says where the door of a name listens.
func (c Config) door(name string) listener.Door {
	d := c.doorNamed(name)
	return listener.Door{Name: d.title, Given: d.given, Address: d.address, Anywhere: c.Insecure || c.lacks(d) == ""}
}

// kafkaProtocol is what Kafka calls the protection of that door.
func (c Config) kafkaProtocol() string {
	protocol := "PLAINTEXT"
	if c.doorNamed("kafka").files.Cert != "" {
		protocol = "SSL"
	}
	if c.asksLogins() {
		return "SASL_" + protocol
	}
	return protocol
}

// validateDoors reports what is wrong with their addresses and their protection.
func (c Config) validateDoors(bad func(field, format string, args ...any)) {
	way := ": set tls.cert, tls.key and security.admin (Config.Security), or let `millstream server --secure` make them; " +
		"or set Insecure (--insecure) if the network is trusted"
	for _, d := range c.doors() {
		if d.address != "" {
			if _, err := listener.Resolve(d.address, c.door(d.name).Anywhere); errors.Is(err, listener.ErrExposed) {
				bad(d.field, "%v, and the door has %s%s", err, c.lacks(d), way)
				way = "" // once is enough
			} else if err != nil {
				bad(d.field, "%v", err)
			}
		}
		field := "Security." + d.field + "TLS"
		d.own.validate(field, d.name+".tls", bad)
		if d.own.Off && d.own != (TLS{Off: true}) {
			bad(field, "it is off and names files: leave one of them out")
		} else if d.opens() && d.files.ClientCA != "" && d.files.Cert == "" && d.files.Key == "" {
			bad(field, "clients can show a certificate over TLS only: set tls.cert and tls.key beside tls.client_ca")
		}
	}
	c.Security.TLS.validate("Security.TLS", "tls", bad)
	if c.Security.TLS.Off {
		bad("Security.TLS", "Off is for single doors: name no files to have no TLS at all")
	}
	c.validateLogins(bad)
}

func (t TLS) validate(field, setting string, bad func(field, format string, args ...any)) {
	if (t.Cert == "") != (t.Key == "") {
		bad(field, "%[1]s.cert and %[1]s.key come together; they may name the same file", setting)
	}
}

func (c Config) validateLogins(bad func(field, format string, args ...any)) {
	s := c.Security
	if err := login.ValidateCertificateNames(s.CertificateNames); err != nil {
		bad("Security.CertificateNames", "%v", err)
	}
	if err := login.OAuth(s.OAuth).Validate(); err != nil {
		bad("Security.OAuth", "%v", err)
	}
	if len(s.SuperUsers)+len(s.CertificateNames) > 0 && !c.asksLogins() {
		bad("Security", "users are named, but nobody is asked to log in: set security.admin, tls.client_ca or oauth.issuer")
	}
	if err := login.ValidateSuperUsers(s.SuperUsers); err != nil {
		bad("Security.SuperUsers", "%v", err)
	}
}
