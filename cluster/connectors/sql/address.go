package sql

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

const keyURL = "connection.url"

// Address holds the location of a database, and the credentials for it.
type Address struct {
	File string // relative to the connectors' directory; the other fields are then empty

	Server         string // host:port
	User, Password string
	Database       string
	Schema         string      // PostgreSQL's search path; "": the user's
	TLS            *tls.Config // nil: none
	Plain          bool        // fall back to a connection without TLS
}

func connectionKeys() []connect.Key {
	return append([]connect.Key{
		{Name: keyURL, Type: connect.Secret, Required: true,
			Doc: "postgres://HOST/DATABASE, mysql://HOST/DATABASE or sqlite:FILE, also with jdbc: before it"},
		{Name: "connection.user", Doc: "the user, instead of the one in the URL"},
		{Name: "connection.password", Type: connect.Secret, Doc: "the password, instead of the one in the URL"},
		{Name: "query.timeout.ms", Type: connect.Duration, Default: "300000", Min: 1, Doc: "the timeout for one batch"},
	}, connect.TLSKeys()...)
}

// locate parses the settings of connectionKeys. Its problems do not reveal the URL, which may hold a password.
func locate(dialects []Dialect, c connect.Config) (*Dialect, Address, []connect.Problem) {
	scheme, rest, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(c[keyURL]), "jdbc:"), ":")
	i := slices.IndexFunc(dialects, func(d Dialect) bool { return slices.Contains(d.Schemes, strings.ToLower(scheme)) })
	if i < 0 {
		var known []string
		for _, d := range dialects {
			known = append(known, d.Schemes[0]+":")
		}
		return nil, Address{}, connect.Problemf(keyURL, "names no database that this program has a driver for: it begins with one of %s",
			strings.Join(known, " "))
	}
	d := &dialects[i]
	secure, problems := c.TLS()
	if problems != nil {
		return nil, Address{}, problems
	}
	var a Address
	var err error
	if d.Port == "" {
		a, err = fileAddress(rest)
	} else {
		a, err = serverAddress(rest, d.Port, c, secure)
	}
	if err != nil {
		return nil, Address{}, connect.Problemf(keyURL, "%v", err)
	}
	return d, a, nil
}

func fileAddress(rest string) (Address, error) {
	file := strings.TrimPrefix(rest, "//")
	switch {
	case strings.Contains(file, "?") || strings.HasPrefix(file, "file:") || strings.HasPrefix(file, ":"):
		return Address{}, errors.New("takes the name of a file and no options: sqlite:shop.db")
	case !filepath.IsLocal(file) || strings.ContainsRune(file, 0):
		return Address{}, errors.New("names no file below the node's folder for connectors: give a relative path, as in sqlite:shop.db")
	}
	return Address{File: filepath.Clean(file)}, nil
}

var (
	hostName   = regexp.MustCompile(`^[\w.:-]+$`)
	optionName = regexp.MustCompile(`^[\w.-]{1,64}$`)
	errURL     = errors.New("is not a URL with one host, such as postgres://USER@HOST:5432/DATABASE; " +
		"a password with / ? # @ or % in it goes into connection.password")
)

func serverAddress(rest, port string, c connect.Config, secure *tls.Config) (Address, error) {
	u, err := url.Parse("db:" + rest)
	if err != nil || !hostName.MatchString(u.Hostname()) || strings.Contains(rest, "#") || strings.Contains(u.Path, "@") {
		return Address{}, errURL
	}
	options, err := url.ParseQuery(u.RawQuery)
	port = cmp.Or(u.Port(), port)
	if _, wrong := strconv.ParseUint(port, 10, 16); err != nil || wrong != nil {
		return Address{}, errURL
	}
	a := Address{Server: net.JoinHostPort(u.Hostname(), port), User: u.User.Username(), Database: strings.TrimPrefix(u.Path, "/")}
	a.Password, _ = u.User.Password()
	mode, err := a.take(options)
	if err != nil && strings.Contains(u.RawQuery, "@") { // what looks like an option may be the end of a password
		return Address{}, errURL
	} else if err != nil {
		return Address{}, err
	}
	a.User, a.Password = cmp.Or(c["connection.user"], a.User), cmp.Or(c["connection.password"], a.Password)
	switch {
	case a.User == "":
		return Address{}, errors.New("names no user: set connection.user")
	case a.Database == "":
		return Address{}, errors.New("names no database: add /DATABASE after the host")
	case strings.ContainsRune(a.User+a.Password+a.Database+a.Schema, 0):
		return Address{}, errors.New("has a zero byte in a name or in the password")
	}
	secure.ServerName = u.Hostname()
	return a, a.protect(mode, secure)
}

// take parses the options of a URL. Drivers have many more, which are rejected because some name files and sockets.
func (a *Address) take(options url.Values) (sslMode string, err error) {
	var ssl string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch v := options.Get(name); strings.ToLower(name) {
		case "user":
			a.User = v
		case "password":
			a.Password = v
		case "currentschema", "search_path":
			a.Schema = v
		case "sslmode", "ssl-mode":
			sslMode = v
		case "ssl", "usessl", "tls":
			ssl = v
		default:
			if !optionName.MatchString(name) {
				return "", errURL
			}
			return "", fmt.Errorf("has the option %s, which is not supported: there are user, password, sslmode and currentSchema, "+
				"and certificates go into tls.ca, tls.cert and tls.key", name)
		}
	}
	return strings.ToLower(cmp.Or(sslMode, ssl)), nil
}

// protect configures TLS. It accepts the mode names of PostgreSQL and MySQL.
func (a *Address) protect(mode string, secure *tls.Config) error {
	if mode == "" && secure.RootCAs != nil {
		mode = "verify-full"
	} else if (mode == "prefer" || mode == "preferred") && secure.RootCAs != nil {
		mode = "require" // a user who names a CA wants it checked, as in change data capture
	}
	switch mode {
	case "disable", "disabled", "false":
		return nil
	case "", "prefer", "preferred":
		a.Plain, secure.InsecureSkipVerify = true, true
	case "require", "required":
		secure.InsecureSkipVerify = true
		if secure.RootCAs != nil {
			secure.VerifyConnection = signedBy(secure.RootCAs)
		}
	case "verify-ca", "verify_ca":
		secure.InsecureSkipVerify, secure.VerifyConnection = true, signedBy(secure.RootCAs)
	case "verify-full", "verify_identity", "true":
	default:
		return errors.New("has an sslmode other than disable, prefer, require, verify-ca and verify-full")
	}
	a.TLS = secure
	return nil
}

// signedBy verifies a server's certificate chain, but not its name.
func signedBy(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(c)
		}
		_, err := s.PeerCertificates[0].Verify(options)
		return err
	}
}
