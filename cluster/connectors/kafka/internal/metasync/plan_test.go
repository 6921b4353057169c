package metasync

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: only this mirror's unpromoted copy of that very topic is changed. Method: a table of the verdicts.
func TestVerdicts(t *testing.T) {
	id, otherID := record.TopicID{1}, record.TopicID{2}
	there := site.Topic{ID: id, Partitions: make([]site.Leadership, 2)}
	copyBy := func(name string, of record.TopicID, partitions int, p *mirror.Promotion) topicFacts {
		return topicFacts{exists: true, here: mirror.Topic{Partitions: partitions, Origin: mirror.Origin{Mirror: name, Topic: of}, Promotion: p}}
	}
	for _, c := range []struct {
		name     string
		facts    topicFacts
		finished bool
		want     verdict
	}{
		{"new", topicFacts{}, false, create},
		{"a copy", copyBy("m", id, 1, nil), false, follow},
		{"a copy from before topic IDs", copyBy("m", record.TopicID{}, 2, nil), false, follow},
		{"recreated", copyBy("m", otherID, 2, nil), false, replaced},
		{"recreated without an ID", copyBy("m", record.TopicID{}, 3, nil), false, replaced},
		{"promoted", copyBy("m", id, 1, &mirror.Promotion{}), false, leave},
		{"local", copyBy("", record.TopicID{}, 2, nil), false, collides},
		{"another mirror's", copyBy("n", id, 2, nil), false, collides},
		{"promoted and deleted", topicFacts{note: promotedNote(id), named: true}, false, retired},
		{"promoted, deleted and created here", topicFacts{note: promotedNote(id), exists: true}, false, renewed},
		{"promoted, deleted and recreated there", topicFacts{note: promotedNote(otherID)}, false, create},
		{"new after the end", topicFacts{}, true, late},
		{"new on both sides after the end", topicFacts{exists: true}, true, leave},
		{"named after the end", topicFacts{named: true}, true, create},
		{"the last copy was deleted", topicFacts{note: noteSelected}, true, create},
	} {
		c.facts.there = there
		if got := c.facts.verdict("m", c.finished); got != c.want {
			t.Errorf("%s: the verdict is %d, not %d", c.name, got, c.want)
		}
	}
}

// Goal: a clamped offset skips nothing, hides no loss, and carries no foreign metadata. Method: a table.
func TestClamp(t *testing.T) {
	for _, c := range []struct {
		name         string
		offset       record.Offset
		here, there  span
		want         record.Offset
		how          fit
		withMetadata bool
	}{
		{"inside", 50, span{0, 60}, span{0, 100}, 50, fitExact, true},
		{"at the end", 60, span{0, 60}, span{0, 60}, 60, fitExact, true},
		{"not copied yet", 80, span{0, 60}, span{0, 100}, 60, fitBehind, false},
		{"the copy is about to jump", 80, span{0, 0}, span{70, 100}, 70, fitBehind, false},
		{"expired before the jump", 5, span{0, 0}, span{70, 100}, 5, fitExpired, true},
		{"expired on both sides", 5, span{20, 60}, span{30, 100}, 5, fitExpired, true},
		{"expired only there", 25, span{20, 60}, span{30, 100}, 25, fitExact, true},
		{"deleted only here", 15, span{20, 60}, span{10, 100}, 20, fitMissing, false},
		{"beyond both ends", 500, span{0, 100}, span{0, 100}, 100, fitBeyondEnd, false},
		{"another log", 5, span{0, 100}, span{0, 10}, 5, fitOtherLog, true},
	} {
		got, how := clamp(committed{c.offset, "m"}, c.here, c.there)
		if got.offset != c.want || how != c.how || (got.metadata != "") != c.withMetadata {
			t.Errorf("%s: got %+v, %d", c.name, got, how)
		}
	}
}

// Goal: only copied offsets of an unused group are replaced. Method: a table; the other cluster has offset 100.
func TestCompare(t *testing.T) {
	at := func(offset record.Offset, copied bool) []mirror.GroupOffset {
		return []mirror.GroupOffset{{Topic: "t", Offset: offset, Copied: copied}}
	}
	for _, c := range []struct {
		name          string
		here          mirror.Group
		share, renew  bool
		pending, used bool
		further       bool
	}{
		{name: "unknown here", pending: true},
		{name: "equal", here: mirror.Group{Offsets: at(100, true)}},
		{name: "equal, to renew", here: mirror.Group{Offsets: at(100, true)}, renew: true, pending: true},
		{name: "a share group is not renewed", here: mirror.Group{Offsets: at(100, true)}, share: true, renew: true},
		{name: "rewound", here: mirror.Group{Offsets: at(150, true)}, pending: true},
		{name: "moved", here: mirror.Group{Offsets: at(150, false)}, renew: true, used: true},
		{name: "tried here", here: mirror.Group{Offsets: at(50, false)}, used: true, further: true},
		{name: "members", here: mirror.Group{HasMembers: true, Offsets: at(50, true)}, used: true, further: true},
		{name: "a sink", here: mirror.Group{Reserved: true}, used: true, further: true},
		{name: "own offsets elsewhere", here: mirror.Group{Offsets: []mirror.GroupOffset{{Topic: "u"}}}, pending: true},
		{name: "a used share group", here: mirror.Group{Offsets: []mirror.GroupOffset{{Topic: "u"}}}, share: true, used: true, further: true},
	} {
		got := compare(sourceGroup{share: c.share, offsets: map[partition]committed{{"t", 0}: {offset: 100}}}, c.here, c.renew)
		if (len(got.pending) > 0) != c.pending || (len(got.used) > 0) != c.used || got.further != c.further {
			t.Errorf("%s: got %+v", c.name, got)
		}
	}
}

// rule parses "allow User:a read topic name [HOST]". A name that ends in "…" is a prefix.
func rule(text string) access.Rule {
	words := append(strings.Fields(text), "*")
	r := access.Rule{Permission: access.Allow, Principal: words[1], Host: words[5], Pattern: access.Literal}
	if words[0] == "deny" {
		r.Permission = access.Deny
	}
	r.Operation, _ = access.ParseOperation(words[2])
	r.Kind, _ = access.ParseKind(words[3])
	var prefixed bool
	if r.Name, prefixed = strings.CutSuffix(words[4], "…"); prefixed {
		r.Pattern = access.Prefixed
	}
	return r
}

func rules(text string) (all []access.Rule) {
	for one := range strings.SplitSeq(text, ",") {
		if one != "" {
			all = append(all, rule(one))
		}
	}
	return all
}

// Goal: the plan touches only the mirror's ACLs and topics. Method: a table; "local" is a foreign topic, and "done" a promoted one.
func TestPlanACLs(t *testing.T) {
	const read, deny = "allow User:a read topic t", "deny User:a read topic t"
	for _, c := range []struct{ name, there, owned, local, create, remove, named string }{
		{name: "new", there: read + "," + deny, create: read + "," + deny},
		{name: "removed", owned: read, remove: read},
		{name: "a local one stays", local: read},
		{name: "an equal local one", there: read, local: read},
		{name: "another spelling of the host", there: read + " 0:0:0:0:0:0:0:1", owned: read + " ::1"},
		{name: "a foreign topic", there: "allow User:a read topic local,deny User:b read topic local", create: "deny User:b read topic local"},
		{name: "a promoted topic", there: "deny User:b read topic done", owned: "allow User:a read topic done"},
		{name: "a promoted topic with a pattern", there: "deny User:b read topic done,allow User:b all topic *",
			create: "allow User:b all topic *", named: "its topic is promoted"},
		{name: "a lost ALLOW", there: "allow Group:g read topic t," + read, create: read, named: "principal is not a user"},
		{name: "a lost DENY", there: "deny Group:g read topic t…," + read + ",allow User:a write topic t", owned: read,
			create: "allow User:a write topic t", remove: read, named: "would allow more"},
		{name: "a DENY for a network", there: deny + " 10.0.0.0/8,allow User:b read topic t,allow User:* all topic *",
			create: "allow User:b read topic t", named: "not one IP address"},
	} {
		found, owned := issues{}, rules(c.owned)
		owns := func(key string) bool {
			return slices.ContainsFunc(owned, func(r access.Rule) bool { return aclKey(r) == key })
		}
		scope := func(topic string) topicScope {
			return map[string]topicScope{"local": scopeForeign, "done": scopePromoted}[topic]
		}
		plan := planACLs(rules(c.there), append(rules(c.local), owned...), owns, scope, found)
		named := strings.Join(found.lines(func(issue) bool { return true }), "\n")
		if !slices.Equal(plan.create, rules(c.create)) || !slices.Equal(plan.remove, rules(c.remove)) {
			t.Errorf("%s: it creates %v and removes %v", c.name, plan.create, plan.remove)
		}
		if !strings.Contains(named, c.named) || c.named == "" && named != "" {
			t.Errorf("%s: it names %q", c.name, named)
		}
		if kept := len(owned) + len(plan.create) - len(plan.remove); len(plan.kept) != kept {
			t.Errorf("%s: it owns %d ACLs afterwards, not %d", c.name, len(plan.kept), kept)
		}
	}
}

// allowsThere is Kafka's authorizer, for one that takes every user for a member of every group, and any address for one of any network.
func allowsThere(all []access.Rule, user string, op access.Operation, topic string) (allowed bool) {
	for _, r := range all {
		forUser := r.Principal == user || r.Principal == access.Everybody || strings.HasPrefix(r.Principal, "Group:")
		forTopic := r.Name == "*" || r.Name == topic || r.Pattern == access.Prefixed && strings.HasPrefix(topic, r.Name)
		forOperation := r.Operation == op || r.Operation == access.All
		switch {
		case !forUser || !forTopic:
		case r.Permission == access.Deny && forOperation:
			return false
		case r.Permission == access.Allow && (forOperation || op == access.Describe):
			allowed = true
		}
	}
	return allowed
}

// Goal: the copied ACLs allow nothing that the other cluster denies. Method: seeded sets of ACLs against a model of its authorizer. The
// negative control only drops the ACLs that cannot be expressed.
func TestCopiedACLsAreNeverWider(t *testing.T) {
	isWider := func(there, here []access.Rule) bool {
		for _, user := range []string{"User:a", "User:b"} {
			for _, op := range []access.Operation{access.Read, access.Write, access.Describe} {
				for _, topic := range []string{"a", "ab", "abc", "b"} {
					if allowsThere(here, user, op, topic) && !allowsThere(there, user, op, topic) {
						return true
					}
				}
			}
		}
		return false
	}
	controls := 0
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(words string) string { return strings.Fields(words)[random.IntN(len(strings.Fields(words)))] }
		var there []access.Rule
		for range 1 + random.IntN(5) {
			there = append(there, rule(fmt.Sprintln(pick("allow deny"), pick("User:a User:b User:* Group:g"), pick("read write describe all"),
				"topic", pick("a ab b * a… ab…"), pick("* * * 10.0.0.0/8"))))
		}
		if here := wantedACLs(there, issues{}); isWider(there, here) {
			t.Fatalf("seed %d: %v allows more than %v", seed, here, there)
		}
		inexpressible := func(r access.Rule) bool { return r.Host != "*" || r.Principal == "Group:g" }
		if isWider(there, slices.DeleteFunc(slices.Clone(there), inexpressible)) {
			controls++
		}
	}
	if controls == 0 {
		t.Error("the check has not found that dropping a DENY widens access")
	}
}

// Goal: a limit is changed only while it has a value that the mirror has set. Method: a table; 0 stands for no limit.
func TestPlanQuotas(t *testing.T) {
	l := limit{access.Entity{User: access.Party{Name: "a"}}, access.ProduceBytes}
	quotas := func(value float64) []access.Quota {
		if value == 0 {
			return nil
		}
		return []access.Quota{{Entity: l.entity, Limits: map[string]float64{l.name: value}}}
	}
	for _, c := range []struct {
		name                 string
		there, here          float64
		note, changes, claim string
		named                bool
	}{
		{name: "new", there: 5, changes: "map[producer_byte_rate:5] []", claim: "5"},
		{name: "changed", there: 6, here: 5, note: "5", changes: "map[producer_byte_rate:6] []", claim: "6 5"},
		{name: "interrupted", there: 7, here: 5, note: "6 5", changes: "map[producer_byte_rate:7] []", claim: "7 5"},
		{name: "settled", there: 6, here: 6, note: "6 5", claim: "6"},
		{name: "removed", here: 5, note: "5", changes: "map[] [producer_byte_rate]"},
		{name: "local", here: 5},
		{name: "local and equal", there: 5, here: 5},
		{name: "local and different", there: 6, here: 5, named: true},
		{name: "changed here", there: 5, here: 9, note: "5", named: true},
		{name: "changed here and removed there", here: 9, note: "5"},
		{name: "invalid", there: 0.5, named: true},
	} {
		found := issues{}
		plan := planQuotas(quotas(c.there), quotas(c.here), func(string) string { return c.note }, found)
		changes := ""
		for _, change := range plan.changes {
			changes += fmt.Sprint(change.Set, change.Remove)
		}
		if changes != c.changes || plan.claims[l.key()] != c.claim || plan.kept[l.key()] != (c.claim != "") || (len(found) > 0) != c.named {
			t.Errorf("%s: got %+v, %v", c.name, plan, found)
		}
	}
}

// Goal: many subjects make one short warning, and a hostile name stays text. Method: the lines and the findings of one issue.
func TestIssuesAreBounded(t *testing.T) {
	found, i := issues{}, issue{kind: kindGroup, what: "what", remedy: "remedy"}
	found.add(i, "a\x1b[2J\n"+strings.Repeat("x", 5000))
	for n := range 2 * namesInPlan {
		found.add(i, fmt.Sprintf("g%04d", n))
	}
	lines := found.lines(func(issue) bool { return true })
	line := lines[0]
	if len(lines) != 1 || len(line) > 400 || strings.ContainsAny(line, "\x1b\n") || !strings.HasSuffix(line, "1996 more: what; remedy") {
		t.Errorf("the lines are %q", lines)
	}
	all := found.findings()
	if len(all) != namesInPlan+1 || all[1].Subject != "group g0000" || all[namesInPlan].Subject != "1001 more groups" {
		t.Errorf("there are %d findings, the last of them %+v", len(all), all[len(all)-1])
	}
}
