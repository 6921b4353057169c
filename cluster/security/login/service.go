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

// failureDelay is the default of Kafka's connection.failed.authentication.delay.ms (KIP-306).
const failureDelay = 100 * time.Millisecond

// Options says who may authenticate. Only Table is required.
type Options struct {
	Table            func() *placement.Table // the current metadata; nil while the node starts. It must not block.
	AdminPassword    string                  // of the user "admin"; empty: there is none
	SuperUsers       []string                // further users that need no ACL, however they authenticate
	CertificateNames []string                // see ValidateCertificateNames
	OAuth            OAuth
	Note             func(audit.Event) // receives each success and failure. It must not block.
	Logger           *slog.Logger
	Now              func() time.Time // for the expiry of tokens and certificates
}

// Service authenticates clients. It is safe for concurrent use.
type Service struct {
	options        Options
	admin          *permit.User // nil without a password
	adminCompanion *permit.User // see package saslprep; usually nil
	names          []nameRule
	keys           *keys // nil without an issuer
	limiter        *limiter
	passwordCache  *passwordCache
	shapes         atomic.Pointer[shapes]
	secret         string // of this process
	delay          time.Duration

	closed  <-chan struct{}
	close   context.CancelFunc
	running sync.WaitGroup
}

var _ listener.Authenticator = (*Service)(nil)

// New makes a service, which its caller closes. It does not wait for the issuer of tokens. Errors: fault.InvalidConfig.
func New(o Options) (*Service, error) {
	if o.Table == nil {
		return nil, fault.New(fault.InvalidConfig, "authentication has no metadata to find users in")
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
	// The other CPUs stay free for the log, however many passwords arrive.
	s := &Service{
		limiter: newLimiter(max(1, runtime.GOMAXPROCS(0)/4)), passwordCache: newPasswordCache(), secret: rand.Text(), delay: failureDelay,
	}
	var err error
	if s.names, err = parseNameRules(o.CertificateNames); err != nil {
		return nil, err
	}
	if s.admin, s.adminCompanion, err = newAdmin(o.AdminPassword); err != nil {
		return nil, err
	}
	if s.keys, err = newKeys(o.OAuth, o.Logger); err != nil {
		return nil, err
	}
	o.AdminPassword, o.SuperUsers = "", slices.Clone(o.SuperUsers)
	ctx, end := context.WithCancel(context.Background())
	s.options, s.closed, s.close = o, ctx.Done(), end
	if s.keys != nil {
		s.running.Go(func() { s.keys.follow(ctx) })
	}
	return s, nil
}

// ValidateSuperUsers returns fault.InvalidConfig for a name that no user can have.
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

// Close stops the background work and fails waiting authentications, and returns when all have ended. It is idempotent.
func (s *Service) Close() {
	s.close()
	s.running.Wait()
}

// Super reports whether a user name needs no ACL, for explanations only. Decisions use Principal.Super: the "admin" of a token or
// a certificate is not the node's admin.
func (s *Service) Super(name string) bool {
	return name == permit.Admin && s.admin != nil || slices.Contains(s.options.SuperUsers, name)
}

// Problem returns the error of the last fetch of the issuer's keys, or nil.
func (s *Service) Problem() error {
	if s.keys == nil {
		return nil
	}
	return s.keys.now.Load().problem
}

// Errors that are created once, so that Check allocates nothing.
var (
	errUnauthenticated = fault.New(fault.AuthenticationFailed, "the client has not authenticated").
				WithHint("give a password, a token or a certificate")
	errExpired = fault.New(fault.AuthenticationFailed, "the session has ended: its token or certificate has expired").
			WithHint("authenticate again")
	errDeleted  = fault.New(fault.AuthenticationFailed, "the session has ended: its user was deleted")
	errStarting = fault.New(fault.LoginUnavailable, "the node does not know its users yet: it is starting").WithHint("try again")
	errClosing  = fault.New(fault.LoginUnavailable, "the node is stopping").WithHint("try another one")
)

// Check implements listener.Authenticator. It takes no lock and allocates nothing. A new password does not end a session, as in
// Kafka.
func (s *Service) Check(p *caller.Principal) error {
	switch {
	case p == nil:
		return errUnauthenticated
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

// usable rejects names that have a special meaning in ACLs and quotas, and names that could forge a log line.
func usable(name string) bool {
	return name != "" && name != "*" && name != access.Anonymous && len(name) <= permit.MaxUserBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, unicode.IsControl)
}

// attempt is one authentication. Each ends in exactly one of admit, refuse and fail.
type attempt struct {
	*Service
	origin listener.Origin
	method string

	user string // for the audit log, once the user is known to exist
	why  string // for the audit log, if the client gets less detail
}

func (s *Service) attempt(o listener.Origin, method string) *attempt {
	return &attempt{Service: s, origin: o, method: method}
}

func (a *attempt) note(kind audit.Kind, problem string) {
	a.options.Note(audit.Event{
		Kind: kind, User: a.user, Door: a.origin.Door, Remote: a.origin.Remote, Method: a.method, Detail: a.why, Error: problem,
	})
}

// admit completes p, which has its name and the fields that depend on the method.
func (a *attempt) admit(p caller.Principal) *caller.Principal {
	p.Host, p.Door, p.Method = a.origin.Host(), a.origin.Door, a.method
	p.Super = p.Super || slices.Contains(a.options.SuperUsers, p.Name)
	a.user, a.why = p.Name, ""
	a.note(audit.Login, "")
	return &p
}

// refuse fails an authentication that has revealed nothing about a secret.
func (a *attempt) refuse(err error) error {
	a.note(audit.LoginFailed, err.Error())
	return err
}

// fail fails an authentication that may have been a guess, after a delay that slows the next one down. The caller must not hold a
// slot for key derivation.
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

// notPrivate rejects a secret that was sent in the clear. The secret is not checked, so that sending it this way never works.
func notPrivate(code fault.Code, what string) error {
	return fault.New(code, "%s is taken only over TLS or on loopback, since others could read it on its way", what).
		WithHint("connect with TLS, or authenticate by SCRAM with a Kafka client")
}

func canceled(ctx context.Context) error {
	return fault.New(fault.LoginUnavailable, "the authentication was canceled while it waited: %w", ctx.Err())
}
