package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/saslprep"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// AccessTransport is a Transport that manages users, ACLs and quotas. It is a separate interface so that existing Transport
// implementations still compile. Methods that take several changes return one result for each, in the same order.
type AccessTransport interface {
	// WhoAmI returns the principal that the node has authenticated the client as.
	WhoAmI(ctx context.Context) (Login, error)

	// DescribeUsers lists the users that have a password, sorted by name.
	DescribeUsers(ctx context.Context) ([]access.User, error)

	// AlterUsers sets and removes credentials.
	AlterUsers(ctx context.Context, c []access.UserChange) ([]error, error)

	// DescribeRules lists the ACLs that match a filter.
	DescribeRules(ctx context.Context, f access.Filter) ([]access.Rule, error)

	// CreateRules creates ACLs.
	CreateRules(ctx context.Context, r []access.Rule) ([]error, error)

	// DeleteRules deletes the ACLs that match the filters.
	DeleteRules(ctx context.Context, f []access.Filter) ([]DeletedRules, error)

	// Explain reports whether the ACLs allow an operation, and why.
	Explain(ctx context.Context, q access.Question) (access.Explanation, error)

	// DescribeQuotas lists all quotas.
	DescribeQuotas(ctx context.Context) ([]access.Quota, error)

	// AlterQuotas sets and removes limits.
	AlterQuotas(ctx context.Context, c []access.QuotaChange) ([]error, error)
}

// Login is the principal that a node has authenticated a client as. Inside the node's process, and if the node requires no
// authentication, it is access.Anonymous without a Method, and may do everything.
type Login struct {
	User    string    // without "User:"
	Method  string    // "password", "token" or "certificate"
	Host    string    // the IP address that ACLs are matched against; empty inside the process
	Super   bool      // a super user needs no ACL
	Expires time.Time // of a token or a certificate; zero: never
}

// DeletedRules is the result of one filter of DeleteRules.
type DeletedRules struct {
	Rules []access.Rule
	Err   error
}

func (c *Client) access() (AccessTransport, error) {
	t, ok := c.t.(AccessTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client does not support users, ACLs and quotas")
	}
	return t, nil
}

// changeAccess applies idempotent changes, with retries.
func (c *Client) changeAccess(ctx context.Context, change func(AccessTransport) ([]error, error)) error {
	_, err := callAdmin(ctx, c, c.access, func(t AccessTransport) (struct{}, error) {
		each, err := change(t)
		return struct{}{}, distinct(append(each, err))
	})
	return err
}

// distinct joins errors, and reports equal ones only once.
func distinct(errs []error) error {
	var all []error
	told := map[string]bool{}
	for _, err := range errs {
		if err != nil && !told[err.Error()] {
			told[err.Error()] = true
			all = append(all, err)
		}
	}
	if len(all) == 1 {
		return all[0]
	}
	return errors.Join(all...)
}

// WhoAmI returns the principal that the node has authenticated this client as. It needs no ACL.
func (c *Client) WhoAmI(ctx context.Context) (Login, error) {
	return callAdmin(ctx, c, c.access, func(t AccessTransport) (Login, error) { return t.WhoAmI(ctx) })
}

// Users lists the users that have a password, sorted by name. Error: fault.ClusterDenied, as for the other methods on users, ACLs
// and quotas.
func (c *Client) Users(ctx context.Context) ([]access.User, error) {
	return callAdmin(ctx, c, c.access, func(t AccessTransport) ([]access.User, error) { return t.DescribeUsers(ctx) })
}

// SetPassword creates a user, or changes a user's password, for the named SCRAM mechanisms or else for all. The user's
// credentials for other mechanisms are removed, so that the old password stops working. Only keys derived from the password leave
// this process. Errors: fault.UnacceptableCredential, fault.UnsupportedSASLMechanism.
func (c *Client) SetPassword(ctx context.Context, name, password string, mechanisms ...access.Mechanism) error {
	all := len(mechanisms) == 0
	if all {
		mechanisms = []access.Mechanism{access.ScramSHA256, access.ScramSHA512}
	}
	var set []access.Credential
	for _, m := range slices.Compact(slices.Sorted(slices.Values(mechanisms))) {
		credential, err := access.NewCredential(m, password, access.DefaultIterations)
		if err != nil {
			return err
		}
		set = append(set, credential)
	}
	return c.changeAccess(ctx, func(t AccessTransport) (_ []error, err error) {
		var has []access.Mechanism
		if !all {
			if has, err = mechanismsOf(ctx, t, name); err != nil {
				return nil, err
			}
		}
		others := slices.DeleteFunc(has, func(m access.Mechanism) bool { return slices.Contains(mechanisms, m) })
		changes, err := saslprep.Changes(access.UserChange{Name: name, Set: set, Remove: others}, password)
		if err != nil {
			return nil, err
		}
		return t.AlterUsers(ctx, changes)
	})
}

// DeleteUser removes a user's password, which closes the connections that authenticated with it. ACLs and quotas that name the
// user remain. It is not retried, so the result is that of this one request. Error: fault.ResourceNotFound.
func (c *Client) DeleteUser(ctx context.Context, name string) error {
	t, err := c.access()
	if err != nil {
		return err
	}
	has, err := mechanismsOf(ctx, t, name)
	if err != nil {
		return err
	}
	if len(has) == 0 {
		return fault.New(fault.ResourceNotFound, "there is no user %q with a password", name).WithHint("check the name with a listing of users")
	}
	each, err := t.AlterUsers(ctx, []access.UserChange{{Name: name, Remove: has}})
	return distinct(append(each, err))
}

// mechanismsOf returns the mechanisms for which a user has a credential.
func mechanismsOf(ctx context.Context, t AccessTransport, name string) (has []access.Mechanism, err error) {
	users, err := t.DescribeUsers(ctx)
	if at := slices.IndexFunc(users, func(u access.User) bool { return u.Name == name }); at >= 0 {
		for _, p := range users[at].Passwords {
			has = append(has, p.Mechanism)
		}
	}
	return has, err
}

// Rules lists the ACLs that match a filter, sorted by resource and principal. The zero filter matches all.
func (c *Client) Rules(ctx context.Context, f access.Filter) ([]access.Rule, error) {
	return callAdmin(ctx, c, c.access, func(t AccessTransport) ([]access.Rule, error) { return t.DescribeRules(ctx, f) })
}

// CreateRules creates ACLs, each independently: the error covers those that were rejected. An ACL that already exists is not an
// error. Error: fault.InvalidRequest.
func (c *Client) CreateRules(ctx context.Context, rules ...access.Rule) error {
	return c.changeAccess(ctx, func(t AccessTransport) ([]error, error) { return t.CreateRules(ctx, rules) })
}

// DeleteRules deletes the ACLs that match the filters and returns them, even if another filter fails. The zero filter matches
// all. It is not retried, so the result is that of this one request.
func (c *Client) DeleteRules(ctx context.Context, filters ...access.Filter) (removed []access.Rule, err error) {
	t, err := c.access()
	if err != nil {
		return nil, err
	}
	each, err := t.DeleteRules(ctx, filters)
	errs, seen := []error{err}, map[access.Rule]bool{}
	for _, d := range each {
		errs = append(errs, d.Err)
		for _, r := range d.Rules {
			if !seen[r] {
				seen[r] = true
				removed = append(removed, r)
			}
		}
	}
	return removed, distinct(errs)
}

// Explain reports whether the ACLs allow a user an operation, which ACL decides, and what would allow it.
func (c *Client) Explain(ctx context.Context, q access.Question) (access.Explanation, error) {
	return callAdmin(ctx, c, c.access, func(t AccessTransport) (access.Explanation, error) { return t.Explain(ctx, q) })
}

// Quotas lists all quotas, sorted by user and client id.
func (c *Client) Quotas(ctx context.Context) ([]access.Quota, error) {
	return callAdmin(ctx, c, c.access, func(t AccessTransport) ([]access.Quota, error) { return t.DescribeQuotas(ctx) })
}

// AlterQuotas sets and removes limits, each change independently: the error covers those that were rejected. Error:
// fault.InvalidRequest.
func (c *Client) AlterQuotas(ctx context.Context, changes ...access.QuotaChange) error {
	return c.changeAccess(ctx, func(t AccessTransport) ([]error, error) { return t.AlterQuotas(ctx, changes) })
}
