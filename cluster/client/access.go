package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// AccessTransport is a Transport that knows users, rules and quotas. It is apart from Transport so that transports from before
// it stay whole. Changes are answered one by one, in their order.
type AccessTransport interface {
	// WhoAmI tells who the member takes the client for.
	WhoAmI(ctx context.Context) (Login, error)

	// DescribeUsers lists those who have a password, ascending by name.
	DescribeUsers(ctx context.Context) ([]access.User, error)

	// AlterUsers sets and removes credentials.
	AlterUsers(ctx context.Context, c []access.UserChange) ([]error, error)

	// DescribeRules lists the rules that a filter selects.
	DescribeRules(ctx context.Context, f access.Filter) ([]access.Rule, error)

	// CreateRules adds rules.
	CreateRules(ctx context.Context, r []access.Rule) ([]error, error)

	// DeleteRules removes the rules that filters select.
	DeleteRules(ctx context.Context, f []access.Filter) ([]DeletedRules, error)

	// Explain says whether the rules allow something, and why.
	Explain(ctx context.Context, q access.Question) (access.Explanation, error)

	// DescribeQuotas lists all quotas.
	DescribeQuotas(ctx context.Context) ([]access.Quota, error)

	// AlterQuotas sets and removes limits.
	AlterQuotas(ctx context.Context, c []access.QuotaChange) ([]error, error)
}

// Login is who a member takes a client for. Inside its process, and where it asks nobody, that is access.Anonymous without a
// Method, who may do everything.
type Login struct {
	User    string    // without "User:"
	Method  string    // "password", "token" or "certificate"
	Host    string    // the IP address that rules see; empty inside the process
	Super   bool      // needs no rule
	Expires time.Time // of a token or a certificate; zero: never
}

// DeletedRules answers one filter.
type DeletedRules struct {
	Rules []access.Rule
	Err   error
}

func (c *Client) access() (AccessTransport, error) {
	t, ok := c.t.(AccessTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client knows nothing of users, rules and quotas")
	}
	return t, nil
}

// changeAccess makes changes of which twice is the same as once.
func (c *Client) changeAccess(ctx context.Context, change func(AccessTransport) ([]error, error)) error {
	_, err := administer(ctx, c, c.access, func(t AccessTransport) (struct{}, error) {
		each, err := change(t)
		return struct{}{}, distinct(append(each, err))
	})
	return err
}

// distinct joins refusals, and tells those that are the same once.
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

// WhoAmI tells who the member takes this client for. It needs no rule.
func (c *Client) WhoAmI(ctx context.Context) (Login, error) {
	return administer(ctx, c, c.access, func(t AccessTransport) (Login, error) { return t.WhoAmI(ctx) })
}

// Users lists those who have a password, ascending by name. Error: fault.ClusterDenied, as for all that follows.
func (c *Client) Users(ctx context.Context) ([]access.User, error) {
	return administer(ctx, c, c.access, func(t AccessTransport) ([]access.User, error) { return t.DescribeUsers(ctx) })
}

// SetPassword makes a user, or gives one another password, for the mechanisms that are named, or for all. What the user had for
// other mechanisms is removed, so that the old password is good no more. Only keys that are derived from the password leave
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
		return t.AlterUsers(ctx, []access.UserChange{{Name: name, Set: set, Remove: others}})
	})
}

// DeleteUser removes the password of a user, and so ends the connections that were made with it. Rules and quotas that name the
// user stay. It is not repeated, so that an answer is about this call. Error: fault.ResourceNotFound.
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

// mechanismsOf are those for which a user has a credential.
func mechanismsOf(ctx context.Context, t AccessTransport, name string) (has []access.Mechanism, err error) {
	users, err := t.DescribeUsers(ctx)
	if at := slices.IndexFunc(users, func(u access.User) bool { return u.Name == name }); at >= 0 {
		for _, p := range users[at].Passwords {
			has = append(has, p.Mechanism)
		}
	}
	return has, err
}

// Rules lists the rules that a filter selects, by resource and principal. The zero filter selects all.
func (c *Client) Rules(ctx context.Context, f access.Filter) ([]access.Rule, error) {
	return administer(ctx, c, c.access, func(t AccessTransport) ([]access.Rule, error) { return t.DescribeRules(ctx, f) })
}

// CreateRules adds rules, each by itself: the error tells of those that were refused. One that is there already is no error.
// Error: fault.InvalidRequest.
func (c *Client) CreateRules(ctx context.Context, rules ...access.Rule) error {
	return c.changeAccess(ctx, func(t AccessTransport) ([]error, error) { return t.CreateRules(ctx, rules) })
}

// DeleteRules removes the rules that the filters select, and returns them, also beside the error of another filter. The zero
// filter selects all. It is not repeated, so that an answer is about this call.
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

// Explain says whether the rules allow a user something, which rule decides, and what would allow it.
func (c *Client) Explain(ctx context.Context, q access.Question) (access.Explanation, error) {
	return administer(ctx, c, c.access, func(t AccessTransport) (access.Explanation, error) { return t.Explain(ctx, q) })
}

// Quotas lists all quotas, by user and client id.
func (c *Client) Quotas(ctx context.Context) ([]access.Quota, error) {
	return administer(ctx, c, c.access, func(t AccessTransport) ([]access.Quota, error) { return t.DescribeQuotas(ctx) })
}

// AlterQuotas sets and removes limits, each change by itself: the error tells of those that were refused. Error:
// fault.InvalidRequest.
func (c *Client) AlterQuotas(ctx context.Context, changes ...access.QuotaChange) error {
	return c.changeAccess(ctx, func(t AccessTransport) ([]error, error) { return t.AlterQuotas(ctx, changes) })
}
