package login

import (
	"context"
	"crypto/rand"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// failureDelay is that of Kafka's connection.failed.authentication.delay.ms.
const failureDelay = 100 * time.Millisecond

// Options says who may log in. Only Table is needed.
type Options struct {
	Table            func() *placement.Table // the metadata of now; nil while the member starts. It must not block.
	AdminPassword    string                  // of the user "admin"; empty: there is none
	SuperUsers       []string                // who else needs no rule, however they log in
	CertificateNames []string                // see ValidateCertificateNames
	OAuth            OAuth
	Note             func(audit.Event) // hears of each success and failure. It must not block.
	Logger           *slog.Logger
	Now              func() time.Time // for the ends of tokens and certificates
}

// Service checks logins. It is safe for concurrent use.
type Service struct {
	options Options
	admin   *permit.User // nil without a password
	names   []nameRule
	keys    *keys // nil without an issuer
	turns   *turns
	recent  *recent
	shapes  atomic.Pointer[shapes]
	secret  string // of this process
	delay   time.Duration

	closed  <-chan struct{}
	close   context.CancelFunc
	running sync.WaitGroup
}

var _ listener.Authenticator = (*Service)(nil)

// New makes a service, which its caller closes. It does not wait for the issuer of tokens. Errors: fault.InvalidConfig.
func New(o Options) (*Service, error) {
	if o.Table == nil {
		return nil, fault.New(fault.InvalidConfig, "logins have no metadata to find users in")
	}
	if o.Note == nil {
		o.Note = func(audit.Event) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if err := ValidateSuperUsers(o.SuperUsers); err != nil {
		return nil, err
	}
	// The other processors stay with the log, however many passwords come.
	s := &Service{turns: newTurns(max(1, runtime.GOMAXPROCS(0)/4)), recent: newRecent(), secret: rand.Text(), delay: failureDelay}
	var err error
	if s.names, err = parseNameRules(o.CertificateNames); err != nil {
		return nil, err
	}
	if s.admin, err = newAdmin(o.AdminPassword); err != nil {
		return nil, err
	}
	if s.keys, err = newKeys(o.OAuth, o.Logger); err != nil {
		return nil, err
	}
	o.AdminPassword, o.SuperUsers = "", slices.Clone(o.SuperUsers)
	life, end := context.WithCancel(context.Background())
	s.options, s.closed, s.close = o, life.Done(), end
	if s.keys != nil {
		s.running.Go(func() { s.keys.follow(life) })
	}
	return s, nil
}

// ValidateSuperUsers returns fault.InvalidConfig for a name that nobody can have.
func ValidateSuperUsers(names []string) error {
	for _, name := range names {
		if bare, ok := strings.CutPrefix(name, access.UserPrefix); ok {
			return fault.New(fault.InvalidConfig, "the super user %q begins with %s", name, access.UserPrefix).WithHint("write %q", bare)
		}
		if !usable(name) {
			return fault.New(fault.InvalidConfig, "no user can have the name %.80q, which is among the super users", name).WithHint(usableNames)
		}
	}
	return nil
}

// Close ends what runs in the background and the logins that wait, and returns when it is quiet. It may be called again.
func (s *Service) Close() {
	s.close()
	s.running.Wait()
}

// Super reports whether a user needs no rule, for explanations. It is no ground for a decision, as Principal.Super is: the
// "admin" of a token or a certificate is not the member's.
func (s *Service) Super(name string) bool {
	return name == permit.Admin && s.admin != nil || slices.Contains(s.options.SuperUsers, name)
}

// Problem says why the keys of the issuer of tokens could not be had at the last attempt, nil if they could.
func (s *Service) Problem() error {
	if s.keys == nil {
		return nil
	}
	return s.keys.now.Load().problem
}

// Refusals that are made once, so that Check allocates nothing.
var (
	errNobody   = fault.New(fault.AuthenticationFailed, "nobody has logged in").WithHint("give a password, a token or a certificate")
	errExpired  = fault.New(fault.AuthenticationFailed, "the login is over: its token or certificate has expired").WithHint("log in again")
	errDeleted  = fault.New(fault.AuthenticationFailed, "the login is over: its user was deleted")
	errStarting = fault.New(fault.LoginUnavailable, "the member does not know its users yet: it is starting").WithHint("try again")
	errClosing  = fault.New(fault.LoginUnavailable, "the member is stopping").WithHint("try another one")
)

// Check implements listener.Authenticator. It takes no lock and allocates nothing. A new password does not end a login, as in Kafka.
func (s *Service) Check(p *caller.Principal) error {
	switch {
	case p == nil:
		return errNobody
	case !p.Expires.IsZero() && s.options.Now().After(p.Expires):
		return errExpired
	case p.Life == 0:
		return nil
	}
	t := s.options.Table()
	if t == nil {
		return errStarting
	}
	if u := t.Access.User(p.Name); u == nil || u.Life != p.Life {
		return errDeleted
	}
	return nil
}

const usableNames = `a name is not empty, "*" or ANONYMOUS, and has at most 1024 bytes and no control characters`

// usable keeps out the names that mean something else in rules and quotas, and those that could forge a line of a log.
func usable(name string) bool {
	return name != "" && name != "*" && name != access.Anonymous && len(name) <= permit.MaxUserBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, unicode.IsControl)
}

// attempt is one login. Each ends in exactly one of admit, refuse and fail.
type attempt struct {
	*Service
	origin listener.Origin
	method string

	user string // for the audit, once it is known to exist
	why  string // for the audit, where the client is told less
}

func (s *Service) attempt(o listener.Origin, method string) *attempt {
	return &attempt{Service: s, origin: o, method: method}
}

func (a *attempt) note(kind audit.Kind, problem string) {
	a.options.Note(audit.Event{
		Kind: kind, User: a.user, Door: a.origin.Door, Remote: a.origin.Remote, Method: a.method, Detail: a.why, Error: problem,
	})
}

// admit completes p, which has a name and what is special of its method.
func (a *attempt) admit(p caller.Principal) *caller.Principal {
	p.Host, p.Door, p.Method = a.origin.Host(), a.origin.Door, a.method
	p.Super = p.Super || slices.Contains(a.options.SuperUsers, p.Name)
	a.user, a.why = p.Name, ""
	a.note(audit.Login, "")
	return &p
}

// refuse ends a login that has told its client nothing about a secret.
func (a *attempt) refuse(err error) error {
	a.note(audit.LoginFailed, err.Error())
	return err
}

// fail ends a login that may have been a guess, and slows the next one down. Its caller holds no turn.
func (a *attempt) fail(ctx context.Context, err error) error {
	a.note(audit.LoginFailed, err.Error())
	if fault.CodeOf(err) == fault.AuthenticationFailed {
		delay := time.NewTimer(a.delay)
		defer delay.Stop()
		select {
		case <-delay.C:
		case <-ctx.Done():
		case <-a.closed:
		}
	}
	return err
}

// notPrivate refuses a secret that anybody on the way can read. It is not looked at, so that this is never a way that works.
func notPrivate(code fault.Code, what string) error {
	return fault.New(code, "%s is taken only over TLS or on loopback, since others could read it on its way", what).
		WithHint("connect with TLS, or log in by SCRAM with a client of Kafka")
}

func givenUp(ctx context.Context) error {
	return fault.New(fault.LoginUnavailable, "the login was given up while it waited: %w", ctx.Err())
}
