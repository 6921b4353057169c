package awsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3"
)

// Settings are the node's settings s3.*. Each may be empty.
type Settings struct {
	Endpoint, Region, Addressing string
	CA                           string // a PEM file
	AccessKeyID, SecretAccessKey string
	Profile                      string
	Role                         string // one of Roles
}

// environment returns the value of a variable, or "".
type environment func(name string) string

// Driver opens s3:// URLs. It reads nothing before that, so a broken profile does not concern a node that uses no S3.
//
// A URL that ends in ?profile=NAME takes server and keys from that profile alone. So backups can go to another provider.
func Driver(settings Settings, getenv func(string) string) objectstore.Driver {
	return objectstore.Driver{Scheme: "s3", Open: func(location *url.URL, observer objectstore.Observer) (objectstore.Store, error) {
		env, rest := environment(getenv), *location
		chosen := env.fill(settings)
		if query, err := url.ParseQuery(rest.RawQuery); err == nil && query.Get("profile") != "" {
			chosen = Settings{Profile: query.Get("profile")}
			query.Del("profile")
			rest.RawQuery = query.Encode()
		}
		config, err := env.resolve(chosen)
		if err != nil {
			return nil, err
		}
		return s3.Driver(config).Open(&rest, observer)
	}}
}

// fill completes the settings about the server from variables.
func (env environment) fill(s Settings) Settings {
	s.Endpoint = cmp.Or(s.Endpoint, env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL"))
	s.Region = cmp.Or(s.Region, env("AWS_REGION"), env("AWS_DEFAULT_REGION"))
	s.CA = cmp.Or(s.CA, env("AWS_CA_BUNDLE"))
	return s
}

func (env environment) resolve(s Settings) (s3.Config, error) {
	p, err := env.readProfile(s.Profile)
	if err != nil {
		return s3.Config{}, err
	}
	proxy := (&httpproxy.Config{
		HTTPSProxy: cmp.Or(env("HTTPS_PROXY"), env("https_proxy")), NoProxy: cmp.Or(env("NO_PROXY"), env("no_proxy")),
	}).ProxyFunc()
	c := s3.Config{
		Endpoint: cmp.Or(s.Endpoint, p["s3.endpoint_url"], p["endpoint_url"]), Region: cmp.Or(s.Region, p["region"]),
		Addressing: cmp.Or(s.Addressing, p["s3.addressing_style"]), Proxy: func(r *http.Request) (*url.URL, error) { return proxy(r.URL) },
	}
	if file := cmp.Or(s.CA, p["ca_bundle"]); file != "" {
		pem, err := os.ReadFile(file)
		if err != nil {
			return c, fault.New(fault.InvalidConfig, "read the certificate authority for S3: %w", err)
		}
		c.TLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if !c.TLS.RootCAs.AppendCertsFromPEM(pem) {
			return c, fault.New(fault.InvalidConfig, "%s has no certificate in PEM format", file)
		}
	}
	c.Credentials, err = env.credentials(s, p, c)
	return c, err
}
