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

	// inFile stands before the name of a file that has a password.
	inFile = "file:"

	// redacted is printed in the place of a secret, and refused as one.
	redacted = "REDACTED"
)

// securitySettings are about who may come in.
var securitySettings = []setting{
	{"secure", "false", "ask for TLS and a login, and make what that needs: an authority, a certificate, the password of admin",
		func(c *serverConfig, v string) error { return takeBool(&c.secure, v) }},
	textSetting("secure_dir", "directory of those; empty is the folder "+secureFolder+" of the data directory",
		func(c *serverConfig) *string { return &c.secureDir }),
	textSetting("tls.cert", "PEM file with the certificate of all doors, and those of its issuers",
		func(c *serverConfig) *string { return &c.member.Security.TLS.Cert }),
	textSetting("tls.key", "PEM file with its key", func(c *serverConfig) *string { return &c.member.Security.TLS.Key }),
	textSetting("tls.client_ca", "PEM file with those who sign the certificates that clients may log in with",
		func(c *serverConfig) *string { return &c.member.Security.TLS.ClientCA }),
	{adminKey, "", "file:PATH with the password of the user admin; it turns logins on", takeAdmin},
	{"security.super_users", "", "users who need no rule, with semicolons", func(c *serverConfig, v string) error {
		c.member.Security.SuperUsers = splitUsers(v)
		return nil
	}},
	{"security.certificate_names", "", "which user a certificate names: rules as Kafka's ssl.principal.mapping.rules; empty is its subject",
		func(c *serverConfig, v string) error {
			c.member.Security.CertificateNames = login.SplitCertificateNames(v)
			return nil
		}},
	textSetting("oauth.issuer", "URL of who issues the tokens that clients may log in with",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Issuer }),
	textSetting("oauth.audience", "what tokens must be meant for", func(c *serverConfig) *string { return &c.member.Security.OAuth.Audience }),
	textSetting("oauth.keys", "URL or file of the issuer's keys; empty asks the issuer",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Keys }),
	textSetting("oauth.claim", "claim of a token that names the user; empty is sub",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.Claim }),
	{"oauth.allow_no_audience", "false", "also take tokens without the claim aud",
		func(c *serverConfig, v string) error { return takeBool(&c.member.Security.OAuth.AllowNoAudience, v) }},
	textSetting("oauth.ca", "PEM file with those who sign the issuer's certificate; empty is whom the system trusts",
		func(c *serverConfig) *string { return &c.member.Security.OAuth.CA }),
}

// proxyKeys has the keys of tokens fetched through the proxy that the environment names.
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

// doorTLS are the settings of one door's own TLS.
func doorTLS(door string, of func(*cluster.Security) *cluster.TLS) []setting {
	own := func(c *serverConfig) *cluster.TLS { return of(&c.member.Security) }
	return []setting{
		textSetting(door+".tls.cert", "", func(c *serverConfig) *string { return &own(c).Cert }),
		textSetting(door+".tls.key", "", func(c *serverConfig) *string { return &own(c).Key }),
		textSetting(door+".tls.client_ca", "", func(c *serverConfig) *string { return &own(c).ClientCA }),
		{door + ".tls.off", "false", "", func(c *serverConfig, v string) error { return takeBool(&own(c).Off, v) }},
	}
}

// withDoorTLS puts the settings of each door's own TLS behind the door's address.
func withDoorTLS(all []setting) []setting {
	for _, own := range [][]setting{
		doorTLS("kafka", func(s *cluster.Security) *cluster.TLS { return &s.KafkaTLS }),
		doorTLS("grpc", func(s *cluster.Security) *cluster.TLS { return &s.GRPCTLS }),
		doorTLS("nats", func(s *cluster.Security) *cluster.TLS { return &s.NATSTLS }),
		doorTLS("http", func(s *cluster.Security) *cluster.TLS { return &s.HTTPTLS }),
	} {
		door, _, _ := strings.Cut(own[0].key, ".")
		at := slices.IndexFunc(all, func(k setting) bool { return k.key == door+".listen" })
		all = slices.Insert(all, at+1, own...)
	}
	return all
}

// rare reports whether help and print-config leave a setting out until it is given: one sentence tells all sixteen.
func (k setting) rare() bool { return k.help == "" }

// secret reports whether nobody may see the value.
func (o origin) secret() bool {
	return o.given != "" && (o.key == secretKey || o.key == adminKey && !strings.HasPrefix(o.given, inFile))
}

// checkSecret refuses a secret that is none any more, or that others could see.
func (o origin) checkSecret() error {
	switch {
	case !o.secret():
	case o.given == redacted:
		return errors.New("it is the word that print-config prints in the place of a secret: put the secret there")
	case o.key == adminKey && strings.HasPrefix(o.from, "option"):
		return fmt.Errorf("everybody on this machine sees a command line: give %sPATH, or set %s", inFile, o.env())
	}
	return nil
}

func takeAdmin(c *serverConfig, v string) (err error) {
	name, ok := strings.CutPrefix(v, inFile)
	if !ok {
		if strings.HasPrefix(v, "env:") { // else the name of the variable would be the password
			return fmt.Errorf("env: names nothing here: give %sPATH, or set %s", inFile, setting{key: adminKey}.env())
		}
		c.member.Security.AdminPassword = strings.TrimRight(v, "\r\n") // a block of YAML ends with one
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

// splitUsers takes names as Kafka's super.users has them, and by commas where those are no part of a certificate's subject.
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

// spreadListen gives the host of the setting listen to the open doors for which nobody has named one.
func spreadListen(all []origin) error {
	listen := all[slices.IndexFunc(all, func(o origin) bool { return o.key == listenKey })]
	if listen.given == "" {
		return nil
	}
	host := strings.Trim(listen.given, "[]")
	if strings.ContainsAny(host, ":/, ") && net.ParseIP(host) == nil {
		return usage("listen %q is no host", listen.given).because("each door keeps its port").
			hint("--listen 0.0.0.0; --kafka-listen HOST:PORT gives a door another port")
	}
	used := false
	for i, o := range all {
		own, port, err := net.SplitHostPort(o.given)
		if err != nil || !slices.Contains([]string{"kafka.listen", "grpc.listen", natsKey, "http.listen"}, o.key) {
			continue
		}
		if own == "" || o.from == defaultLayer {
			own, all[i].given, all[i].from = host, net.JoinHostPort(host, port), o.from+", and listen"
		}
		used = used || own == host
	}
	if !used {
		return usage("listen %q changes nothing", listen.given).because("each door is closed, or has a host of its own").
			hint("leave the hosts of the doors out, as in kafka.listen :9092")
	}
	return nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)

// machineName is empty where the machine has none that could stand in an address.
func machineName() string {
	if name, err := os.Hostname(); err == nil && hostName.MatchString(name) {
		return name
	}
	return ""
}

// advertise names the member to Kafka's clients where the address that it listens on would not do: that of all interfaces leads
// nowhere, and a certificate has the name rather than its address. Members that are insecure and have no listen go on telling
// the address, which works on their own machine.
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
