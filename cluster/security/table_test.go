package security

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: every method of the port is decided as its rows say. Method: each row runs with exactly its ACLs, as a super user,
// without authentication, and with each ACL taken away or changed in its operation or name. What is denied runs again where
// nothing exists.
func TestEveryIntent(t *testing.T) {
	t.Parallel()
	for _, method := range without(rows()) {
		t.Errorf("broker.Port.%s has no row: decide who may do it", method)
	}
	for _, r := range rows() {
		for _, complaint := range r.judge(func(*world) {}) {
			t.Errorf("%s: %s", r.method, complaint)
		}
	}
}

// Goal: the table finds faults. Method: a row is left out, the guard is left out, and a guard tells what is missing.
func TestEveryIntentFindsFaults(t *testing.T) {
	t.Parallel()
	if got := without(only(rows(), func(r row) bool { return r.name() != "Take" })); !slices.Equal(got, one("Take")) {
		t.Errorf("without the row of Take, %v are missed", got)
	}
	for _, r := range rows() {
		if r.traits&(public|own) == 0 && len(r.judge(func(w *world) { w.port = w.behind })) == 0 {
			t.Errorf("%s passes without a guard", r.method)
		}
	}
	r := topicRows[slices.IndexFunc(topicRows, func(r row) bool { return r.method == "Topic" })]
	if got := r.judge(func(w *world) { w.port = telltale{w.port, w.table} }); !strings.Contains(strings.Join(got, ""), "nothing exists") {
		t.Errorf("a guard that tells what exists gets the complaints %q", got)
	}
}

type telltale struct {
	broker.Port
	table *placement.Table
}

func (p telltale) Topic(as who, t broker.TopicRef) (broker.Topic, error) {
	if p.table.Topics[t.Name] == nil {
		return broker.Topic{}, fault.UnknownTopicOrPartition
	}
	return p.Port.Topic(as, t)
}

// Goal: a new method of the port does not compile before it is decided on. Method: the guard has no embedded field to get it from.
func TestGuardEmbedsNothing(t *testing.T) {
	t.Parallel()
	for f := range reflect.TypeFor[Guard]().Fields() {
		if f.Anonymous {
			t.Errorf("Guard embeds %s", f.Name)
		}
	}
}

func without(all []row) (methods []string) {
	for m := range reflect.TypeFor[broker.Port]().Methods() {
		if !slices.ContainsFunc(all, func(r row) bool { return r.name() == m.Name }) {
			methods = append(methods, m.Name)
		}
	}
	return methods
}

func (r row) name() string {
	name, _, _ := strings.Cut(r.method, " ")
	return name
}

func (r row) has(t trait) bool { return r.traits&t != 0 }

// trial is a row under way.
type trial struct {
	row
	prepare    func(*world)
	as         string
	complaints []string
}

func (r row) judge(prepare func(*world)) []string {
	t := &trial{row: r, prepare: prepare}
	t.allowed("with its rules", ann, r.least)
	t.allowed("as a super user", admin, nil)
	if r.or != 0 {
		other := slices.Clone(r.least)
		other[0].Operation = r.or
		t.allowed("with the other operation", ann, other)
	}
	if r.has(changes) {
		t.fails()
	}
	if r.has(public) {
		return t.complaints
	}
	t.denied("without a login", nobody, r.least)
	t.denied("after the login", expired, r.least)
	for i, rule := range r.least {
		rest := slices.Delete(slices.Clone(r.least), i, i+1)
		t.denied(fmt.Sprintf("without rule %d", i), ann, rest)
		t.denied(fmt.Sprintf("where rule %d is denied too", i), ann, append(slices.Clone(r.least), deny(rule)))
		for _, near := range r.nearMisses(rule) {
			t.denied(fmt.Sprintf("with %+v for rule %d", near, i), ann, append(slices.Clone(rest), near))
		}
	}
	return t.complaints
}

// nearMisses are rules that differ from one in a single part, and so must not do.
func (r row) nearMisses(rule access.Rule) (misses []access.Rule) {
	vary := func(change func(*access.Rule)) {
		miss := rule
		change(&miss)
		misses = append(misses, miss)
	}
	vary(func(m *access.Rule) { m.Principal = "User:bob" })
	vary(func(m *access.Rule) { m.Host = "192.0.2.2" })
	if rule.Kind != access.Cluster && rule.Name != "*" {
		vary(func(m *access.Rule) { m.Name = "other" })
	}
	implied := map[access.Operation][]access.Operation{describe: {read, write, remove, alter}, access.DescribeConfigs: {access.AlterConfigs}}
	for op := read; op <= access.IdempotentWrite; op++ {
		if rule.Kind.Operations().Has(op) && op != rule.Operation && op != r.or && !slices.Contains(implied[rule.Operation], op) {
			vary(func(m *access.Rule) { m.Operation = op })
		}
	}
	return misses
}

func (t *trial) expect(ok bool, format string, args ...any) {
	if !ok {
		t.complaints = append(t.complaints, t.as+": "+fmt.Sprintf(format, args...))
	}
}

func (t *trial) run(w *world, as who) *answer {
	t.prepare(w)
	before := textOf(t.args)
	a := w.ask(as, t.name(), t.args...)
	t.expect(a.dones == 0, "done ran %d times", a.dones+1)
	t.expect(textOf(t.args) == before, "the caller's arguments were changed")
	if a.cancel != nil {
		a.cancel()
		t.expect(w.canceled == len(w.reached(t.name())), "the port was canceled %d times", w.canceled)
	}
	return a
}

func (t *trial) allowed(how string, as who, rules []access.Rule) {
	t.as = how
	w := newWorld(rules...)
	a := t.run(w, as)
	t.expect(len(a.errs) == 0, "it is refused: %s", a.text)
	t.expect(t.has(own) || len(w.reached(t.name())) == 1, "the port got %v", w.calls)
	t.expect(as == admin && t.has(own) || strings.Contains(a.text, t.shows), "the answer lacks %s: %s", t.shows, a.text)
	t.expect(strings.Contains(a.text, "secret") == (as == admin && t.has(filters)), "the answer is %s", a.text)
	t.expect(len(w.noted(audit.Denied)) == 0 && w.log.Len() == 0, "a refusal is told: %v", w.events)
	changed := w.noted(audit.Changed)
	t.expect((len(changed) == 1) == t.has(changes) && len(changed) <= 1, "the audit has %v", changed)
	for _, e := range changed {
		t.expect(e.User == as.Principal.Name && e.Door == as.Principal.Door && e.Remote == as.Remote && e.ClientID == as.ClientID &&
			e.Operation != "" && e.Resource != "" && e.Error == "", "the audit has %+v", e)
	}
}

func (t *trial) fails() {
	t.as = "where the port fails"
	w := newWorld(t.least...)
	w.err = fault.New(fault.DiskFull, "the disk is full")
	a := t.run(w, ann)
	t.expect(a.code() == fault.DiskFull, "the answer is %s", a.text)
	t.expect(len(w.events) == 1 && w.events[0].Error == w.err.Error(), "the audit has %+v", w.events)
}

func (t *trial) denied(how string, as who, rules []access.Rule) {
	t.as = how
	w := newWorld(rules...)
	a := t.run(w, as)
	t.expect(!strings.Contains(a.text, "secret") && len(w.noted(audit.Changed)) == 0, "the answer is %s, the audit has %v", a.text, w.events)
	if t.shows != "" && (as == ann || t.has(mute)) {
		t.expect(!slices.Contains(strings.Fields(a.text), t.shows), "the list has %s", a.text)
		t.expect(len(a.errs)+len(w.events)+w.log.Len() == 0, "filtering is told as a refusal: %s, %v", a.text, w.events)
		t.expect(as == ann || len(w.calls) == 0, "the port got %v", w.calls)
		return
	}
	t.expect(len(w.calls) == 0, "the port got %v", w.calls)
	switch {
	case t.has(mute):
	case as == ann:
		t.expect(a.code().HTTP() == 403 && strings.Contains(a.text, "millstream acl "), "the answer is %s", a.text)
	default:
		t.expect(a.code() == fault.AuthenticationFailed, "the answer is %s", a.text)
	}
	if !t.has(unheard) {
		t.expect(len(w.events) == 1 && strings.Count(w.log.String(), "\n") == 1, "the audit has %v, the log %q", w.events, &w.log)
	}
	onOrders := as == ann && slices.ContainsFunc(rules, func(r access.Rule) bool { return r.Name == "orders" })
	if len(t.args) > 0 && t.args[0] == atOrders && onOrders {
		return // who has some ACL for a topic may know whether its id is the right one
	}
	other := t.run(emptyWorld(rules...), as)
	t.expect(other.text == a.text, "the answer is %s, but where nothing exists %s", a.text, other.text)
}
