package login

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/net/http/httpproxy"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/cluster/security/keyfile"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	fetchTimeout     = 5 * time.Second
	maxResponseBytes = 1 << 20
	maxRedirects     = 3
	maxKeys          = 100
	minRSABits       = 2048
)

// OAuth says which tokens are accepted: JSON Web Tokens of one OIDC issuer. The zero value accepts none.
type OAuth struct {
	Issuer   string // its URL, as tokens name it
	Audience string // the audience that tokens must name
	Keys     string // the URL or file of its keys (JWKS); empty: found by OIDC discovery
	Claim    string // that names the user; empty is "sub"

	// AllowNoAudience also accepts tokens without the claim aud. Those that have it must still name Audience, which may then be
	// empty.
	AllowNoAudience bool

	CA      string // the PEM file of the CAs of the issuer's certificate; empty: the system's trust store
	Proxy   string // through which keys are fetched over https, as in HTTPS_PROXY; empty: none
	NoProxy string // the hosts that are reached without it, as in NO_PROXY
}

// Validate returns fault.InvalidConfig for settings that cannot work or are not safe. It reads no file and sends no request.
func (o OAuth) Validate() error {
	switch {
	case o == OAuth{}:
		return nil
	case o.Issuer == "":
		return fault.New(fault.InvalidConfig, "tokens have settings, but no issuer").WithHint("give its URL, as the claim iss has it")
	case o.Audience == "" && !o.AllowNoAudience:
		return fault.New(fault.InvalidConfig, "tokens have no audience, so those for any other service of the issuer would be accepted").
			WithHint("give what the claim aud has in tokens for this cluster; if they have none, set oauth.allow_no_audience")
	case o.inFile():
		return nil
	case o.Keys != "":
		return safeURL("the keys of tokens", o.Keys, true)
	}
	return safeURL("the issuer of tokens", o.Issuer, true)
}

func (o OAuth) inFile() bool { return o.Keys != "" && !strings.Contains(o.Keys, "://") }

// safeURL rejects a URL through which an attacker could substitute keys. It does not quote the URL, which may contain a password.
func safeURL(of, address string, loopback bool) error {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Hostname() == "" || u.User != nil:
		return fault.New(fault.InvalidConfig, "the URL of %s cannot be used", of).WithHint("write https://host/path, without a password")
	case u.Scheme == "https", u.Scheme == "http" && loopback && onLoopback(u):
		return nil
	}
	return fault.New(fault.InvalidConfig, "the URL of %s is not https, so others could forge the keys", of).
		WithHint("take https, or a file of the keys; http is for loopback only")
}

func onLoopback(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || err == nil && ip.IsLoopback()
}

// fetch returns the document of the issuer's keys, within fetchTimeout.
func (o OAuth) fetch(ctx context.Context) ([]byte, error) {
	if o.inFile() {
		return readKeyFile(o.Keys)
	}
	client, err := o.client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if o.Keys != "" {
		return get(ctx, client, o.Keys)
	}
	answer, err := get(ctx, client, strings.TrimSuffix(o.Issuer, "/")+"/.well-known/openid-configuration")
	if err != nil {
		return nil, err
	}
	var found struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if json.Unmarshal(answer, &found) != nil || found.Keys == "" {
		return nil, errors.New("the issuer does not say where they are; give their URL")
	}
	if found.Issuer != o.Issuer {
		return nil, fmt.Errorf("the issuer calls itself %.200q, not %q; give it as it does", found.Issuer, o.Issuer)
	}
	if err := safeURL("the keys that the issuer names", found.Keys, strings.HasPrefix(o.Issuer, "http:")); err != nil {
		return nil, err
	}
	return get(ctx, client, found.Keys)
}

// client reads the CA file each time, so each fetch sees its changes.
func (o OAuth) client() (*http.Client, error) {
	trust, err := certs.Client(certs.ClientFiles{CA: o.CA})
	if err != nil {
		return nil, err
	}
	proxy := (&httpproxy.Config{HTTPSProxy: o.Proxy, NoProxy: o.NoProxy}).ProxyFunc()
	return &http.Client{
		Transport: &http.Transport{
			Proxy:           func(r *http.Request) (*url.URL, error) { return proxy(r.URL) },
			TLSClientConfig: trust, MaxResponseHeaderBytes: 64 << 10,
			DisableKeepAlives: true, // nothing stays open between fetches
		},
		CheckRedirect: func(to *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return errors.New("too many redirects")
			}
			return safeURL("a redirect", to.URL.String(), via[len(via)-1].URL.Scheme == "http")
		},
	}, nil
}

func get(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Cache-Control", "no-cache")
	answer, err := client.Do(request)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return nil, fmt.Errorf("%w; name the file of that authority in oauth.ca", err)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responds with status %d", address, answer.StatusCode)
	}
	return readBounded(address, answer.Body)
}

func readKeyFile(name string) ([]byte, error) {
	if strings.Contains(name, `"`) {
		return nil, errors.New("the setting has their text; write it to a file, and name that")
	}
	data, err := keyfile.Read(name)
	return keyfile.Text(data), err
}

func readBounded(name string, from io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(from, maxResponseBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if len(data) > maxResponseBytes {
		return nil, fmt.Errorf("%s has more than %d MiB", name, maxResponseBytes>>20)
	}
	return bytes.TrimPrefix(data, []byte("\ufeff")), nil
}

// errNoKeys is the error for a readable key set without a usable key. The issuer's earlier keys then count as withdrawn.
var errNoKeys = errors.New("the set has no public key for signatures: RSA of 2048 bits or more, ECDSA or Ed25519")

// The library passes over RSA keys of more than 4,096 bits, which some issuers have. The limit here is OpenSSL's.
func init() { jose.MaxRSAModulusBits = max(jose.MaxRSAModulusBits, 16384) }

// parseKeys skips unusable keys, as RFC 7517, 5 says.
func parseKeys(document []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(document, &set) != nil || set.Keys == nil {
		return nil, errors.New(`they are no key set (JWKS): JSON in UTF-8 with a list "keys"`)
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the set has %d keys, more than %d", len(set.Keys), maxKeys)
	}
	var all []jose.JSONWebKey
	for _, text := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(text) != nil || key.Use != "" && key.Use != "sig" || !key.IsPublic() || !key.Valid() {
			continue
		}
		if weak, ok := key.Key.(*rsa.PublicKey); !ok || weak.N.BitLen() >= minRSABits {
			all = append(all, key)
		}
	}
	if len(all) == 0 {
		return nil, errNoKeys
	}
	return all, nil
}
