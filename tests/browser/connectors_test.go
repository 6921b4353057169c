package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addSights("connectors",
	func(s *shop) {
		s.topics(1, "events")
		s.commit("audit"+markup, "events", 1)
		for _, value := range []string{`{"card":"4242"}`, "not JSON", markup} {
			s.write("events", "ann", value)
		}
		s.post("/connectors", fmt.Sprintf(`{"name":"crm","config":{"connector.class":"http-sink","topics":"events","url":%q,"token":"s3same-0pen",
			"value.converter":"json","transforms":"mask","transforms.mask.type":"MaskField$Value","transforms.mask.fields":"card",
			"transforms.mask.replacement":%q}}`, startReceiver(s.t).URL, markup))
	},
	sight{"plugins", "connectors?new", nil},
	sight{"new-connector", "connectors?new=generator", func(b *tab) { b.press("Validate"); b.sees(".form-bar", "1 problem") }},
	sight{"edit-connector", "connectors/crm/edit", func(b *tab) { b.press("Preview"); b.sees(".preview", "planted") }},
	sight{"sink", "connectors/crm", func(b *tab) { b.sees(".problem", "2 records") }},
	sight{"dead-letters", "connectors/crm/dead%20letters", func(b *tab) { b.sees(".dead-letters", markup) }},
	sight{"resend", "connectors/crm/dead%20letters", func(b *tab) { b.press("Send all"); b.sees("dialog", "audit"+markup) }},
)

// receiver is the external system of an http-sink.
type receiver struct {
	*httptest.Server
	mu    sync.Mutex
	posts []string // the header Authorization and the body
}

func startReceiver(t *testing.T) *receiver {
	r := &receiver{}
	r.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		if body, err := io.ReadAll(request.Body); err == nil && request.Method == http.MethodPost {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.posts = append(r.posts, request.Header.Get("Authorization")+" "+string(body))
		}
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.posts, "|")
}

func (r *receiver) gets(t *testing.T, post string) {
	t.Helper()
	harness.Await(t, patience, func() bool { return slices.Contains(strings.Split(r.String(), "|"), post) }, "%s among %s", post, r)
}

// Goal: a connector is created, previewed, edited and deleted in the form, its secret survives and never returns, and its dead letter
// is sent again. Method: an http-sink, whose receiver sees the secret and the records.
func TestConnectorForm(t *testing.T) {
	const secret = "s3same-0pen"
	browser, crm, s := startBrowser(t), startReceiver(t), openMember(t)
	s.topics(3, "events", "other")
	s.write("events", "ann", `{"id":9007199254740993,"card":"4242"}`)
	s.write("events", "ann", "plain text")
	s.commit("billing", "events", 3)
	s.commit("unrelated", "other", 3)
	s.sql("CREATE STREAM events (id BIGINT); CREATE STREAM ids AS SELECT id FROM events")
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404")
	b.visit("connectors")
	b.press("New connector")
	b.press("http-sink")
	b.fill("name", "crm")
	b.fill("topics", "events")
	b.fill("tasks.max", "many")
	b.await("document.querySelector('.setting:has([name=\"tasks.max\"][aria-invalid]) .error')")
	b.fill("tasks.max", "2")
	b.press("Create")
	b.await("document.activeElement.name === 'url' && document.activeElement.ariaInvalid")
	b.fill("url", crm.URL)
	b.fill("token", secret)
	b.choose("value.converter", "json")
	b.press("Add a transform")
	b.choose("transforms.t1.type", "MaskField$Value")
	b.fill("transforms.t1.fields", "card")
	b.press("Preview")
	const masked = `{"id":9007199254740993,"card":""}`
	b.sees(".preview td", masked)
	b.sees(".preview .badge", "failed")
	if crm.String() != "" {
		t.Errorf("the preview has sent %s", crm)
	}
	b.press("Create")
	crm.gets(t, "Bearer "+secret+" "+masked)

	b.sees(".problem", "1 record dropped")
	b.press("Edit")
	b.press("Edit as JSON")
	if text := eval[string](b, "document.body.outerHTML"); strings.Contains(text, secret) || !strings.Contains(text, "[hidden]") {
		t.Errorf("the form has %s", text)
	}
	b.press("Cancel")
	b.choose("value.converter", "string")
	b.press("Remove t1")
	b.press("Remove t1")
	b.press("Save")
	b.sees("[aria-label=Settings]", "value.converterstring")
	b.resendDeadLetter()
	crm.gets(t, "Bearer "+secret+` "plain text"`)

	b.press("Delete")
	b.fill("Type", "crm")
	b.press("Delete connector")
	b.sees(".empty", "No connector to show")
}

// resendDeadLetter sends the dead letter of TestConnectorForm again.
func (b *tab) resendDeadLetter() {
	b.visit("connectors/crm/dead%20letters")
	b.sees(".dead-letters", "failed in the value converter")
	b.sees(".dead-letters .error", "JSON")
	b.press("Send all unsent")
	b.sees("dialog", "gets them:application sql-ids-1connector crmgroup billingany client")
	b.press("Send ")
	b.sees(".dead-letters .badge", "sent again")
	b.press("Send once more")
	b.sees("dialog .problem", "was sent before")
	b.press("Cancel")
}

// Goal: the pages of SQL and connectors show a user only what the ACLs allow, and say what is denied. Method: a real node with TLS.
func TestSQLAndConnectorsOfAUser(t *testing.T) {
	browser, keys := startBrowser(t), harness.NewKeys(t)
	server := harness.StartServer(t, t.TempDir(), append(keys.Options(), "--tls-client-ca", "", "--security-certificate-names", "")...)
	admin, err := kgo.NewClient(append(keys.As("admin", keys.Admin), kgo.SeedBrokers(server.Kafka()))...)
	check(t, err)
	defer admin.Close()
	check(t, harness.AddUser(t.Context(), admin, "ann", "a password of ann"))
	check(t, harness.AddRules(t.Context(), admin, harness.Rules("ann", access.Topic, "anns", access.Read)))
	as := func(user, password string) *tab {
		first := url.URL{Scheme: "https", Host: server.HTTP(), Path: "/", User: url.UserPassword(user, password)}
		b := openTabAt(browser, t, "https://"+server.HTTP()+"/", first.String())
		b.visit("sql")
		return b
	}
	b := as("admin", keys.Admin)
	b.runSQL(`CREATE SOURCE CONNECTOR payroll WITH ('connector.class' = 'generator', 'topic' = 'raw');
		CREATE STREAM anns (n INT) WITH (PARTITIONS = 1); INSERT INTO anns VALUES (7);
		CREATE MATERIALIZED VIEW salaries AS SELECT n FROM anns; SELECT * FROM anns`)
	b.resultIs("7")

	b = as("ann", "a password of ann")
	b.expect("status of 403", "status of 404")
	b.await("document.querySelector('ul.sql-list')?.textContent === 'annsstream'")
	b.runSQL("SELECT * FROM anns")
	b.resultIs("7")
	b.runSQL("SELECT * FROM salaries")
	b.sees(".sql .problem", "ann")
	for page, text := range map[string]string{
		"queries": "No query to show", "queries/salaries": "there is no query", "connectors": "No connector to show",
		"connectors?new=generator": "ann", "connectors/payroll/edit": "not found", "connectors/payroll/dead%20letters": "not found",
	} {
		b.visit(page)
		b.sees("main :is(.problem, .empty)", text)
	}
}

// Goal: every plugin of the binary has a form, and a pasted configuration keeps its numbers. Method: open each; none is submitted.
func TestConnectorFormOfEachPlugin(t *testing.T) {
	b := openTab(startBrowser(t), t, harness.StartServer(t, t.TempDir()).HTTP())
	b.visit("connectors?new")
	b.sees(".plugins", "postgres-cdc")
	for _, plugin := range eval[[]string](b, "[...document.querySelectorAll('.plugins strong')].map(e => e.textContent)") {
		b.visit("connectors?new=" + plugin)
		b.sees(".card:has(.setting) h2", plugin)
		b.lacks(".problem, [aria-invalid]")
	}
	b.visit("connectors?new=generator")
	b.press("Edit as JSON")
	b.fill("Settings", `{"name": "n", "config": {"seed": 9007199254740993, "topik": "t 1"}}`)
	b.press("Apply")
	b.sees(".setting:has([name=topik]) .error", "did you mean topic?")
	b.await("document.querySelector('[name=seed]').value === '9007199254740993'")
	b.press("Cancel")
	b.press("Discard changes")
	b.sees("h1", "Connectors")
}
