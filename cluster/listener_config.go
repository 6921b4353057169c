package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/cluster/security/login"
)

// listenerConfig is the configuration of one client listener.
type listenerConfig struct {
	name    string // in settings, metrics and the audit log
	title   string // in messages
	field   string // the field of Config
	address string
	given   net.Listener // opened by the embedding program
	own     TLS
	files   certs.Files // zero: no TLS
}

func (d listenerConfig) opens() bool { return d.address != "" || d.given != nil }

func (c Config) listeners() []listenerConfig {
	s := c.Security
	listeners := []listenerConfig{
		{name: "kafka", title: "Kafka", field: "Kafka", address: c.Kafka, given: c.KafkaListener, own: s.KafkaTLS},
		{name: "grpc", title: "gRPC", field: "GRPC", address: c.GRPC, given: c.GRPCListener, own: s.GRPCTLS},
		{name: "nats", title: "NATS", field: "NATS", address: c.NATS, given: c.NATSListener, own: s.NATSTLS},
		{name: "websocket", title: "NATS WebSocket", field: "NATSWebSocket", address: c.NATSWebSocket, given: c.NATSWebSocketListener,
			own: s.NATSTLS},
		{name: "http", title: "HTTP", field: "HTTP", address: c.HTTP, given: c.HTTPListener, own: s.HTTPTLS},
		{name: "postgres", title: "PostgreSQL", field: "Postgres", address: c.Postgres, given: c.PostgresListener, own: s.PostgresTLS},
	}
	for i, d := range listeners {
		pair := d.own
		if pair.Cert == "" && pair.Key == "" {
			pair = s.TLS
		}
		if !d.own.Off {
			listeners[i].files = certs.Files{Cert: pair.Cert, Key: pair.Key, ClientCA: cmp.Or(d.own.ClientCA, s.TLS.ClientCA)}
		}
	}
	return listeners
}

func (c Config) listenerNamed(name string) listenerConfig {
	listeners := c.listeners()
	return listeners[slices.IndexFunc(listeners, func(d listenerConfig) bool { return d.name == name })]
}

// requiresAuthentication reports whether clients must authenticate. A setting for one listener applies to all, even if that listener is
// closed: an operator who sets it does not expect the others to be open to anyone.
func (c Config) requiresAuthentication() bool {
	s := c.Security
	return s.AdminPassword != "" || s.OAuth.Issuer != "" || s.TLS.ClientCA != "" ||
		slices.ContainsFunc(c.listeners(), func(d listenerConfig) bool { return d.own.ClientCA != "" })
}

// lacks names what a listener needs to be safe beyond loopback; empty if nothing.
func (c Config) lacks(d listenerConfig) string {
	var lacks []string
	if d.files.Cert == "" {
		lacks = append(lacks, "no TLS")
	}
	if !c.requiresAuthentication() {
		lacks = append(lacks, "no login")
	}
	return strings.Join(lacks, " and ")
}

// door returns the address configuration of the listener with a name.
func (c Config) door(name string) listener.Door {
	d := c.listenerNamed(name)
	return listener.Door{Name: d.title, Given: d.given, Address: d.address, Anywhere: c.Insecure || c.lacks(d) == ""}
}

// kafkaProtocol is Kafka's security.protocol of the Kafka listener.
func (c Config) kafkaProtocol() string {
	protocol := "PLAINTEXT"
	if c.listenerNamed("kafka").files.Cert != "" {
		protocol = "SSL"
	}
	if c.requiresAuthentication() {
		return "SASL_" + protocol
	}
	return protocol
}

// validateDoors reports errors in the addresses and the security of the listeners.
func (c Config) validateDoors(bad func(field, format string, args ...any)) {
	way := ": set tls.cert, tls.key and security.admin (Config.Security), or let `millstream server --secure` make them; " +
		"or set Insecure (--insecure) if the network is trusted"
	for _, d := range c.listeners() {
		if d.address != "" {
			if _, err := listener.Resolve(d.address, c.door(d.name).Anywhere); errors.Is(err, listener.ErrExposed) {
				bad(d.field, "%v, and the listener has %s%s", err, c.lacks(d), way)
				way = "" // once is enough
			} else if err != nil {
				bad(d.field, "%v", err)
			}
		}
		if d.name == "websocket" { // its TLS is that of NATS
			continue
		}
		opens := d.opens() || d.name == "nats" && c.listenerNamed("websocket").opens()
		field := "Security." + d.field + "TLS"
		d.own.validate(field, d.name+".tls", bad)
		if d.own.Off && d.own != (TLS{Off: true}) {
			bad(field, "it is off and names files: leave one of them out")
		} else if opens && d.files.ClientCA != "" && d.files.Cert == "" && d.files.Key == "" {
			bad(field, "clients can show a certificate over TLS only: set tls.cert and tls.key beside tls.client_ca")
		}
	}
	if c.listenerNamed("postgres").opens() && c.SQL == nil {
		bad("Postgres", "the listener serves SQL, which is off: set Config.SQL")
	}
	c.Security.TLS.validate("Security.TLS", "tls", bad)
	if c.Security.TLS.Off {
		bad("Security.TLS", "Off is for single listeners: name no files to have no TLS at all")
	}
	c.validateAuthentication(bad)
	c.validateOrigins(bad)
}

// validateOrigins allows all origins only where a page needs a secret. A browser presents its user's certificate for any page.
func (c Config) validateOrigins(bad func(field, format string, args ...any)) {
	needsSecret := c.requiresAuthentication() && c.listenerNamed("websocket").files.ClientCA == ""
	if _, err := nats.ParseOrigins(c.NATSWebSocketOrigins); err != nil {
		bad("NATSWebSocketOrigins", "%v", err)
	} else if slices.Contains(c.NATSWebSocketOrigins, nats.AnyOrigin) && !needsSecret && !c.Insecure {
		bad("NATSWebSocketOrigins", "with *, any web page could use the node through a visitor's browser: list the origins, "+
			"or require authentication and accept no client certificates, or set Insecure (--insecure)")
	}
}

func (t TLS) validate(field, setting string, bad func(field, format string, args ...any)) {
	if (t.Cert == "") != (t.Key == "") {
		bad(field, "%[1]s.cert and %[1]s.key come together; they may name the same file", setting)
	}
}

func (c Config) validateAuthentication(bad func(field, format string, args ...any)) {
	s := c.Security
	if err := login.ValidateCertificateNames(s.CertificateNames); err != nil {
		bad("Security.CertificateNames", "%v", err)
	}
	if err := login.OAuth(s.OAuth).Validate(); err != nil {
		bad("Security.OAuth", "%v", err)
	}
	if len(s.SuperUsers)+len(s.CertificateNames) > 0 && !c.requiresAuthentication() {
		bad("Security", "users are named, but authentication is off: set security.admin, tls.client_ca or oauth.issuer")
	}
	if err := login.ValidateSuperUsers(s.SuperUsers); err != nil {
		bad("Security.SuperUsers", "%v", err)
	}
}

// hasClusterSecret reports whether links between nodes use TLS.
func (c Config) hasClusterSecret() bool { return c.ClusterSecret != "" || c.ClusterSecretFile != "" }

// protectionConfig is the part of protection.Config that the settings decide.
func (c Config) protectionConfig() protection.Config {
	s := c.Security
	p := protection.Config{
		Authenticates: c.requiresAuthentication(), OpenLink: c.linked() && c.network.open == nil && !c.hasClusterSecret(),
		Login: login.Options{
			AdminPassword: s.AdminPassword, SuperUsers: s.SuperUsers, CertificateNames: s.CertificateNames, OAuth: login.OAuth(s.OAuth),
		},
		RequestBytes: c.RequestBytes, Logger: c.Logger, Now: c.Now,
	}
	for _, l := range c.listeners() {
		p.Listeners = append(p.Listeners, protection.Listener{Name: l.name, Door: c.door(l.name), Files: l.files, Lacks: c.lacks(l)})
	}
	return p
}

// NamedListener is an additional listener for Kafka clients.
type NamedListener struct {
	// Name is the same on all nodes: letters, digits, '-' and '_'.
	Name string
	// Address is the "host:port" to listen on, under the rules of Config.Kafka.
	Address string
	// Advertised is the "host:port" that the listener's clients are given. Empty means Address.
	Advertised string
}

var listenerName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// validateAdvertised reports errors in the named listeners, and in the advertised addresses of gRPC and NATS.
func (c Config) validateAdvertised(bad func(field, format string, args ...any)) {
	dialable := func(field, address string) {
		host, _, err := net.SplitHostPort(address)
		if err != nil || host == "" || net.ParseIP(host).IsUnspecified() || strings.ContainsAny(address, ",= ") {
			bad(field, "%q is no host:port that a client can dial", address)
		}
	}
	if c.AdvertisedGRPC != "" {
		dialable("AdvertisedGRPC", c.AdvertisedGRPC)
	}
	if c.AdvertisedNATS != "" {
		dialable("AdvertisedNATS", c.AdvertisedNATS)
	}
	if len(c.KafkaListeners) > 0 && c.Kafka == "" && c.KafkaListener == nil {
		bad("KafkaListeners", "they come beside the default listener, and Kafka is empty")
	}
	for i, l := range c.KafkaListeners {
		twice := slices.ContainsFunc(c.KafkaListeners[:i], func(o NamedListener) bool { return o.Name == l.Name })
		if twice || !listenerName.MatchString(l.Name) {
			bad("KafkaListeners", "%q stands twice, or is no name of 1 to 64 letters, digits, '-' and '_'", l.Name)
		}
		at, err := listener.Resolve(l.Address, c.door("kafka").Anywhere)
		if errors.Is(err, listener.ErrExposed) {
			bad("KafkaListeners", "%s: %v, and has %s: protect it as the Kafka listener, or set Insecure (--insecure)", l.Name, err,
				c.lacks(c.listenerNamed("kafka")))
		} else if err != nil {
			bad("KafkaListeners", "%s: %v", l.Name, err)
		} else {
			dialable(fmt.Sprintf("KafkaListeners[%s].Advertised", l.Name), cmp.Or(l.Advertised, at))
		}
	}
}

// grpcAddress is the future address of the gRPC listener, which opens last; empty if there is none, or its port is not known yet.
func (c Config) grpcAddress() string {
	if c.AdvertisedGRPC != "" {
		return c.AdvertisedGRPC
	}
	if c.GRPCListener != nil {
		return c.GRPCListener.Addr().String()
	}
	at, err := listener.Resolve(c.GRPC, true)
	if _, port, _ := net.SplitHostPort(at); c.GRPC == "" || err != nil || port == "0" {
		return ""
	}
	return at
}

// linkDoor returns the address configuration of the listener for other nodes.
func (c Config) linkDoor() listener.Door {
	d := listener.Door{Name: "link", Given: c.LinkListener, Address: c.Link, Anywhere: c.hasClusterSecret()}
	if d.Address == "" && d.Given == nil {
		d.Address = DefaultLink
	}
	return d
}
