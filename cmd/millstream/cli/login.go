package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/security/certs"
)

// The variables of a login. MILLSTREAM_TLS_CERT and MILLSTREAM_TLS_KEY are a server's own.
const (
	tlsVariable          = "MILLSTREAM_TLS"
	caVariable           = "MILLSTREAM_TLS_CA"
	certVariable         = "MILLSTREAM_CLIENT_CERT"
	keyVariable          = "MILLSTREAM_CLIENT_KEY"
	userVariable         = "MILLSTREAM_USER"
	passwordVariable     = "MILLSTREAM_PASSWORD"
	passwordFileVariable = "MILLSTREAM_PASSWORD_FILE"
	tokenVariable        = "MILLSTREAM_TOKEN"
	tokenFileVariable    = "MILLSTREAM_TOKEN_FILE"
)

var loginVariables = []string{
	tlsVariable, caVariable, certVariable, keyVariable, userVariable, passwordVariable, passwordFileVariable, tokenVariable,
	tokenFileVariable,
}

const passwordFileFlag = "password-file"

// loginFlags are the options of every command that talks to a member.
func loginFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.BoolFlag{Name: "tls", Usage: "speak TLS, and trust whom this machine trusts (" + tlsVariable + ")"},
		&urfave.StringFlag{Name: "tls-ca", Usage: "speak TLS, and trust the authority in `FILE` (" + caVariable + ")"},
		&urfave.StringFlag{Name: "tls-cert", Usage: "log in with the certificate in `FILE` (" + certVariable + ")"},
		&urfave.StringFlag{Name: "tls-key", Usage: "`FILE` with its key, if that is another one (" + keyVariable + ")"},
		&urfave.StringFlag{Name: "user", Usage: "log in as `NAME` (" + userVariable + ")"},
		&urfave.StringFlag{Name: passwordFileFlag,
			Usage: "`FILE` with that user's password (" + passwordFileVariable + ", or " + passwordVariable + "; else it is asked for)"},
		&urfave.StringFlag{Name: "token-file", Usage: "log in with the token in `FILE` (" + tokenFileVariable + ", or " + tokenVariable + ")"},
	}
}

// loginSource is what one source says about TLS and who logs in: the options, the environment or a context. A context keeps the
// exported fields, so it holds no secret.
type loginSource struct {
	TLS          bool   `yaml:"tls,omitempty" json:"tls,omitempty"`
	CA           string `yaml:"tls_ca,omitempty" json:"tls_ca,omitempty"`
	Cert         string `yaml:"tls_cert,omitempty" json:"tls_cert,omitempty"`
	Key          string `yaml:"tls_key,omitempty" json:"tls_key,omitempty"`
	User         string `yaml:"user,omitempty" json:"user,omitempty"`
	PasswordFile string `yaml:"password_file,omitempty" json:"password_file,omitempty"`
	TokenFile    string `yaml:"token_file,omitempty" json:"token_file,omitempty"`

	plain           bool // TLS is turned off in so many words
	password, token string
}

// loginOptions reads the options, by a function that gives "" for one that is not there.
func loginOptions(option func(name string) string) loginSource {
	return loginSource{
		TLS: option("tls") == "true", plain: option("tls") == "false", CA: option("tls-ca"), Cert: option("tls-cert"), Key: option("tls-key"),
		User: option("user"), PasswordFile: option(passwordFileFlag), TokenFile: option("token-file"),
	}
}

func optionsOf(c *urfave.Context) func(string) string {
	return func(name string) string {
		if !c.IsSet(name) {
			return ""
		}
		return fmt.Sprint(c.Value(name))
	}
}

func (s *shell) loginEnvironment() (loginSource, error) {
	l := loginSource{
		CA: s.env(caVariable), Cert: s.env(certVariable), Key: s.env(keyVariable), User: s.env(userVariable),
		PasswordFile: s.env(passwordFileVariable), TokenFile: s.env(tokenFileVariable),
		password: strings.TrimRight(s.env(passwordVariable), "\r\n"), token: strings.TrimSpace(s.env(tokenVariable)),
	}
	if v := s.env(tlsVariable); v != "" {
		on, err := strconv.ParseBool(v)
		if err != nil {
			return l, usage("%s is neither true nor false", tlsVariable).hint("%s=true, or %s=FILE", tlsVariable, caVariable)
		}
		l.TLS, l.plain = on, !on
	}
	return l, nil
}

func (l loginSource) speaksTLS() bool   { return l.TLS || l.CA != "" || l.Cert != "" }
func (l loginSource) hasPassword() bool { return l.password != "" || l.PasswordFile != "" }
func (l loginSource) hasToken() bool    { return l.token != "" || l.TokenFile != "" }

// words say in short how it gets in.
func (l loginSource) words() string {
	var words []string
	if l.speaksTLS() {
		words = append(words, "TLS")
	}
	switch {
	case l.User != "":
		words = append(words, "user "+l.User)
	case l.hasToken():
		words = append(words, "token")
	case l.Cert != "":
		words = append(words, "certificate")
	}
	return strings.Join(words, ", ")
}

// check refuses what one source cannot mean.
func (l loginSource) check() error {
	switch {
	case l.hasToken() && l.User != "":
		return usage("a token and a user exclude each other").because("a token says who its bearer is").hint("one of them")
	case l.Key != "" && l.Cert == "":
		return usage("a key is given without its certificate").hint("--tls-cert FILE")
	case l.plain && l.speaksTLS():
		return usage("TLS is turned off, and files for it are given").hint("one of them")
	}
	return nil
}

// under lays a source that goes first over l. Who that names replaces who l names, so nobody logs in with another's password.
func (l loginSource) under(first loginSource) loginSource {
	if first.plain {
		l.TLS, l.CA, l.Cert, l.Key = false, "", "", ""
	}
	l.TLS, l.CA = l.TLS || first.TLS, cmp.Or(first.CA, l.CA)
	if first.Cert != "" {
		l.Cert, l.Key = first.Cert, first.Key
	}
	if first.User != "" && l.User != "" && first.User != l.User || first.User == "" && (first.Cert != "" || first.hasToken()) {
		l.User, l.PasswordFile, l.password = "", "", ""
	}
	if first.User != "" || first.Cert != "" || first.hasToken() {
		l.User, l.TokenFile, l.token = cmp.Or(first.User, l.User), first.TokenFile, first.token
	}
	if first.hasPassword() {
		l.PasswordFile, l.password = first.PasswordFile, first.password
	}
	return l
}

// loginAt merges the sources in the order that addresses have: options, --context, the environment, the current context. A
// context counts only for its own addresses of the door.
func (s *shell) loginAt(addr string, d door) (loginSource, error) {
	env, err := s.loginEnvironment()
	if err != nil {
		return env, err
	}
	var kept loginSource
	all, _ := s.readContexts() // who takes the address from there has heard why it cannot be read
	if p := all.Contexts[s.named(all)]; within(addr, d.of(p)) {
		kept = p.Login
	}
	sources := []loginSource{kept, env, s.login}
	if s.context != "" {
		sources = []loginSource{env, kept, s.login}
	}
	var l loginSource
	for _, source := range sources {
		if err := source.check(); err != nil {
			return l, err
		}
		l = l.under(source)
	}
	if env.User == "" && l.User != "" && !l.hasPassword() { // a password without a name is of whoever logs in
		l.PasswordFile, l.password = env.PasswordFile, env.password
	}
	return l, nil
}

// within reports whether all of some addresses are among others; both have commas.
func within(some, others string) bool {
	return others != "" && !slices.ContainsFunc(strings.Split(some, ","), func(a string) bool {
		return !slices.Contains(strings.Split(others, ","), a)
	})
}

// way is how a command gets in at a door: the files of its login are read.
type way struct {
	addr                  string
	tls                   *tls.Config // nil: plain text
	user, password, token string
	tokenFile             string // where the next token will be
}

// wayTo finds a door and the way in. It may block, to ask for a password.
func (s *shell) wayTo(option string, d door) (way, error) {
	addr, err := s.address(option, d)
	if err != nil {
		return way{}, err
	}
	l, err := s.loginAt(addr, d)
	if err != nil {
		return way{}, err
	}
	return s.open(addr, d, l)
}

// open reads the files of a login, and asks for a password that is missing.
func (s *shell) open(addr string, d door, l loginSource) (w way, err error) {
	w = way{addr: addr, user: l.User, tokenFile: l.TokenFile}
	if w.tls, err = l.tlsConfig(); err != nil {
		return w, err
	}
	scram := d.flag == kafkaDoor.flag && l.User != "" && s.mechanism != plainMechanism // it tells no password
	if w.tls == nil && (l.User != "" || l.hasToken()) && !scram && !onLoopback(addr) {
		return w, usage("no password or token is sent to %s without TLS", addr).because("others could read it on the way").
			hint("--tls, or --tls-ca FILE")
	}
	switch {
	case l.hasToken():
		w.token, err = s.secret("token", l.token, l.TokenFile)
	case l.User != "" && l.hasPassword():
		w.password, err = s.secret("password", l.password, l.PasswordFile)
	case l.User != "":
		w.password, err = s.passwordOf(l.User)
	case l.hasPassword() && l.Cert == "":
		err = usage("a password is given without a user").hint("--user NAME, or set %s", userVariable)
	}
	return w, err
}

// secret is the one in a file, or else the given one. A file is read once, since it may be a pipe.
func (s *shell) secret(noun, given, file string) (string, error) {
	if file == "" {
		return given, nil
	}
	if s.secrets[inFile+file] == "" {
		secret, err := readSecret(file)
		if errors.Is(err, fs.ErrNotExist) { // the name is not told: it may be the secret itself
			return "", fail(exitNotFound, fmt.Sprintf("the file with the %s is not there", noun)).
				hint("the name of a file, not the %s itself; `millstream context ls --output yaml` shows those of contexts", noun)
		}
		if err != nil {
			return "", unreadable(noun, err)
		}
		s.secrets[inFile+file] = secret
	}
	return s.secrets[inFile+file], nil
}

func unreadable(noun string, err error) *failure {
	f := fail(exitFailure, fmt.Sprintf("the %s cannot be read", noun)).because("%v", err)
	if errors.Is(err, fs.ErrNotExist) {
		f.code = exitNotFound
	}
	return f
}

// passwordOf asks on the terminal, once for a command.
func (s *shell) passwordOf(user string) (string, error) {
	if s.secrets[user] == "" {
		password, asked, err := s.askSecret(fmt.Sprintf("password of %s: ", printable(user)))
		if err != nil {
			return "", err
		}
		if !asked || password == "" {
			return "", fail(exitDenied, fmt.Sprintf("the password of %q is missing", user)).
				hint("--%s FILE, or set %s", passwordFileFlag, passwordVariable)
		}
		s.secrets[user] = password
	}
	return s.secrets[user], nil
}

// tlsConfig is nil for plain text.
func (l loginSource) tlsConfig() (*tls.Config, error) {
	if !l.speaksTLS() {
		return nil, nil
	}
	c, err := certs.Client(certs.ClientFiles{CA: l.CA, Cert: l.Cert, Key: l.Key})
	if err == nil {
		return c, nil
	}
	f := misspelt(err)
	if errors.Is(err, fs.ErrNotExist) {
		f.code = exitNotFound
	}
	return nil, f
}

// forKeeping is the login with paths that hold from any directory. It refuses files that cannot be used.
func (s *shell) forKeeping(l loginSource) (loginSource, error) {
	if err := l.check(); err != nil {
		return l, err
	}
	if l.hasPassword() && l.User == "" {
		return l, usage("a password is given without a user").hint("--user NAME")
	}
	_, err1 := l.tlsConfig()
	_, err2 := s.secret("password", "", l.PasswordFile)
	_, err3 := s.secret("token", "", l.TokenFile)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return l, err
	}
	for _, name := range []*string{&l.CA, &l.Cert, &l.Key, &l.PasswordFile, &l.TokenFile} {
		if *name == "" {
			continue
		}
		if is, err := os.Stat(*name); err != nil || !is.Mode().IsRegular() {
			return l, usage("%s is no file that stays", *name).because("a context keeps the names of files, and no secret").hint("a plain file")
		}
		whole, err := filepath.Abs(*name)
		if err != nil {
			return l, unreadable("working directory", err)
		}
		*name = whole
	}
	l.TLS, l.plain = l.speaksTLS(), false
	return l, nil
}

// onLoopback reports whether all of some addresses, with commas, are of this machine's loopback.
func onLoopback(addresses string) bool {
	return !slices.ContainsFunc(strings.Split(addresses, ","), func(a string) bool {
		host, _, err := net.SplitHostPort(a)
		return err != nil || host != "" && host != "localhost" && !net.ParseIP(host).IsLoopback()
	})
}

// tokenAge is how long a token is taken without a look at its file.
const tokenAge = 5 * time.Second

// tokens follows the file of the token, so that a command may outlast the one that it began with.
func (w way) tokens(now func() time.Time) func(context.Context) (string, error) {
	var mu sync.Mutex
	token, read := w.token, now()
	return func(context.Context) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if now().Sub(read) < tokenAge {
			return token, nil
		}
		read = now()
		if is, err := os.Stat(w.tokenFile); err == nil && is.Mode().IsRegular() {
			if next, err := readSecret(w.tokenFile); err == nil { // else it is being written
				token = next
			}
		}
		return token, nil
	}
}

// remote is the way in at a gRPC door.
func (w way) remote() (opts []remote.Option) {
	if w.tls != nil {
		opts = append(opts, remote.WithTLS(w.tls))
	}
	if w.token != "" {
		opts = append(opts, remote.WithToken(w.tokens(time.Now)))
	}
	if w.user != "" {
		opts = append(opts, remote.WithPassword(w.user, w.password))
	}
	return opts
}
