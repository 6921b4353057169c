//go:build node || integration

package registry_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/registry"
)

func order(more string) string {
	return `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}` + more + `]}`
}

// Goal: a schema is read by its id, its version and as the latest, and has one id however often and wherever it is registered.
// Method: requests and their responses.
func TestRegisterAndRead(t *testing.T) {
	const first = `{"subject":"a","version":1,"id":1,"schema":"\"int\""}`
	visit(t, cluster.Security{}).walk(
		step{"GET /subjects", "", "[]"}, step{"GET /schemas", "", "[]"}, step{"GET /schemas/types", "", `["AVRO","JSON","PROTOBUF"]`},
		step{"POST /subjects/a/versions", offer(`"int"`), first},
		step{"POST /subjects/a/versions?normalize=true", offer(`{ "type": "int" }`), first},
		step{"POST /subjects/b/versions", offer(`"int"`), `{"subject":"b","version":1,"id":1,…`},
		step{"POST /subjects/a/versions", offer(`"long"`), `{"subject":"a","version":2,"id":2,…`},
		step{"POST /subjects/a", offer(`"int"`), first}, step{"POST /subjects/b", offer(`"long"`), "40403 …"},
		step{"GET /subjects/a/versions/1", "", first}, step{"GET /subjects/a/versions/latest/schema", "", `"long"`},
		step{"GET /subjects/a/versions", "", "[1,2]"}, step{"GET /subjects/a/versions/3", "", "40402 …"},
		step{"GET /subjects/c/versions", "", "40401 …"}, step{"GET /schemas/ids/3", "", "40403 …"},
		step{"GET /schemas/ids/1", "", `{"schema":"\"int\""}`}, step{"GET /schemas/ids/1/subjects", "", `["a","b"]`},
		step{"GET /schemas/ids/1/versions", "", `[{"subject":"a","version":1},{"subject":"b","version":1}]`},
		step{"GET /subjects?subjectPrefix=b", "", `["b"]`}, step{"GET /subjects/?offset=1&limit=5", "", `["b"]`},
		step{"GET /schemas?latestOnly=true&limit=1", "", `[{"subject":"a","version":2,"id":2,"schema":"\"long\""}]`},
		step{"POST /subjects/p/versions", offer(`message M {}`, `"schemaType":"PROTOBUF"`), `…"id":3,"schemaType":"PROTOBUF"`},
		step{"GET /schemas/ids/3/schema?format=serialized", "", "CgdkZWZhdWx0IgMKAU0="},
	)
}

// Goal: a field without a default is rejected under BACKWARD, with its name, and taken under FORWARD; NONE takes anything, and a
// mode nothing, or ids. Method: requests and their responses.
func TestLevelsAndModes(t *testing.T) {
	wider := offer(order(`,{"name":"currency","type":"string"}`))
	visit(t, cluster.Security{}).walk(
		step{"POST /subjects/a/versions", offer(order("")), `…"id":1`},
		step{"POST /subjects/a/versions", wider, "409 …currency"},
		step{"POST /compatibility/subjects/a/versions/latest", wider, `{"is_compatible":false}`},
		step{"POST /compatibility/subjects/a/versions?verbose=true", wider, `{"is_compatible":false,"messages":["…currency`},
		step{"GET /config/a", "", "40408 …"}, step{"GET /config/a?defaultToGlobal=true", "", `{"compatibilityLevel":"BACKWARD"}`},
		step{"PUT /config/a", `{"compatibility":"sideways"}`, "42203 …"},
		step{"PUT /config/a", `{"compatibility":"FORWARD"}`, `{"compatibility":"FORWARD"}`},
		step{"POST /compatibility/subjects/a/versions/1?verbose=true", wider, `{"is_compatible":true,"messages":[]}`},
		step{"POST /subjects/a/versions", wider, `…"id":2`},
		step{"PUT /config", `{"compatibility":"NONE"}`, `{"compatibility":"NONE"}`},
		step{"POST /subjects/a/versions", offer(`"string"`), "409 …"},
		step{"DELETE /config/a", "", `{"compatibilityLevel":"FORWARD"}`},
		step{"POST /subjects/a/versions", offer(`"string"`), `…"id":3`},
		step{"GET /mode/a", "", "40409 …"}, step{"PUT /mode", `{"mode":"x"}`, "42204 …"},
		step{"PUT /mode", `{"mode":"READONLY"}`, `{"mode":"READONLY"}`},
		step{"POST /subjects/a/versions", offer(`"int"`), "42205 …"}, step{"POST /subjects/a/versions", wider, `…"id":2`},
		step{"PUT /mode", `{"mode":"IMPORT"}`, "42205 …force"}, step{"PUT /mode?force=true", `{"mode":"IMPORT"}`, `{"mode":"IMPORT"}`},
		step{"POST /subjects/b/versions", offer(`"int"`, `"id":70`, `"version":5`), `{"subject":"b","version":5,"id":70,…`},
		step{"DELETE /mode", "", `{"mode":"IMPORT"}`}, step{"GET /mode", "", `{"mode":"READWRITE"}`},
		step{"POST /subjects/b/versions", offer(`"long"`), `{"subject":"b","version":6,"id":71,…`},
	)
}

// Goal: what is soft-deleted can be looked up and comes back with its id; what another refers to stays; no id is given again.
// Method: requests and their responses.
func TestDeletes(t *testing.T) {
	visit(t, cluster.Security{}).walk(
		step{"POST /subjects/a/versions", offer(order("")), `…"id":1`},
		step{"DELETE /subjects/a/versions/1?permanent=true", "", "40407 …"}, step{"DELETE /subjects/a/versions/1", "", "1"},
		step{"GET /subjects", "", "[]"}, step{"GET /subjects?deleted=true", "", `["a"]`}, step{"GET /schemas/ids/1/schema", "", order("")},
		step{"POST /subjects/a", offer(order("")), "40401 …"}, step{"POST /subjects/a?deleted=true", offer(order("")), `…"deleted":true`},
		step{"POST /subjects/a/versions", offer(order("")), `{"subject":"a","version":2,"id":1,…`},
		step{"POST /subjects/b/versions", offer(`["Order"]`, `"references":[{"name":"Order","subject":"a","version":2}]`), `…"id":2`},
		step{"GET /subjects/a/versions/2/referencedby", "", "[2]"}, step{"DELETE /subjects/a", "", "42206 …"},
		step{"DELETE /subjects/b?permanent=true", "", "40405 …"}, step{"DELETE /subjects/b", "", "[1]"},
		step{"DELETE /subjects/b", "", "40404 …"}, step{"DELETE /subjects/b?permanent=true", "", "[1]"},
		step{"DELETE /subjects/a", "", "[2]"}, step{"DELETE /subjects/a?permanent=true", "", "[2]"},
		step{"GET /schemas/ids/1", "", "40403 …"}, step{"POST /subjects/a/versions", offer(order("")), `{"subject":"a","version":1,"id":3,…`},
	)
}

// Goal: rows in the format of another registry answer the questions, and a copy of the topic answers each as the original does.
// Method: rows written by hand from that format; one more by the registry; then the records go to a second node.
func TestCopiedRows(t *testing.T) {
	var records []client.Record
	for _, row := range [][2]string{
		{`{"keytype":"NOOP","subject":null,"magic":0}`},
		{`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`, `{"subject":"a","version":1,"id":21,"schema":"\"int\"","deleted":false}`},
		{`{"keytype":"SCHEMA","subject":"a","version":2,"magic":1}`, `{"subject":"a","version":2,"id":22,"guid":"x","schema":"\"long\""}`},
		{`{"keytype":"SCHEMA","subject":"j","version":1,"magic":1}`, `{"subject":"j","version":1,"id":23,"schemaType":"JSON","schema":"{}"}`},
		{`{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}`, `{"subject":"a","version":1}`},
		{`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`},
		{`{"keytype":"MODE","subject":"j","magic":0}`, `{"mode":"READONLY"}`},
		{`{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0}`, `{}`},
	} {
		if records = append(records, client.Record{Key: []byte(row[0])}); row[1] != "" {
			records[len(records)-1].Value = []byte(row[1])
		}
	}
	one, two := visit(t, cluster.Security{}), visit(t, cluster.Security{})
	one.copied(records)
	one.walk(step{"POST /subjects/n/versions", offer(`"string"`), "42205 …schema adopt"}, step{"POST /schemas/adopt", "", "{}"},
		step{"POST /subjects/n/versions", offer(`"string"`), `…"id":24`})
	k := one.m.Client().Consumer()
	defer k.Close()
	one.check(k.Assign(t.Context(), registry.Topic, client.FromEarliest()))
	all, err := k.Poll(t.Context())
	one.check(err)
	two.copied(all)
	for _, v := range []visitor{one, two} {
		v.walk(step{"GET /subjects", "", `["a","j","n"]`}, step{"GET /subjects/a/versions", "", "[2]"},
			step{"GET /subjects/a/versions?deleted=true", "", "[1,2]"}, step{"GET /schemas/ids/21", "", `{"schema":"\"int\""}`},
			step{"GET /subjects/j/versions/latest", "", `{"subject":"j","version":1,"id":23,"schemaType":"JSON","schema":"{}"}`},
			step{"GET /config", "", `{"compatibilityLevel":"FULL"}`}, step{"GET /mode/j", "", `{"mode":"READONLY"}`})
	}
}

func (v visitor) copied(records []client.Record) {
	_, err := v.m.Client().EnsureTopic(v.t.Context(), client.NewTopic{Name: registry.Topic, Partitions: 1})
	v.check(err)
	v.check(v.m.Client().ProduceAt(v.t.Context(), client.Position{Topic: registry.Topic}, records...))
}

// BenchmarkRegistry asks a node with 10,000 subjects over loopback.
func BenchmarkRegistry(b *testing.B) {
	const subjects = 10_000
	v := visit(b, cluster.Security{})
	fresh := func(i int) string { return offer(order(fmt.Sprintf(`,{"name":"f%d","type":"int"}`, i))) }
	n := 0
	register := func() {
		if n++; !strings.HasPrefix(v.read(fmt.Sprintf("POST /subjects/topic-%d-value/versions", n), fresh(n)), "{") {
			b.Fatal("not registered")
		}
	}
	for range subjects {
		register()
	}
	b.Run("list", func(b *testing.B) {
		for b.Loop() {
			if got := strings.Count(v.read("GET /subjects", ""), "-value"); got != subjects {
				b.Fatalf("%d subjects", got)
			}
		}
	})
	b.Run("id", func(b *testing.B) {
		for b.Loop() {
			v.walk(step{"GET /schemas/ids/7", "", `{"schema"…`})
		}
	})
	b.Run("register", func(b *testing.B) {
		for b.Loop() {
			register()
		}
	})
}
