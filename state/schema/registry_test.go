package schema_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	. "github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/tests/integration"
)

// logged is a registry whose decisions are committed at once.
type logged struct {
	*Registry
	t    testing.TB
	rows []Row
}

func replay(t testing.TB, rows ...Row) *logged {
	l := &logged{Registry: New(map[Type]Language{Avro: avro.Language{}}), t: t}
	l.commit(nil, rows, nil)
	return l
}

// commit returns the answer as text, or the code of the error.
func (l *logged) commit(answer any, rows []Row, err error) string {
	for _, row := range rows {
		if err := l.Apply(row); err != nil {
			l.t.Fatal(err)
		}
	}
	l.rows = append(l.rows, rows...)
	return told(answer, err)
}

func told(answer any, err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return fmt.Sprint(e.Code)
	}
	if v, ok := answer.(Version); ok {
		return fmt.Sprintf("id %d, version %d", v.ID, v.Number)
	}
	return fmt.Sprint(answer)
}

func (l *logged) register(subject string, s Schema) string {
	return l.commit(l.Register(Version{Subject: subject, Schema: s}))
}

func (l *logged) is(got, want string) {
	l.t.Helper()
	if got != want {
		l.t.Errorf("got %s, want %s", got, want)
	}
}

// user has fields of the type int; those that end in ? have a default.
func user(names ...string) Schema {
	var fields []string
	for _, name := range names {
		name, optional := strings.CutSuffix(name, "?")
		fields = append(fields, `{"name":"`+name+`","type":"int"`+map[bool]string{true: `,"default":0`}[optional]+"}")
	}
	return Schema{Text: `{"type": "record", "name": "User", "fields": [` + strings.Join(fields, ",") + "]}"}
}

func referring(subject string, n Number) Schema {
	return Schema{Text: `["null","User"]`, References: []Reference{{Name: "User", Subject: subject, Number: n}}}
}

// Goal: one schema has one id, however it is spelled and wherever it is registered. Method: a script.
func TestRegister(t *testing.T) {
	l := replay(t)
	l.is(l.register("a", user("x")), "id 1, version 1")
	l.is(l.register("a", user("x", "y?")), "id 2, version 2")
	l.is(l.register("a", Schema{Text: `{"name":"User","fields":[{"type":{"type":"int"},"name":"x"}],"type":"record"}`}), "id 1, version 1")
	l.is(l.register("b", user("x", "y?")), "id 2, version 1")
	l.is(told(l.Version("a", Latest, NotDeleted)), "id 2, version 2")
	l.is(told(l.Find("a", user("x"), NotDeleted)), "id 1, version 1")
	l.is(told(l.Find("b", user("x"), NotDeleted)), "40403")
	l.is(told(l.Version("a", 3, NotDeleted))+told(l.Version("c", 1, NotDeleted)), "4040240401")
	l.is(told(l.Schema(3))+told(ParseNumber("0")), "4040342202")
	l.is(l.register("a", Schema{Text: "{"})+l.register("a\n", user())+l.register("a", Schema{Type: "XML", Text: "<a/>"}), "422014220842201")
	l.is(l.register("a", user(strings.Repeat("x", MaxSchemaBytes))), "42209")
	l.is(string(l.rows[0].Key), `{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`)
	l.is(string(l.rows[0].Value), `{"subject":"a","version":1,"id":1,"schema":"{\"type\":\"record\",\"name\":\"User\",`+
		`\"fields\":[{\"name\":\"x\",\"type\":\"int\"}]}","deleted":false}`)
}

// Goal: each level rejects what it should, and names the field. Method: after the versions {x, z} and {x?, y?, z?}, four schemas.
func TestLevels(t *testing.T) {
	offers := []Schema{user("x", "z", "n"), user("y", "x", "z"), user("x?"), user("x", "z", "n?")}
	for level, want := range map[Level]string{
		None: "++++", Backward: "-+++", Forward: "++++", Full: "-+++",
		BackwardTransitive: "--++", ForwardTransitive: "++-+", FullTransitive: "---+",
	} {
		got := ""
		for _, s := range offers {
			l := replay(t)
			l.register("a", user("x", "z"))
			l.register("a", user("x?", "y?", "z?"))
			l.commit(l.SetLevel("a", level))
			differences, _ := l.Check("a", 0, s)
			_, _, err := l.Register(Version{Subject: "a", Schema: s})
			got += map[bool]string{true: "+", false: "-"}[err == nil]
			if (differences == nil) != (err == nil) || err != nil && told(nil, err) != "409" {
				t.Errorf("%s: checked %v, registered %v", level, differences, err)
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", level, got, want)
		}
	}
	l := replay(t)
	l.register("a", user("x"))
	if _, _, err := l.Register(Version{Subject: "a", Schema: user("x", "postcode")}); !strings.Contains(fmt.Sprint(err), "postcode") {
		t.Error(err)
	}
}

// Goal: deleting goes in two steps, and takes nothing that is referred to. Method: a script.
func TestDelete(t *testing.T) {
	l := replay(t)
	l.register("a", user("x"))
	l.is(l.commit(l.DeleteVersion("a", 1, true))+l.commit(l.DeleteSubject("a", true)), "4040740405")
	l.is(l.commit(l.DeleteSubject("a", false)), "[1]")
	l.is(l.commit(l.DeleteVersion("a", 1, false))+l.commit(l.DeleteSubject("a", false)), "4040640404")
	l.is(told(l.Find("a", user("x"), NotDeleted))+told(l.Find("a", user("x"), AlsoDeleted)), "40401id 1, version 1")
	l.is(fmt.Sprint(l.Subjects("", NotDeleted), l.Subjects("", OnlyDeleted)), "[] [a]")
	l.is(l.register("b", referring("a", 1)), "42201")
	l.is(l.register("a", user("x")), "id 1, version 2")
	l.is(l.register("b", referring("a", Latest)), "id 2, version 1")
	l.is(told(l.ReferencedBy("a", 2))+l.commit(l.DeleteSubject("a", false)), "[2]42206")
	l.is(l.commit(l.DeleteVersion("b", Latest, false))+l.commit(l.DeleteSubject("a", false)), "1[2]")
	l.is(l.commit(l.DeleteSubject("a", true)), "42206")
	l.is(l.commit(l.DeleteSubject("b", true))+l.commit(l.DeleteVersion("a", 2, true))+told(l.Schema(1)), "[1]240403")
	l.is(l.register("a", user("x")), "id 3, version 1")
}

// Goal: modes keep writes out, and let ids in. Method: a script.
func TestModes(t *testing.T) {
	l := replay(t)
	imported := func(id ID, s Schema) string {
		return l.commit(l.Register(Version{Subject: "b", Number: 5, ID: id, Schema: s}))
	}
	l.register("a", user("x"))
	l.is(imported(7, user("y"))+l.commit(l.SetMode(Global, Import, false))+told(l.OwnMode("b")), "422054220540409")
	l.is(l.commit(l.SetMode("b", "import", false))+imported(1, user("y"))+imported(7, user("y")), "IMPORT42205id 7, version 5")
	l.is(imported(7, user("y"))+imported(8, user("z"))+l.register("c", user("z")), "id 7, version 542205id 8, version 1")
	l.commit(l.SetMode(Global, ReadOnly, false))
	l.is(l.register("a", user("x"))+l.register("a", user())+l.commit(l.DeleteSubject("a", false)), "id 1, version 14220542205")
	l.is(l.commit(l.SetMode("a", "x", false))+l.commit(l.SetLevel("a", "x"))+l.commit(l.UnsetMode(Global)), "4220442203READONLY")
}

// Goal: the rows of another registry are understood. Method: one of each kind, with fields that are not known here.
func TestForeignRows(t *testing.T) {
	var rows []Row
	for _, line := range []string{
		`{"keytype":"NOOP","magic":0} `,
		`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":41,"guid":"g","schema":"\"int\""}`,
		`{"keytype":"SCHEMA","subject":"a","version":2,"magic":1} {"subject":"a","version":2,"id":42,"schema":"\"long\"","deleted":false}`,
		`{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":1}`,
		`{"keytype":"CONFIG","subject":null,"magic":0} {"normalize":true,"compatibilityLevel":"FULL"}`,
		`{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0} 7`,
	} {
		key, value, _ := strings.Cut(line, " ")
		rows = append(rows, Row{Key: []byte(key), Value: append([]byte(nil), value...)})
	}
	l := replay(t, rows...)
	l.is(told(l.Version("a", 1, NotDeleted))+l.register("a", Schema{Text: `{"type":"long"}`}), "40402id 42, version 2")
	l.is(string(l.Level("a"))+l.register("b", user()), "FULLid 43, version 1")
	_, own, _ := l.SetLevel(Global, Full)
	l.is(string(own[0].Key), string(rows[4].Key))
}

// compacted keeps the newest row of each key, unless that is null.
func compacted(rows []Row) (kept []Row) {
	for i, row := range rows {
		if row.Value != nil && !slices.ContainsFunc(rows[i+1:], func(later Row) bool { return string(later.Key) == string(row.Key) }) {
			kept = append(kept, row)
		}
	}
	return kept
}

func (l *logged) step(g *rand.Rand) string {
	subject, n := string(rune('a'+g.IntN(3))), Number(1+g.IntN(3))
	switch g.IntN(8) {
	case 0, 1:
		return l.commit(l.DeleteVersion(subject, n, g.IntN(2) == 0))
	case 2, 3:
		return l.commit(l.DeleteSubject(subject, g.IntN(2) == 0))
	case 4:
		return l.commit(l.SetLevel(subject, None))
	case 5:
		return l.register(subject, referring(string(rune('a'+g.IntN(3))), n))
	}
	return l.register(subject, user("x"+fmt.Sprint(g.IntN(4))+"?"))
}

// Goal: compaction changes no answer, no id is given to two schemas, and no reference is left hanging. Method: random steps, also
// on a registry that is started from the compacted log before each. The control loses the row that keeps the highest id.
func TestCompactedLog(t *testing.T) {
	integration.Slow(t)
	run := func(seed uint64, lost func(Row) bool) error {
		whole, given := replay(t), map[ID]string{}
		for step := range uint64(60) {
			restarted := replay(t, slices.DeleteFunc(compacted(whole.rows), lost)...)
			a, b := whole.step(rand.New(rand.NewPCG(seed, step))), restarted.step(rand.New(rand.NewPCG(seed, step)))
			versions := whole.Versions("", AlsoDeleted)
			if a != b || fmt.Sprint(versions) != fmt.Sprint(restarted.Versions("", AlsoDeleted)) {
				return fmt.Errorf("step %d: %s, and after a start %s", step, a, b)
			}
			for _, v := range versions {
				if _, err := whole.Parse(v.Schema); err != nil || given[v.ID] != "" && given[v.ID] != fmt.Sprint(v.Schema) {
					return fmt.Errorf("step %d: id %d was %s and is %v (%w)", step, v.ID, given[v.ID], v.Schema, err)
				}
				given[v.ID] = fmt.Sprint(v.Schema)
			}
		}
		return nil
	}
	found := false
	for seed := range uint64(100) {
		if err := run(seed, func(Row) bool { return false }); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		found = found || run(seed, func(r Row) bool { return strings.Contains(string(r.Key), "NOOP") }) != nil
	}
	if !found {
		t.Error("the control is not found")
	}
}

// FuzzApply. Goal: after any row a registry still answers and decides. Method: it is asked.
func FuzzApply(f *testing.F) {
	l := replay(f)
	l.register("a", user("x"))
	l.register("b", referring("a", 1))
	l.commit(l.SetLevel("a", Full))
	for _, row := range l.rows {
		f.Add(row.Key, row.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		damaged := replay(t, l.rows...)
		if before := fmt.Sprint(damaged.Versions("", AlsoDeleted)); damaged.Apply(Row{Key: key, Value: value}) != nil {
			damaged.is(fmt.Sprint(damaged.Versions("", AlsoDeleted)), before)
		}
		for g, i := rand.New(rand.NewPCG(1, 1)), 0; i < 20; i++ {
			damaged.step(g)
		}
	})
}
