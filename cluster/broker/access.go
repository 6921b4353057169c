package broker

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/internal/saslprep"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// maxSelectedRules bounds the response to one DeleteRules, in which each filter lists all the ACLs that it matches.
const maxSelectedRules = 2 * permit.MaxRules

// Authorize implements Access.
func (b *Broker) Authorize(Who, access.Operation, access.Resource) error { return nil }

// Operations implements Access.
func (b *Broker) Operations(_ Who, r access.Resource) access.Operations { return r.Kind.Operations() }

// Explain implements Access.
func (b *Broker) Explain(_ Who, q access.Question) (access.Explanation, error) {
	if err := permit.CheckQuestion(q); err != nil {
		return access.Explanation{}, err
	}
	return b.Table().Access.Explain(q), nil
}

// DescribeUsers implements Access.
func (b *Broker) DescribeUsers(Who) ([]access.User, error) {
	var users []access.User
	all := b.Table().Access.Users()
	// A companion whose user a node of 0.3.0 has removed is listed, so that it can be removed too.
	hidden := make(map[string]bool, len(all))
	for _, u := range all {
		hidden[saslprep.CompanionName(u.Name)] = true
	}
	for _, u := range all {
		if hidden[u.Name] {
			continue
		}
		told := access.User{Name: u.Name}
		for _, c := range u.Credentials {
			told.Passwords = append(told.Passwords, access.Password{Mechanism: c.Mechanism, Iterations: c.Iterations})
		}
		users = append(users, told)
	}
	return users, nil
}

// AlterUsers implements Access. If a name occurs twice in c, every occurrence is rejected.
func (b *Broker) AlterUsers(_ Who, c []access.UserChange, deadline time.Time, done func([]error)) {
	errs := checked(c, permit.CheckUser)
	refuseRepeated(c, errs, fault.DuplicateResource, "user", func(u access.UserChange) string { return u.Name })
	all, errs := withCompanions(b.Table().Access, c, errs)
	parts := partsOf(all, errs, permit.UserBytes, func(u []access.UserChange) meta.AccessChange { return meta.AccessChange{Users: u} })
	accessJob{b, false, deadline, errs, func(errs []error) { done(errs[:len(c)]) }}.ask(parts)
}

// DescribeRules implements Access.
func (b *Broker) DescribeRules(_ Who, f access.Filter) ([]access.Rule, error) {
	if err := permit.CheckFilter(f); err != nil {
		return nil, err
	}
	return b.Table().Access.Rules(f), nil
}

// CreateRules implements Access.
func (b *Broker) CreateRules(_ Who, r []access.Rule, deadline time.Time, done func([]error)) {
	errs := checked(r, permit.CheckRule)
	parts := partsOf(r, errs, permit.RuleBytes, func(r []access.Rule) meta.AccessChange { return meta.AccessChange{Add: r} })
	accessJob{b, false, deadline, errs, done}.ask(parts)
}

// DeleteRules implements Access. The filters are evaluated against the local metadata table, after it has caught up with the
// controller. So the metadata log names each deleted ACL, and the response lists exactly those.
func (b *Broker) DeleteRules(_ Who, f []access.Filter, deadline time.Time, done func([]DeletedRules)) {
	f = slices.Clone(f)
	refuse := func(err error) { done(slices.Repeat([]DeletedRules{{Err: err}}, len(f))) }
	accessJob{b, true, deadline, make([]error, 1), func(errs []error) {
		err := errs[0]
		if err == nil {
			err = b.c.Submit(func() { b.removeRules(b.selectRules(f, deadline), deadline, done) })
		}
		if err != nil {
			refuse(err)
		}
	}}.ask([]accessPart{{places: []int{0}}})
}

func (b *Broker) selectRules(filters []access.Filter, deadline time.Time) []DeletedRules {
	out, table, selected := make([]DeletedRules, len(filters)), b.Table().Access, 0
	for i, f := range filters {
		out[i].Err = permit.CheckFilter(f)
		switch {
		case out[i].Err != nil:
		case selected > maxSelectedRules:
			out[i].Err = fault.New(fault.InvalidRequest, "the filters before this one select %d ACLs", selected).
				WithHint("send fewer filters in one request")
		case !deadline.IsZero() && b.c.Now().After(deadline):
			out[i].Err = fault.New(fault.RequestTimedOut, "timed out after %d filters", i).WithHint("send fewer filters in one request")
		default:
			out[i].Rules = table.Rules(f)
			selected += len(out[i].Rules)
		}
	}
	return out
}

// removeRules deletes the matched ACLs. For each filter it reports the deleted ones, and the first error among those that may
// remain.
func (b *Broker) removeRules(out []DeletedRules, deadline time.Time, done func([]DeletedRules)) {
	var rules []access.Rule
	place := map[access.Rule]int{}
	for _, d := range out {
		for _, r := range d.Rules {
			if _, twice := place[r]; !twice {
				place[r], rules = len(rules), append(rules, r)
			}
		}
	}
	errs := make([]error, len(rules))
	parts := partsOf(rules, errs, permit.RuleBytes, func(r []access.Rule) meta.AccessChange { return meta.AccessChange{Remove: r} })
	accessJob{b, false, deadline, errs, func(errs []error) {
		for i := range out {
			d := &out[i]
			d.Rules = slices.DeleteFunc(d.Rules, func(r access.Rule) bool {
				if d.Err == nil {
					d.Err = errs[place[r]]
				}
				return errs[place[r]] != nil
			})
		}
		done(out)
	}}.ask(parts)
}

// DescribeQuotas implements Access.
func (b *Broker) DescribeQuotas(Who) ([]access.Quota, error) { return b.Table().Access.Quotas(), nil }

// AlterQuotas implements Access. If an entity occurs twice in c, every occurrence is rejected.
func (b *Broker) AlterQuotas(_ Who, c []access.QuotaChange, validateOnly bool, deadline time.Time, done func([]error)) {
	errs := checked(c, permit.CheckQuota)
	refuseRepeated(c, errs, fault.InvalidRequest, "entity", func(q access.QuotaChange) access.Entity { return q.Entity })
	parts := partsOf(c, errs, permit.QuotaBytes, func(q []access.QuotaChange) meta.AccessChange { return meta.AccessChange{Quotas: q} })
	accessJob{b, validateOnly, deadline, errs, done}.ask(parts)
}

// checked validates each item. The controller validates again, but invalid UTF-8 or a NaN would not reach it unchanged.
func checked[T any](items []T, check func(T) error) []error {
	errs := make([]error, len(items))
	for i, item := range items {
		errs[i] = check(item)
	}
	return errs
}

func refuseRepeated[T any, K comparable](items []T, errs []error, code fault.Code, what string, key func(T) K) {
	seen := make(map[K]int, len(items))
	for _, item := range items {
		seen[key(item)]++
	}
	for i, item := range items {
		if n := seen[key(item)]; n > 1 && errs[i] == nil {
			errs[i] = fault.New(code, "the %s occurs in the request %d times", what, n).WithHint("name each %s once", what)
		}
	}
}

// accessPart is the part of a request that fits into one entry of the metadata log, with the indexes of its items in the request.
type accessPart struct {
	change meta.AccessChange
	places []int
}

// partsOf splits the valid items into parts.
func partsOf[T any](items []T, errs []error, bytesOf func(T) int, change func([]T) meta.AccessChange) (parts []accessPart) {
	for i := 0; i < len(items); {
		var taken []T
		var places []int
		for bytes := 0; i < len(items); i++ {
			if errs[i] != nil {
				continue
			}
			bytes += bytesOf(items[i])
			if bytes > meta.MaxAccessBytes && len(taken) > 0 {
				break
			}
			taken, places = append(taken, items[i]), append(places, i)
		}
		if len(taken) > 0 {
			parts = append(parts, accessPart{change(taken), places})
		}
	}
	return parts
}

// accessJob is a request in progress. done receives errs, which has one element for each item.
type accessJob struct {
	b            *Broker
	validateOnly bool
	deadline     time.Time
	errs         []error
	done         func([]error)
}

// ask sends the parts to the controller in sequence. Each part is sent once the local metadata table has the previous one.
func (j accessJob) ask(parts []accessPart) {
	if len(parts) == 0 {
		j.done(j.errs)
		return
	}
	giveUp := func(err error) {
		for _, part := range parts {
			for _, at := range part.places {
				j.errs[at] = err
			}
		}
		j.done(j.errs)
	}
	// A controller of an earlier build could not even decode the request.
	if err := meta.KnowAccess(j.b.Table()); err != nil {
		giveUp(err)
		return
	}
	m := controller.ChangeAccess{Change: parts[0].change, ValidateOnly: j.validateOnly, Deadline: j.deadline}
	ask(j.b, j.deadline, m, func(a controller.AccessChanged, err error) {
		if err == nil && j.b.Table().Version < a.Version {
			err = fault.New(fault.RequestTimedOut, "this node has not received the controller's decision yet").
				WithHint("the change may have been made: check, or retry")
		}
		if err != nil {
			giveUp(err)
			return
		}
		for i, at := range parts[0].places[:min(len(a.Errs), len(parts[0].places))] {
			j.errs[at] = a.Errs[i]
		}
		j.ask(parts[1:])
	})
}
