package permit

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
)

// said reads "allow ann read topic orders", which may go on with "prefix" and a host.
func said(lines ...string) (rules []access.Rule) {
	for _, line := range lines {
		w := strings.Fields(line)
		r := access.Rule{Principal: "User:" + w[1], Host: "*", Permission: access.Allow, Name: w[4], Pattern: access.Literal}
		r.Operation, _ = access.ParseOperation(w[2])
		r.Kind, _ = access.ParseKind(w[3])
		if w[0] == "deny" {
			r.Permission = access.Deny
		}
		for _, more := range w[5:] {
			if more == "prefix" {
				r.Pattern = access.Prefixed
			} else {
				r.Host = more
			}
		}
		rules = append(rules, r)
	}
	return rules
}

func asking(line string) access.Question {
	r := said("allow " + line)[0]
	return access.Question{
		User: userOf(r.Principal), Host: strings.TrimPrefix(r.Host, "*"), Operation: r.Operation,
		Resource: access.Resource{Kind: r.Kind, Name: r.Name},
	}
}

var examples = Of(nil, said(
	"allow ann read topic orders", "allow ann write topic logs- prefix", "deny ann write topic logs-secret prefix",
	"allow * describe group *", "deny bob all group * ::ffff:10.0.0.1", "allow bob alter cluster kafka-cluster 0:0:0:0:0:0:0:1",
	"allow cid all topic *", "deny cid read topic pay", "allow dan read topic * prefix", "allow dan read subject *",
	"allow ann read subject a.>", "deny ann read subject a.secret", "allow ann write subject >", "deny eve write topic -x prefix",
), nil)

// Goal: ACLs mean what they mean in Kafka, and each response says what decides or what to type. Method: examples.
func TestExamples(t *testing.T) {
	for _, c := range []struct{ question, reason, command string }{
		{"ann read topic orders", `allowed by the ACL [allow read for user "ann" on topic "orders"]`, ""},
		{"ann describe topic orders", "[allow read", ""},
		{"ann describe-configs topic orders", "no ACL allows", "allow ann describe-configs topic orders"},
		{"ann read group orders", `no ACL allows read for user "ann" on group "orders"`, "allow ann read group orders"},
		{"ann write topic logs-1", `every topic that begins with "logs-"`, ""},
		{"ann write topic logs-secret-1", "denied by", "rm ann write topic logs-secret --deny --prefix"},
		{"ann describe topic logs-secret-1", "allowed", ""},
		{"bob describe group g", "for everybody on every group", ""},
		{"bob describe group g 10.0.0.1", "from 10.0.0.1", "rm bob all group '*' --deny --host 10.0.0.1"},
		{"bob describe cluster any ::1%lo", "on the cluster]", ""},
		{"bob describe cluster any [::0001]", "allowed", ""},
		{"bob alter cluster any", "no ACL", "allow bob alter cluster"},
		{"cid all topic orders", "allowed", ""},
		{"cid all topic pay", "denied", "rm cid read topic pay --deny"},
		{"dan read topic orders", `the literal "*" is every topic`, "allow dan read topic orders"},
		{"dan read subject a", "allowed", ""},
		{"dan read subject a.b", `">" is every subject`, "allow dan read subject a.b"},
		{"ann read subject a.b.*", "allowed", ""},
		{"ann read subject a.*", "denied", "rm ann read subject a.secret --deny"},
		{"ann read subject *.b", "no ACL", "allow ann read subject '*.b'"},
		{"eve read group *", "stands for all", "allow eve read group '*'"},
		{"eve write topic -xy", "and no ACL allows it", "rm --deny --prefix -- eve write topic -x"},
	} {
		q := asking(c.question)
		e := examples.Explain(q)
		if allowed := examples.Allows(q.User, q.Host, q.Operation, q.Resource); allowed != (c.command == "") || e.Allowed != allowed ||
			!strings.Contains(e.Reason, c.reason) || strings.TrimPrefix(e.Command, "millstream acl ") != c.command {
			t.Errorf("%s: allowed %v, %+v", c.question, allowed, e)
		}
	}
	for _, r := range []access.Resource{
		{Kind: access.Subject, Name: "a..b"}, {Kind: access.Subject, Name: "a.>.b"}, {Kind: access.Subject}, {Kind: 77, Name: "x"},
		{Kind: access.Group, Name: "two\nlines"}, {Kind: access.Group, Name: strings.Repeat("x", 30_000)},
	} {
		e := examples.Explain(access.Question{User: "ann", Operation: access.Write, Resource: r})
		if e.Allowed || e.Command != "" || strings.Contains(e.Reason, "\n") || len(e.Reason) > 1000 {
			t.Errorf("what no ACL can name: %+v", e)
		}
	}
}

// Goal: a shell takes each name in a command as one word, as it is. Method: sh prints the words of names with its special
// characters. The control is such a name without quotes.
func TestQuoting(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("there is no sh")
	}
	names := []string{"plain-1.x", "a b", "it's", `a\'b`, `\`, "$HOME", "`echo`", "a;echo", "*", "~", "#", "{a,b}", "=x", "!", `"`, "ü"}
	heard := func(quote func(string) string, names ...string) bool {
		line := `printf '%s\n'`
		for _, name := range names {
			line += " " + quote(name)
		}
		out, err := exec.Command("sh", "-c", line).Output()
		return err == nil && string(out) == strings.Join(names, "\n")+"\n"
	}
	if !heard(Quoted, names...) || heard(strings.Clone, "a b") {
		t.Error("the shell has other words, or the control has the same")
	}
}

// Goal: filters select as Kafka's do. Method: examples, by the names of the ACLs.
func TestFilters(t *testing.T) {
	for want, f := range map[string]access.Filter{
		"* logs- logs-secret":      {Kind: access.Topic, Name: "logs-secret-1", Pattern: access.Matching},
		"* * * * *":                {Name: "*"},
		"* * * *":                  {Name: "*", NoSubjects: true},
		"* -x logs- logs-secret":   {Pattern: access.Prefixed},
		"logs- logs-secret orders": {Principal: "User:ann", NoSubjects: true},
		"*":                        {Principal: access.Everybody},
		"kafka-cluster":            {Host: "::0:1"},
		"> a.> a.secret":           {Kind: access.Subject, Name: "a.*", Pattern: access.Matching},
		"pay a.secret":             {Permission: access.Deny, Operation: access.Read},
		"":                         {Principal: "ann"},
	} {
		var got []string
		for _, r := range examples.Rules(f) {
			got = append(got, r.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v selects %q, want %s", f, got, want)
		}
	}
}

// crowdRules are 50 ACLs for each of so many users.
func crowdRules(users int) (rules []access.Rule) {
	for u := range users {
		for i := range 50 {
			r := access.Rule{
				Principal: fmt.Sprint("User:user-", u), Host: "*", Permission: access.Allow, Operation: access.Write, Kind: access.Topic,
				Name: fmt.Sprintf("team-%d.topic-%d", u, i), Pattern: access.Literal,
			}
			if i%5 == 4 {
				r.Pattern = access.Prefixed
			}
			rules = append(rules, r)
		}
	}
	return rules
}

// Goal: deciding allocates nothing, and one change allocates little in a large table. Method: count allocations; Explain is the
// control.
func TestAllocations(t *testing.T) {
	table := examples.With(Change{
		Add: crowdRules(200), Quotas: []access.QuotaChange{{Entity: access.Entity{ClientID: everyOne}, Set: map[string]float64{"k": 1}}},
	})
	var questions []access.Question
	for _, line := range []string{
		"ann write topic logs-secret-1", "bob describe group g ::ffff:10.0.0.1", "bob alter cluster c ::1%lo", "ann read subject a.*",
		"ann write subject ü." + strings.Repeat("x", 100), "user-7 write topic team-7.topic-44x", "nobody read topic t",
	} {
		questions = append(questions, asking(line))
	}
	if n := testing.AllocsPerRun(10, func() {
		for _, q := range questions {
			table.Allows(q.User, q.Host, q.Operation, q.Resource)
			table.AllowsAny(q.User, q.Host, q.Operation, q.Resource.Kind)
			table.Limit(q.User, "client", "k")
			table.User(q.User)
		}
	}); n > 0 || testing.AllocsPerRun(1, func() { table.Explain(questions[0]) }) == 0 {
		t.Errorf("deciding allocates %v times, or explaining never", n)
	}
	one := Change{Add: said("allow user-7 read topic new")}
	if n := testing.AllocsPerRun(10, func() { table.With(one) }); n > 30 {
		t.Errorf("one more rule allocates %v times", n)
	}
}

// Goal: a change that changes nothing gives the same table, and the last removal none. Method: compare pointers.
func TestNothingChanges(t *testing.T) {
	all := examples.Rules(access.Filter{})
	same := Change{Add: slices.Concat(all, said("deny bob all group * 10.0.0.1")), Remove: said("allow x read topic y")}
	if examples.With(same) != examples {
		t.Error("another table without a change")
	}
	if left := examples.With(Change{Remove: all}); left != nil || left.Allows("cid", "", access.Read, access.Resource{Kind: access.Topic}) {
		t.Errorf("%+v is left", left)
	}
}

func BenchmarkAllows(b *testing.B) {
	table := Of(nil, crowdRules(1000), nil)
	for name, topic := range map[string]string{"literal": "team-500.topic-21", "prefixed": "team-500.topic-24.x", "none": "other"} {
		b.Run("users=1000/rules=50/"+name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				table.Allows("user-500", "10.0.0.1", access.Write, access.Resource{Kind: access.Topic, Name: topic})
			}
		})
	}
}

// BenchmarkOneByOne makes a table of 1,000 users with 50 ACLs each, by a change for each ACL.
func BenchmarkOneByOne(b *testing.B) {
	rules := crowdRules(1000)
	b.ReportAllocs()
	for b.Loop() {
		var table *Table
		for i := range rules {
			table = table.With(Change{Add: rules[i : i+1]})
		}
	}
}
