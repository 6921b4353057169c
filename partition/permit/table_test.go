package permit

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

var everyOne = access.Party{Default: true}

func credential(m access.Mechanism, salt string) access.Credential {
	key := make([]byte, m.Hash()().Size())
	return access.Credential{Mechanism: m, Iterations: access.MinIterations, Salt: []byte(salt), StoredKey: key, ServerKey: key}
}

// Goal: a user keeps one incarnation through new passwords, goes with the last, and has another incarnation when made anew;
// printing one shows no key. Method: one user through these changes.
func TestUsers(t *testing.T) {
	short, long := credential(access.ScramSHA256, "pepper"), credential(access.ScramSHA512, "pepper")
	change := func(table *Table, life uint64, set []access.Credential, remove ...access.Mechanism) *Table {
		return table.With(Change{Life: life, Users: []access.UserChange{{Name: "ann", Set: set, Remove: remove}}})
	}
	first := change(examples, 1, []access.Credential{long})
	second := change(first, 2, []access.Credential{credential(access.ScramSHA512, "other"), short})
	if u := second.User("ann"); u.Life != 1 || !sameCredential(u.Credentials[0], short) || string(u.Credentials[1].Salt) != "other" {
		t.Errorf("%+v", u)
	}
	if !reflect.DeepEqual(first.Users(), []*User{{"ann", 1, []access.Credential{long}}}) ||
		change(first, 3, []access.Credential{long}) != first {
		t.Errorf("the first table has %+v", first.Users())
	}
	gone := change(second, 4, nil, access.ScramSHA256, access.ScramSHA512)
	if gone.User("ann") != nil || gone.bytes != examples.bytes || change(gone, 5, []access.Credential{short}).User("ann").Life != 5 {
		t.Errorf("%+v is left, or comes back", gone.User("ann"))
	}
	if text := fmt.Sprintf("%+v %#v", first.User("ann"), first.User("ann")); strings.Contains(text, "Salt") {
		t.Errorf("printed as %s", text)
	}
}

// Goal: of the eight entities that fit a client, the first in Kafka's order that has the key counts. Method: take them away one by
// one; another key stays on each.
func TestLimit(t *testing.T) {
	ann, app := access.Party{Name: "ann"}, access.Party{Name: "app"}
	var order []access.Entity
	var table *Table
	for i, e := range [][2]access.Party{
		{ann, app}, {ann, everyOne}, {ann, {}}, {everyOne, app}, {everyOne, everyOne}, {everyOne, {}}, {{}, app}, {{}, everyOne},
	} {
		order = append(order, access.Entity{User: e[0], ClientID: e[1]})
		limits := map[string]float64{access.ProduceBytes: float64(i + 1), access.FetchBytes: 99}
		table = table.With(Change{Quotas: []access.QuotaChange{{Entity: order[i], Set: limits}}})
	}
	if _, of, _ := table.Limit("ann", "", access.ProduceBytes); of != order[1] {
		t.Errorf("a client without an id has the limit of %+v", of)
	}
	if all := table.Quotas(); len(all) != 8 || all[0].Entity != order[7] || all[2].Entity != order[5] || all[7].Entity != order[0] {
		t.Errorf("listed as %+v", all)
	}
	for i, e := range order {
		if rate, of, ok := table.Limit("ann", "app", access.ProduceBytes); !ok || rate != float64(i+1) || of != e {
			t.Errorf("%v of %+v, want that of %+v", rate, of, e)
		}
		table = table.With(Change{Quotas: []access.QuotaChange{{Entity: e, Remove: []string{access.ProduceBytes}}}})
	}
	if _, _, ok := table.Limit("ann", "app", access.ProduceBytes); ok || !table.HasQuotas() || examples.HasQuotas() {
		t.Error("a limit is left, or the other key is not")
	}
}

// Goal: what has no meaning, or would garble a log, is rejected with its code and a hint. Method: break one thing of a good ACL,
// user or quota; the unbroken ones are the control.
func TestRefusals(t *testing.T) {
	type (
		r = access.Rule
		u = access.UserChange
		q = access.QuotaChange
	)
	rule := func(f func(*r)) error {
		x := said("allow ann read topic t")[0]
		f(&x)
		return examples.Room().Rule(x)
	}
	user := func(f func(*u)) error {
		x := u{Name: "CN=Ann Ü,O=x", Set: []access.Credential{credential(access.ScramSHA256, "s")}}
		f(&x)
		return examples.Room().User(x)
	}
	quota := func(key string, rate float64, f func(*q)) error {
		x := q{Entity: access.Entity{User: everyOne}, Set: map[string]float64{key: rate}}
		f(&x)
		return examples.Room().Quota(x)
	}
	rate := func(rate float64) error { return quota(access.FetchBytes, rate, func(*q) {}) }
	for code, errs := range map[fault.Code][]error{
		fault.None: {
			rule(func(*r) {}), user(func(*u) {}), rate(1), quota(access.RequestTime, 0.5, func(*q) {}),
			rule(func(x *r) { x.Operation = access.ClusterAction }), CheckQuestion(asking("ann read cluster x ::1")),
		},
		fault.InvalidRequest: {
			rule(func(x *r) { x.Principal = "ann" }), rule(func(x *r) { x.Principal = "User:" }), rule(func(x *r) { x.Host = "" }),
			rule(func(x *r) { x.Host = "10.0.0.0/8" }), rule(func(x *r) { x.Host = "[" }), rule(func(x *r) { x.Permission = 1 }),
			rule(func(x *r) { x.Operation = 13 }), rule(func(x *r) { x.Kind = 6 }), rule(func(x *r) { x.Pattern = access.Matching }),
			rule(func(x *r) { x.Name = "" }), rule(func(x *r) { x.Name = "a\x1b" }), rule(func(x *r) { x.Name = "a\u202e" }),
			rule(func(x *r) { x.Principal += "\xff" }), rule(func(x *r) { x.Name = strings.Repeat("x", MaxNameBytes+1) }),
			rule(func(x *r) { x.Kind = access.Cluster }), rule(func(x *r) { x.Kind, x.Name = access.Subject, ">.a" }),
			rule(func(x *r) { x.Kind, x.Pattern = access.Subject, access.Prefixed }), user(func(x *u) { x.Set = nil }),
			rate(0), rate(-1), rate(1.5), rate(math.NaN()), rate(math.Inf(1)), quota("other", 1, func(*q) {}),
			quota(access.FetchBytes, 1, func(x *q) { x.Remove = []string{access.FetchBytes} }),
			quota(access.FetchBytes, 1, func(x *q) { x.Entity = access.Entity{} }),
			quota(access.FetchBytes, 1, func(x *q) { x.Entity.User.Name = "ann" }),
			quota(access.FetchBytes, 1, func(x *q) { x.Entity.ClientID.Name = "\n" }),
			CheckFilter(access.Filter{Name: "\xff"}), CheckQuestion(access.Question{}), CheckQuestion(asking("ann read topic t localhost")),
		},
		fault.UnacceptableCredential: {
			user(func(x *u) { x.Name = "" }), user(func(x *u) { x.Name = Admin }), user(func(x *u) { x.Name = "*" }),
			user(func(x *u) { x.Name = access.Anonymous }), user(func(x *u) { x.Name = "a\x00" }), user(func(x *u) { x.Set[0].Salt = nil }),
			user(func(x *u) { x.Set[0].Iterations-- }), user(func(x *u) { x.Set[0].ServerKey = nil }),
		},
		fault.UnsupportedSASLMechanism: {user(func(x *u) { x.Set[0].Mechanism = 3 }), user(func(x *u) { x.Remove = []access.Mechanism{0} })},
		fault.DuplicateResource:        {user(func(x *u) { x.Remove = []access.Mechanism{access.ScramSHA256} })},
		fault.ResourceNotFound:         {user(func(x *u) { x.Remove = []access.Mechanism{access.ScramSHA512} })},
	} {
		for i, err := range errs {
			if fault.CodeOf(err) != code || err != nil && fault.WordsOf(err).Hint == "" {
				t.Errorf("case %d of %s: %v", i, code, err)
			}
		}
	}
}

// Goal: a full table takes nothing new, and all that only replaces. Method: a room that has one place of each kind left.
func TestRoom(t *testing.T) {
	for _, bytes := range []bool{false, true} {
		user := func(name string) access.UserChange {
			return access.UserChange{Name: name, Set: []access.Credential{credential(access.ScramSHA256, "s")}}
		}
		quota := func(name string) access.QuotaChange {
			return access.QuotaChange{Entity: access.Entity{User: access.Party{Name: name}}, Set: map[string]float64{access.FetchBytes: 1}}
		}
		quotas := []access.Quota{{Entity: quota("a").Entity, Limits: quota("a").Set}}
		room := Of([]*User{{"a", 1, user("a").Set}}, said("allow a read topic t"), quotas).Room()
		if bytes {
			room.bytes = MaxBytes - room.bytes
		} else {
			room.users, room.rules, room.quotas = MaxUsers-1, MaxRules-1, MaxQuotas-1
		}
		for i, want := range []fault.Code{fault.None, fault.PolicyViolation, fault.None} {
			name := "bca"[i : i+1]
			for _, err := range []error{room.User(user(name)), room.Rule(said("allow " + name + " read topic t")[0]), room.Quota(quota(name))} {
				if fault.CodeOf(err) != want {
					t.Errorf("by bytes %v, %s: %v, want %s", bytes, name, err, want)
				}
			}
		}
	}
}
