//go:build node || integration

package registry_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// visitor asks the HTTP listener of a real node.
type visitor struct {
	t      testing.TB
	m      *cluster.Member
	client *http.Client
	user   string
	header http.Header
}

const password = "of this test alone"

func visit(t testing.TB, security cluster.Security) visitor {
	c := cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Schemas: languages.All(), Security: security}
	v := visitor{t: t, m: clustertest.Start(t, c), client: &http.Client{Transport: &http.Transport{}}}
	t.Cleanup(v.client.CloseIdleConnections)
	return v
}

// read takes "METHOD /path", and returns the body of a response; of an error the code, a blank, and the message.
func (v visitor) read(line, body string) string {
	v.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	req, err := http.NewRequestWithContext(v.t.Context(), method, "http://"+v.m.HTTPAddr()+path, strings.NewReader(body))
	v.check(err)
	if v.header != nil {
		req.Header = v.header.Clone()
	}
	if v.user != "" {
		req.SetBasicAuth(v.user, password)
	}
	resp, err := v.client.Do(req)
	v.check(err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	v.check(err)
	if resp.StatusCode == http.StatusOK {
		return strings.TrimSpace(string(text))
	}
	var e schema.Error
	if json.Unmarshal(text, &e) != nil || e.Code.Status() != resp.StatusCode {
		v.t.Fatalf("%s: status %d, %s", line, resp.StatusCode, text)
	}
	return fmt.Sprint(e.Code, " ", e.Message)
}

// step is a request, its body, and the response. In that … stands for any text.
type step [3]string

func (v visitor) walk(steps ...step) {
	v.t.Helper()
	for _, s := range steps {
		got := v.read(s[0], s[1])
		parts := strings.Split(s[2], "…")
		rest, ok := strings.CutPrefix(got, parts[0])
		for _, part := range parts[1:] {
			_, after, found := strings.Cut(rest, part)
			rest, ok = after, ok && found
		}
		if !ok || len(parts) == 1 && rest != "" {
			v.t.Errorf("%s %.100s\n got %.600s\nwant %s", s[0], s[1], got, s[2])
		}
	}
}

func (v visitor) check(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// offer is the body for a schema, with more fields.
func offer(text string, more ...string) string {
	quoted, _ := json.Marshal(text)
	return "{" + strings.Join(append(more, `"schema":`+string(quoted)), ",") + "}"
}

// Goal: a page of another origin changes nothing. Method: the headers that browsers send, new and old ones, on each method that
// changes; a page of the listener's own and a program are the controls.
func TestOtherOrigins(t *testing.T) {
	v := visit(t, cluster.Security{})
	v.walk(step{"POST /subjects/a/versions", offer(`"int"`), `{"subject":"a"…`})
	for _, header := range []http.Header{
		{"Sec-Fetch-Site": {"cross-site"}}, {"Sec-Fetch-Site": {"same-site"}}, {"Origin": {"http://localhost:3000"}}, {"Origin": {"null"}},
	} {
		v.header = header
		v.walk(step{"POST /subjects/b/versions", offer(`"int"`), "40301 …origin"}, step{"DELETE /subjects/a", "", "40301 …"},
			step{"PUT /config", `{"compatibility":"NONE"}`, "40301 …"}, step{"POST /schemas/adopt", "", "40301 …"})
	}
	v.header = http.Header{"Sec-Fetch-Site": {"same-origin"}, "Origin": {"http://" + v.m.HTTPAddr()}}
	v.walk(step{"GET /subjects", "", `["a"]`}, step{"DELETE /subjects/a", "", "[1]"})
}

// Goal: bodies as people send them are read, and others are rejected with the cause. Method: one of each.
func TestBodies(t *testing.T) {
	const post = "POST /subjects/a/versions"
	visit(t, cluster.Security{}).walk(
		step{post, "\ufeff{\r\n\"schema\": \"\\\"int\\\"\"\r\n}\r\n", `…"id":1`},
		step{post, offer(`"int"`, `"schemaType":"avro"`, `"references":null`, `"metadata":null`, `"ruleSet":{"domainRules":[]}`), `…"id":1`},
		step{post, "", "400 …send one like"},
		step{post, `{"schema":{"type":"int"}}`, "400 …schema cannot be this object"},
		step{post, "\xff\xfe{\x00}\x00", "400 …UTF-8"},
		step{post, `{"schema":"{\"type\":\"int\",\"doc\":\"caf` + "\xe9" + `\"}"}`, "400 …UTF-8"},
		step{post, strings.Repeat("[", 100_000), "400 …"},
		step{post, `{"type":"record","name":"r","fields":[]}`, "42201 …in the field schema"},
		step{post, offer("{\n\"type\": }"), "42201 …2:9"},
		step{post, offer(`"int"`, `"schemaType":"XML"`), "42201 …AVRO JSON PROTOBUF"},
		step{post, offer(strings.Repeat(" ", schema.MaxSchemaBytes) + `"int"`), "42209 …"},
		step{post, offer(`"long"`, `"ruleSet":{"domainRules":[{"type":"ENCRYPT"}]}`), "42205 …rules"},
		step{"PUT /config/a", `{"alias":"b"}`, "42205 …aliases"},
		step{"GET /subjects/a/versions/0", "", "42202 …"},
		step{"GET /schemas/ids/x", "", "40403 …"},
		step{"GET /schemas/ids/99?subject=:.east:a", "", "42208 …"}, step{"GET /schemas/ids/99?subject=:.:a", "", "40403 …"},
		step{"POST /subjects/%00/versions", offer(`"int"`), "42208 …"},
		step{"GET /subjects/a/versions", "", "[1]"},
	)
}

// Goal: a body beyond the limit is rejected. Method: 9 MiB, inside the process, where no closed connection hides the response.
func TestLargeBody(t *testing.T) {
	r := visit(t, cluster.Security{}).m.Schemas()
	_, err := r.Register(t.Context(), "a", schema.Schema{Text: strings.Repeat("x", 9<<20)})
	if schema.CodeOf(err) != schema.BodyTooLarge {
		t.Errorf("got %v", err)
	}
}

// Goal: a subject is text, whatever it means in a path. Method: each is registered, listed, set and deleted by the Go client, whose
// first address is one where nobody listens any more.
func TestSubjectsAreText(t *testing.T) {
	gone, v := visit(t, cluster.Security{}), visit(t, cluster.Security{})
	v.check(gone.m.Close())
	r, ctx := schemas.New(gone.m.HTTPAddr()+", http://"+v.m.HTTPAddr()+"/", schemas.Options{}), t.Context()
	defer r.Close()
	for _, subject := range []string{
		"a/b.proto", "../config", "a/versions/1", "a?permanent=true", "a#b", "100%s", "%2F", "a b+c", "<b>é", "//",
	} {
		_, err := r.Register(ctx, subject, schema.Schema{Text: `"int"`})
		v.check(err)
		v.check(r.SetLevel(ctx, subject, schema.Full))
		all, err := r.Subjects(ctx, subject, schema.NotDeleted)
		level, _ := r.Level(ctx, subject)
		global, _ := r.Level(ctx, schema.Global)
		if err != nil || !slices.Equal(all, []string{subject}) || level != schema.Full || global != schema.Backward {
			t.Errorf("%q: %q, %s, %s, %v", subject, all, level, global, err)
		}
		_, err = r.DeleteSubject(ctx, subject, false)
		v.check(err)
	}
	for _, subject := range []string{"", ".", "..", "/"} {
		if _, err := r.Register(ctx, subject, schema.Schema{Text: `"int"`}); schema.CodeOf(err) != schema.InvalidSubject {
			t.Errorf("%q: %v", subject, err)
		}
	}
}

// Goal: a subject is guarded by the ACLs of its topic, and changes are in the audit. Method: ann may write orders and alter its
// settings, bob may read it, and nobody may know of the topic secret. What admin does is the control.
func TestRights(t *testing.T) {
	nobody := visit(t, cluster.Security{AdminPassword: password})
	admin, ann, bob, c := nobody, nobody, nobody, nobody.m.Client()
	admin.user, ann.user, bob.user = "admin", "ann", "bob"
	for user, operations := range map[string][]access.Operation{"ann": {access.Write, access.AlterConfigs}, "bob": {access.Read}} {
		admin.check(c.SetPassword(t.Context(), user, password))
		for _, op := range operations {
			admin.check(c.CreateRules(t.Context(), access.Rule{
				Principal: "User:" + user, Host: "*", Permission: access.Allow, Operation: op,
				Kind: access.Topic, Name: "orders", Pattern: access.Literal,
			}))
		}
	}
	admin.walk(step{"POST /subjects/secret-value/versions", offer(`"int"`), `…"id":1`})
	ann.walk(step{"POST /subjects/orders-value/versions", offer(`"long"`), `…"id":2`},
		step{"PUT /config/orders-value", `{"compatibility":"FULL"}`, `{"compatibility":"FULL"}`},
		step{"POST /subjects/orders-key/versions", offer(`"a"`, `"references":[{"name":"a","subject":"secret-value","version":1}]`), "40301 …"},
		step{"POST /subjects/orders-key/versions", offer(`"string"`, `"id":2147483647`), "40301 …"},
		step{"PUT /mode/orders-key", `{"mode":"import"}`, "40301 …"})
	changes := []step{
		{"POST /subjects/%s/versions", offer(`"double"`)}, {"DELETE /subjects/%s"}, {"DELETE /subjects/%s/versions/1"},
		{"PUT /config/%s", `{"compatibility":"NONE"}`}, {"DELETE /config/%s"}, {"PUT /mode/%s", `{"mode":"READONLY"}`}, {"DELETE /mode/%s"},
	}
	questions := []step{
		{"GET /subjects/%s/versions"}, {"GET /subjects/%s/versions/1"}, {"GET /subjects/%s/versions/1/schema"},
		{"GET /subjects/%s/versions/1/referencedby"}, {"POST /subjects/%s", offer(`"int"`)}, {"GET /config/%s"}, {"GET /mode/%s"},
		{"POST /compatibility/subjects/%s/versions", offer(`"int"`)}, {"POST /compatibility/subjects/%s/versions/1", offer(`"int"`)},
	}
	for i, s := range slices.Concat(changes, questions) {
		nobody.walk(step{fmt.Sprintf(s[0], "orders-value"), s[1], "40101 …"})
		bob.walk(step{fmt.Sprintf(s[0], "secret-value"), s[1], "40301 …"}, step{fmt.Sprintf(s[0], "missing-value"), s[1], "40301 …"})
		if got := bob.read(fmt.Sprintf(s[0], "orders-value"), s[1]); strings.HasPrefix(got, "40301") != (i < len(changes)) {
			t.Errorf("%s: %s", s[0], got)
		}
	}
	nobody.walk(step{"GET /subjects", "", "40101 …"}, step{"GET /schemas/ids/2", "", "40101 …"})
	bob.walk(step{"GET /subjects", "", `["orders-value"]`},
		step{"GET /schemas", "", `[{"subject":"orders-value","version":1,"id":2,"schema":"\"long\""}]`},
		step{"GET /schemas/ids/2/schema", "", `"long"`}, step{"GET /schemas/ids/1", "", "40301 …"},
		step{"GET /schemas/ids/1/subjects", "", "40301 …"}, step{"GET /schemas/ids/1/versions", "", "40301 …"},
		step{"GET /config", "", `{"compatibilityLevel":"BACKWARD"}`}, step{"PUT /config", `{"compatibility":"NONE"}`, "40301 …"},
		step{"DELETE /mode", "", "40301 …"}, step{"POST /schemas/adopt", "", "40301 …"})
	admin.walk(step{"POST /subjects/secret-key/versions", offer(`"long"`), `…"id":2`})
	bob.walk(step{"GET /schemas/ids/2/subjects", "", `["orders-value"]`})
	admin.audited(`"user":"ann"`, `"operation":"register schema","resource":"schema","name":"orders-value","detail":"version 1, id 2"`)
}

// audited waits for a record of the audit that has some texts.
func (v visitor) audited(texts ...string) {
	ctx, cancel := context.WithTimeout(v.t.Context(), time.Minute)
	defer cancel()
	_, err := v.m.Client().EnsureTopic(ctx, client.NewTopic{Name: "__audit", Partitions: 1})
	v.check(err)
	k := v.m.Client().Consumer()
	defer k.Close()
	v.check(k.Assign(ctx, "__audit", client.FromEarliest()))
	for {
		records, err := k.Poll(ctx)
		v.check(err)
		for _, r := range records {
			if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(r.Value), text) }) {
				return
			}
		}
	}
}
