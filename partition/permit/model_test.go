package permit

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
)

// model is ACLs as plainly as they can be said: a set, gone through for every request.
type model struct {
	rules     map[access.Rule]bool
	allowWins bool // the negative control
}

var (
	someNames   = []string{"a", "aa", "ab", "aba", "abb", "abba", "b", "ba", "*", "*a"}
	someFilters = []string{"a", "b", "*", ">", "a.a", "a.b", "a.*", "a.>", "*.b", "*.*", "*.>", "a.*.b", "b.a.a"}
	// someSubjects tell all of someFilters apart: "z" is a token that none of them names.
	someSubjects = func() (all []string) {
		for level := []string{"a", "b", "z"}; len(all) < 3+9+27+81; {
			all = append(all, level...)
			var next []string
			for _, s := range level {
				next = append(next, s+".a", s+".b", s+".z")
			}
			level = next
		}
		return all
	}()
	// passing has, for each filter, which of someSubjects pass it.
	passing = func() map[string][]bool {
		all := map[string][]bool{}
		for _, f := range someFilters {
			for _, s := range someSubjects {
				all[f] = append(all[f], passes(strings.Split(f, "."), strings.Split(s, ".")))
			}
		}
		return all
	}()
)

func passes(filter, subject []string) bool {
	if len(filter) == 0 || len(subject) == 0 {
		return len(filter) == len(subject)
	}
	return filter[0] == ">" || (filter[0] == "*" || filter[0] == subject[0]) && passes(filter[1:], subject[1:])
}

func (m model) fits(r access.Rule, name string) bool {
	switch {
	case r.Kind == access.Subject:
		all, some := true, false
		for i, asked := range passing[name] {
			all, some = all && (!asked || passing[r.Name][i]), some || asked && passing[r.Name][i]
		}
		return all || some && r.Permission == access.Deny
	case r.Pattern == access.Prefixed:
		return strings.HasPrefix(name, r.Name)
	}
	return r.Name == name || r.Name == "*"
}

func (m model) allows(user, host string, op access.Operation, of access.Resource) bool {
	implying := map[access.Operation][]access.Operation{
		access.Describe: {access.Read, access.Write, access.Delete, access.Alter}, access.DescribeConfigs: {access.AlterConfigs},
	}
	var allowed, denied bool
	for r := range m.rules {
		if r.Kind != of.Kind || r.Principal != "User:"+user && r.Principal != "User:*" || r.Host != "*" && r.Host != host || !m.fits(r, of.Name) {
			continue
		}
		named := r.Operation == op || r.Operation == access.All
		allowed = allowed || r.Permission == access.Allow && (named || slices.Contains(implying[op], r.Operation))
		denied = denied || r.Permission == access.Deny && named
	}
	return allowed && (!denied || m.allowWins)
}

// allowsAny tries each name, and one after it that no ACL has.
func (m model) allowsAny(user, host string, op access.Operation) bool {
	return slices.ContainsFunc(append(someNames[:len(someNames):len(someNames)], "z"), func(name string) bool {
		return name != "*" && m.allows(user, host, op, access.Resource{Kind: access.Topic, Name: name}) ||
			m.allows(user, host, op, access.Resource{Kind: access.Topic, Name: name + "z"})
	})
}

func oneOf[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func anyRule(rng *rand.Rand) access.Rule {
	r := access.Rule{
		Principal: "User:" + oneOf(rng, "ann", "bob", "*"), Host: oneOf(rng, "*", "*", "10.0.0.1", "::1"),
		Permission: oneOf(rng, access.Allow, access.Allow, access.Deny), Kind: oneOf(rng, access.Topic, access.Topic, access.Group),
		Operation: oneOf(rng, access.All, access.Read, access.Write, access.Describe, access.AlterConfigs, access.DescribeConfigs),
		Name:      oneOf(rng, someNames...), Pattern: oneOf(rng, access.Literal, access.Prefixed),
	}
	if rng.IntN(4) == 0 {
		r.Kind, r.Name, r.Pattern = access.Subject, oneOf(rng, someFilters...), access.Literal
	}
	return r
}

// differs changes a table and a model alike, and returns the first response in which they differ.
func differs(seed uint64, m model) string {
	rng := rand.New(rand.NewPCG(seed, 7))
	var table *Table
	for range 12 {
		var c Change
		listed := table.Rules(access.Filter{})
		for range min(len(listed), rng.IntN(4)) {
			c.Remove = append(c.Remove, oneOf(rng, listed...), anyRule(rng))
		}
		for range rng.IntN(12) {
			c.Add = append(c.Add, anyRule(rng))
		}
		maps.DeleteFunc(m.rules, func(r access.Rule, _ bool) bool { return slices.Contains(c.Remove, r) })
		for _, r := range c.Add {
			m.rules[r] = true
		}
		before := table
		if table = table.With(c); !reflect.DeepEqual(before.Rules(access.Filter{}), listed) {
			return "the table before has changed"
		}
		want, bytes := slices.SortedFunc(maps.Keys(m.rules), func(a, b access.Rule) int { return compareRules(&a, &b) }), 0
		for _, r := range want {
			bytes += RuleBytes(r)
		}
		if room := table.Room(); !slices.Equal(table.Rules(access.Filter{}), want) || room.rules != len(want) || room.bytes != bytes {
			return fmt.Sprintf("the rules are %v, want %v; room %+v", table.Rules(access.Filter{}), want, room)
		}
		if found := answersDiffer(rng, table, m); found != "" {
			return fmt.Sprintf("%s, by %v", found, want)
		}
	}
	return ""
}

func answersDiffer(rng *rand.Rand, table *Table, m model) string {
	for i := range 30 {
		like := anyRule(rng)
		q := access.Question{
			User: oneOf(rng, "ann", "bob", "eve"), Host: oneOf(rng, "", "10.0.0.1", "::1", "10.0.0.2"),
			Operation: max(like.Operation, access.Read), Resource: access.Resource{Kind: like.Kind, Name: like.Name},
		}
		want := m.allows(q.User, q.Host, q.Operation, q.Resource)
		if table.Allows(q.User, q.Host, q.Operation, q.Resource) != want {
			return fmt.Sprintf("%+v: want %v", q, want)
		}
		if i%10 > 0 {
			continue
		}
		if e := table.Explain(q); e.Allowed != want || e.Rule != nil && (!m.rules[*e.Rule] || !m.fits(*e.Rule, q.Resource.Name)) {
			return fmt.Sprintf("%+v is explained as %+v", q, e)
		}
		if want := m.allowsAny(q.User, q.Host, q.Operation); table.AllowsAny(q.User, q.Host, q.Operation, access.Topic) != want {
			return fmt.Sprintf("%+v on any topic: want %v", q, want)
		}
	}
	return ""
}

// Goal: the table answers as the ACLs say, through any changes, and earlier tables stay. Method: seeded changes and requests
// against a model that knows no index. The control is a model in which allowing wins.
func TestAgainstModel(t *testing.T) {
	for seed := range uint64(100) {
		if found := differs(seed, model{rules: map[access.Rule]bool{}}); found != "" {
			t.Fatalf("seed %d: %s", seed, found)
		}
	}
	if differs(1, model{rules: map[access.Rule]bool{}, allowWins: true}) == "" {
		t.Error("a wrong model is not noticed")
	}
}
