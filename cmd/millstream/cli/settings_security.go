package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/security/login"
)

const (
	adminKey  = "security.admin"
	listenKey = "listen"

	// inFile is the prefix of a value that names a file with a password.
	inFile = "file:"

	// redacted is printed instead of a secret, and is rejected as a secret.
	redacted = "REDACTED"
)

// securitySettings configure TLS, authentication and authorization.
var securitySettings = []setting{
	{"secure", "false", "require TLS and authentication, and create what they need: a CA, a certificate, the password of admin",
		func(c *serverConfig, v string) error { return takeBool(&c.secure, v) }},
	textSetting("secure_dir", "directory of the files of --secure; empty is the folder "+secureFolder+" of the data directory",
		func(c *serverConfig) *string { return &c.secureDir }),
	textSetting("tls.cert", "PEM file with the certificate chain of all listeners, leaf first",
		func(c *serverConfig) *string { return &c.member.Security.TLS.Cert }),
	textSetting("tls.key", "PEM file with the key of tls.cert", func(c *serverConfig) *string { return &c.member.Security.TLS.Key }),
	textSetting("tls.client_ca", "PEM file with the CAs of the client certificates that may authenticate (mTLS)",
		func(c *serverConfig) *string { return &c.member.Security.TLS.ClientCA }),
	{adminKey, "", "file:PATH with the password of the user admin, which turns authentication on; in YAML or the environment, " +
		"also the password itself", takeAdmin},
	{"security.super_users", "", "users who need no ACL, separated by semicolons", func(c *serverConfig, v string) error {
		c.member.Security.SuperUsers = splitUsers(v)
		return nil
	}},
	{"security.certificate_names", "", "maps a certificate to a user, like Kafka's ssl.principal.mapping.rules; empty is its subject",
		func(c *serverConfig, v string) error {
			c.member.Security.CertificateNames = login.SplitCertificateNames(v)
			return nil
		}},
	textSetting("oauth.issuer", "URL of the OIDC issuer whose tokens clients may authenticate with",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Issuer }),
	textSetting("oauth.audience", "audience that tokens must have",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Audience }),
	textSetting("oauth.keys", "URL or file of the issuer's keys (JWKS); empty discovers them from the issuer",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Keys }),
	textSetting("oauth.claim", "claim of a token that names the user; empty is sub",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Claim }),
	{"oauth.allow_no_audience", "false", "also accept tokens without the claim aud",
		func(c *serverConfig, v string) error { return takeBool(&c.member.Security.OAuth.AllowNoAudience, v) }},
	textSetting("oauth.ca", "PEM file with the CAs of the issuer's certificate; empty is the system's root CAs",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.CA }),
}

// proxyKeys makes the node fetch the issuer's keys through the HTTP proxy that the environment names.
func (s *shell) proxyKeys(o *cluster.OAuth) {
	if o.Issuer != "" {
		o.Proxy, o.NoProxy = cmp.Or(s.env("HTTPS_PROXY"), s.env("https_proxy")), cmp.Or(s.env("NO_PROXY"), s.env("no_proxy"))
	}
}

// textSetting is a setting that is taken as it is, and empty by default.
func textSetting(key, help string, to func(*serverConfig) *string) setting {
	return setting{key, "", help, func(c *serverConfig, v string) error {
		*to(c) = v
		return nil
	}}
}

// listenerTLS returns the TLS settings of one listener.
func listenerTLS(door string, of func(*cluster.Security) *cluster.TLS) []setting {
	own := func(c *serverConfig) *cluster.TLS { return of(&c.member.Security) }
	return []setting{
		textSetting(door+".tls.cert", "", func(c *serverConfig) *string { return &own(c).Cert }),
		textSetting(door+".tls.key", "", func(c *serverConfig) *string { return &own(c).Key }),
		textSetting(door+".tls.client_ca", "", func(c *serverConfig) *string { return &own(c).ClientCA }),
		{door + ".tls.off", "false", "", func(c *serverConfig, v string) error { return takeBool(&own(c).Off, v) }},
	}
}

// withDoorTLS inserts each listener's TLS settings after its address.
func withDoorTLS(all []setting) []setting {
	for _, own := range [][]setting{
		listenerTLS("kafka", func(s *cluster.Security) *cluster.TLS { return &s.KafkaTLS }),
		listenerTLS("grpc", func(s *cluster.Security) *cluster.TLS { return &s.GRPCTLS }),
		listenerTLS("nats", func(s *cluster.Security) *cluster.TLS { return &s.NATSTLS }),
		listenerTLS("postgres", func(s *cluster.Security) *cluster.TLS { return &s.PostgresTLS }),
		listenerTLS("http", func(s *cluster.Security) *cluster.TLS { return &s.HTTPTLS }),
	} {
		door, _, _ := strings.Cut(own[0].key, ".")
		at := slices.IndexFunc(all, func(k setting) bool { return k.key == door+".listen" })
		all = slices.Insert(all, at+1, own...)
	}
	return all
}

// rare reports whether help and print-config omit a setting unless it is set. One sentence of the help covers all sixteen.
func (k setting) rare() bool { return k.help == "" }

// secret reports whether the value must not be printed.
func (o origin) secret() bool {
	return o.given != "" && (o.key == secretKey || (o.key == adminKey || o.key == s3SecretKey) && !strings.HasPrefix(o.given, inFile))
}

// checkSecret rejects a secret that is the redaction placeholder, or that other users could see.
func (o origin) checkSecret() error {
	switch {
	case !o.secret():
	case o.given == redacted:
		return errors.New("it is the word that print-config prints instead of a secret: put the secret there")
	case o.key != secretKey && strings.HasPrefix(o.from, "option"):
		return fmt.Errorf("everybody on this machine sees a command line: give %sPATH, or set %s", inFile, o.env())
	}
	return nil
}

func takeAdmin(c *serverConfig, v string) (err error) {
	name, ok := strings.CutPrefix(v, inFile)
	if !ok {
		if strings.HasPrefix(v, "env:") { // otherwise the variable's name would become the password
			return fmt.Errorf("env: names nothing here: give %sPATH, or set %s", inFile, setting{key: adminKey}.env())
		}
		c.member.Security.AdminPassword = strings.TrimRight(v, "\r\n") // a YAML block scalar ends with a newline
		if v != "" && strings.TrimSpace(v) == "" {
			return errors.New("the password is blank")
		}
		return nil
	}
	if c.member.Security.AdminPassword, err = readSecret(name); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no file %q", name)
	}
	return err
}

// splitUsers splits names at semicolons, like Kafka's super.users, and at commas unless those are part of a certificate's
// subject.
func splitUsers(v string) (users []string) {
	for part := range strings.SplitSeq(v, ";") {
		names := []string{part}
		if !strings.Contains(part, "=") {
			names = strings.Split(part, ",")
		}
		for _, name := range names {
			if name = strings.TrimPrefix(strings.TrimSpace(name), "User:"); name != "" {
				users = append(users, name)
			}
		}
	}
	return users
}

// spreadListen applies the host of the setting listen to every enabled listener that has no host of its own.
func spreadListen(all []origin) error {
	listen := all[slices.IndexFunc(all, func(o origin) bool { return o.key == listenKey })]
	if listen.given == "" {
		return nil
	}
	host := strings.Trim(listen.given, "[]")
	if strings.ContainsAny(host, ":/, ") && net.ParseIP(host) == nil {
		return usage("listen %q is no host", listen.given).because("each listener keeps its port").
			hint("--listen 0.0.0.0; --kafka-listen HOST:PORT gives a listener another port")
	}
	used := false
	for i, o := range all {
		own, port, err := net.SplitHostPort(o.given)
		if err != nil || !slices.Contains([]string{"kafka.listen", "grpc.listen", natsKey, webSocketKey, postgresKey, "http.listen"}, o.key) {
			continue
		}
		if own == "" || o.from == defaultLayer {
			own, all[i].given, all[i].from = host, net.JoinHostPort(host, port), o.from+", and listen"
		}
		used = used || own == host
	}
	if !used {
		return usage("listen %q changes nothing", listen.given).because("each listener is disabled, or has a host of its own").
			hint("leave the hosts of the listeners out, as in kafka.listen :9092")
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)

// machineName returns the host name, or "" if it is not usable in an address.
func machineName() string {
	if name, err := os.Hostname(); err == nil && hostName.MatchString(name) {
		return name
	}
	return ""
}

// advertise sets the address advertised to Kafka clients if the listen address would not work: a wildcard address is unreachable,
// and a certificate has the host name rather than the IP address. Insecure nodes without the setting listen still advertise the
// address, which works on their own machine.
func (c *serverConfig) advertise() {
	m := &c.member
	host, port, err := net.SplitHostPort(m.Kafka)
	if err != nil || m.AdvertisedKafka != "" || port == "0" || m.Insecure && c.listen == "" {
		return
	}
	switch ip := net.ParseIP(host); {
	case ip.IsUnspecified():
		if host = machineName(); host == "" {
			return
		}
	case ip != nil, host == "", host == "localhost":
		return
	}
	m.AdvertisedKafka, c.guessed = net.JoinHostPort(host, port), true
}
