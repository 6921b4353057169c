package cluster

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// definitionOwner is what a definition keeps of who asks for it. The end of a token or a certificate is not kept: what is defined outlives
// the login.
func definitionOwner(who caller.Who) definition.Owner {
	p := who.Principal
	if p == nil {
		return definition.Owner{}
	}
	return definition.Owner{Name: p.Name, Host: p.Host, Life: p.Life, Super: p.Super}
}

// allows decides as the guard would if the owner asked now, and tells neither the audit nor the log. The zero Owner counts as a super
// user. Errors: the guard's refusals, fault.AuthenticationFailed for a user who was deleted, fault.LoginUnavailable during the start.
func (p *protection) allows(o definition.Owner, op access.Operation, r access.Resource) error {
	logins := p.logins
	if logins == nil {
		return nil
	}
	if !p.caughtUp.Load() { // an old table may have a rule that is gone
		return fault.New(fault.LoginUnavailable, "the member does not know its rules yet: it is starting").WithHint("try again")
	}
	owner := p.principalOf(o)
	if logins.Check(owner) != nil {
		return fault.New(fault.AuthenticationFailed, "its owner, the user %q, was deleted", o.Name).
			WithHint("a new user of that name is somebody else: define it again")
	}
	return security.NewGuard(nil, security.Options{Table: p.table}).Authorize(caller.Who{Principal: owner}, op, r)
}

// principalOf is an owner as if they had logged in now. The member asks for logins.
func (p *protection) principalOf(o definition.Owner) *caller.Principal {
	// The name alone makes nobody the member's admin: a token or a certificate may have it too.
	super := o == definition.Owner{} || slices.Contains(p.config.Security.SuperUsers, o.Name) || o.Super && p.logins.Super(o.Name)
	return &caller.Principal{Name: o.Name, Host: o.Host, Life: o.Life, Super: super}
}

// checkPrincipal says whether a login still holds.
func (p *protection) checkPrincipal(who *caller.Principal) error {
	if p.logins == nil {
		return nil
	}
	return p.logins.Check(who)
}
