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

// The environment variables for TLS and authentication. MILLSTREAM_TLS_CERT and MILLSTREAM_TLS_KEY belong to the server.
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

// loginFlags returns the TLS and authentication flags of every command that connects to a node.
func loginFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.BoolFlag{Name: "tls", Usage: "use TLS, and trust this machine's root CAs (" + tlsVariable + ")"},
		&urfave.StringFlag{Name: "tls-ca", Usage: "use TLS, and trust the CA in `FILE` (" + caVariable + ")"},
		&urfave.StringFlag{Name: "tls-cert", Usage: "authenticate with the client certificate in `FILE` (mTLS; " + certVariable + ")"},
		&urfave.StringFlag{Name: "tls-key", Usage: "`FILE` with the certificate's key, if separate (" + keyVariable + ")"},
		&urfave.StringFlag{Name: "user", Usage: "authenticate as `NAME` (" + userVariable + ")"},
		&urfave.StringFlag{Name: passwordFileFlag,
			Usage: "`FILE` with that user's password (" + passwordFileVariable + ", or " + passwordVariable + "; otherwise it is prompted for)"},
		&urfave.StringFlag{Name: "token-file",
			Usage: "authenticate with the token in `FILE` (" + tokenFileVariable + ", or " + tokenVariable + ")"},
	}
}

// loginSource is the TLS settings and credentials from one source: the flags, the environment or a context. A context stores only
// the exported fields, so it holds no secret.
type loginSource struct {
	TLS          bool   `yaml:"tls,omitempty" json:"tls,omitempty"`
	CA           string `yaml:"tls_ca,omitempty" json:"tls_ca,omitempty"`
	Cert         string `yaml:"tls_cert,omitempty" json:"tls_cert,omitempty"`
	Key          string `yaml:"tls_key,omitempty" json:"tls_key,omitempty"`
	User         string `yaml:"user,omitempty" json:"user,omitempty"`
	PasswordFile string `yaml:"password_file,omitempty" json:"password_file,omitempty"`
	TokenFile    string `yaml:"token_file,omitempty" json:"token_file,omitempty"`

	plain           bool // TLS is explicitly turned off
	password, token string
}

// loginOptions reads the flags through option, which returns "" for a flag that is not set.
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

// words summarizes the TLS settings and credentials.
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

// check rejects contradictions within one source.
func (l loginSource) check() error {
	switch {
	case l.hasToken() && l.User != "":
		return usage("a token and a user exclude each other").because("a token already identifies its user").hint("one of them")
	case l.Key != "" && l.Cert == "":
		return usage("a key is given without its certificate").hint("--tls-cert FILE")
	case l.plain && l.speaksTLS():
		return usage("TLS is turned off, and files for it are given").hint("one of them")
	}
	return nil
}

// under merges l with a source of higher precedence. An identity in first replaces that of l entirely, so that no user is
// combined with another user's password.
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

// loginAt merges the sources with the same precedence as addresses: flags, --context, the environment, the current context. A
// context applies only to its own addresses for that listener.
func (s *shell) loginAt(addr string, d door) (loginSource, error) {
	env, err := s.loginEnvironment()
	if err != nil {
		return env, err
	}
	var kept loginSource
	all, _ := s.readContexts() // if the address came from a context, a read error has been reported already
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
	if env.User == "" && l.User != "" && !l.hasPassword() { // a password without a user name belongs to the user of the other sources
		l.PasswordFile, l.password = env.PasswordFile, env.password
	}
	return l, nil
}

// within reports whether every address in some is also in others. Both are comma-separated lists.
func within(some, others string) bool {
	return others != "" && !slices.ContainsFunc(strings.Split(some, ","), func(a string) bool {
		return !slices.Contains(strings.Split(others, ","), a)
	})
}

// way is the connection settings for one listener: its address, TLS and credentials, with their files already read.
type way struct {
	addr                  string
	tls                   *tls.Config // nil: plaintext
	user, password, token string
	tokenFile             string // re-read for a renewed token
	doubt                 string // why addr may be that of another cluster than the user means; mostly empty
}

// wayTo resolves the address and the connection settings of a listener. It may block to prompt for a password.
func (s *shell) wayTo(option string, d door) (way, error) {
	addr, err := s.address(option, d)
	if err != nil {
		return way{}, err
	}
	l, err := s.loginAt(addr, d)
	if err != nil {
		return way{}, err
	}
	doubt := s.noteDoubt(option, addr, d)
	w, err := s.open(addr, d, l)
	w.doubt = doubt
	return w, err
}

// unanswered is the failure of a command that got no response from an HTTP listener.
func (w way) unanswered(nobody string, err error) *failure {
	f := fail(exitUnreachable, nobody+" answers at "+w.addr).because("%.300v", err)
	if w.doubt != "" {
		return f.hint("%s", w.doubt)
	}
	return f.hint("start a node with `millstream dev`, or name its HTTP listener with --%s", httpDoor.flag)
}

// open reads the files that the credentials name, and prompts for a missing password.
func (s *shell) open(addr string, d door, l loginSource) (w way, err error) {
	w = way{addr: addr, user: l.User, tokenFile: l.TokenFile}
	if w.tls, err = l.tlsConfig(); err != nil {
		return w, err
	}
	scram := d.flag == kafkaDoor.flag && l.User != "" && s.mechanism != plainMechanism // SCRAM does not reveal the password
	if w.tls == nil && (l.User != "" || l.hasToken()) && !scram && !onLoopback(addr) {
		return w, usage("no password or token is sent to %s without TLS", addr).because("others could read it in transit").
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

// secret returns the secret in file, or else the given one. A file is read only once, since it may be a pipe.
func (s *shell) secret(noun, given, file string) (string, error) {
	if file == "" {
		return given, nil
	}
	if s.secrets[inFile+file] == "" {
		secret, err := readSecret(file)
		if errors.Is(err, fs.ErrNotExist) { // the name is not printed: it may be the secret itself
			return "", fail(exitNotFound, fmt.Sprintf("the file with the %s does not exist", noun)).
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

// passwordOf prompts on the terminal, once per command.
func (s *shell) passwordOf(user string) (string, error) {
	if s.secrets[user] == "" {
		password, asked, err := s.promptSecret(fmt.Sprintf("password of %s: ", printable(user)))
		if err != nil {
			return "", err
		}
		if other := s.env(userVariable); !asked && other != "" && other != user {
			return "", fail(exitDenied, fmt.Sprintf("the password of %q is missing", user)).
				hint("--%s FILE; %s is only for the user in %s", passwordFileFlag, passwordVariable, userVariable)
		}
		if !asked || password == "" {
			return "", fail(exitDenied, fmt.Sprintf("the password of %q is missing", user)).
				hint("--%s FILE, or set %s", passwordFileFlag, passwordVariable)
		}
		s.secrets[user] = password
	}
	return s.secrets[user], nil
}

// tlsConfig returns nil for plaintext.
func (l loginSource) tlsConfig() (*tls.Config, error) {
	if !l.speaksTLS() {
		return nil, nil
	}
	c, err := certs.Client(certs.ClientFiles{CA: l.CA, Cert: l.Cert, Key: l.Key})
	if err == nil {
		return c, nil
	}
	f := badArgument(err)
	if errors.Is(err, fs.ErrNotExist) {
		f.code = exitNotFound
	}
	return nil, f
}

// forKeeping returns the credentials with absolute paths, for storing in a context. It rejects files that cannot be used.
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
			return l, usage("%s is not a regular file", *name).because("a context keeps the names of files, and no secret").hint("a plain file")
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

// onLoopback reports whether every address of a comma-separated list is a loopback address.
func onLoopback(addresses string) bool {
	return !slices.ContainsFunc(strings.Split(addresses, ","), func(a string) bool {
		host, _, err := net.SplitHostPort(a)
		return err != nil || host != "" && host != "localhost" && !net.ParseIP(host).IsLoopback()
	})
}

// tokenAge is how long a token is used before its file is read again.
const tokenAge = 5 * time.Second

// tokens returns a function that re-reads the token file, so that a command can outlast its first token.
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
			if next, err := readSecret(w.tokenFile); err == nil { // on an error the file is being rewritten
				token = next
			}
		}
		return token, nil
	}
}

// remote returns the TLS and authentication options for a gRPC listener.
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
