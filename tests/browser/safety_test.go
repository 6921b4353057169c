package browser

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

// markup would be an element, an attribute and a script if it were parsed.
const markup = `'"><img id=planted src=x onerror=window.planted=1>`

// planted is true once the page has parsed markup, or has taken a name for a prototype.
const planted = "Boolean(window.planted || document.getElementById('planted') || ({}).rate || ({}).lag)"

// Goal: what users write is shown as text. Method: markup is stored in every field that users fill, and each page that shows one has to
// have it in its text, and no element or script of it.
func TestMarkupStaysText(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.topics(1, "__proto__", "constructor")
	s.commit("__proto__", "constructor", 1)
	s.sell("client" + markup)
	s.read("reader"+markup, "group/"+markup, "gifts")
	s.post("/connectors", fmt.Sprintf(`{"name":"toString","config":{"connector.class":"generator","topic":"__proto__","fields":%q}}`,
		"field:choice "+markup))
	fragile := topology.NewBuilder("fragile")
	topology.From(fragile, topology.NewTopic[string, string]("orders", nil, nil)).
		Filter(func(string, string) bool { panic("panic" + markup) }).To(topology.NewTopic[string, string]("constructor", nil, nil))
	built, err := fragile.Build()
	check(t, err)
	s.beside(func(ctx context.Context) { _ = s.Run(ctx, built) }) // it fails
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 400")
	shows := func(page string, fields ...string) {
		t.Helper()
		if page != "." {
			b.visit(page)
		}
		for _, field := range fields {
			b.sees("body", field+markup)
		}
		if eval[bool](b, planted) {
			t.Fatalf("%q has parsed what a user wrote", page)
		}
	}
	shows("", "client", "group/")
	shows("groups", "group/")
	shows("groups/"+url.PathEscape("group/"+markup), "group/", "reader")
	shows("connectors/toString", "choice ")
	shows("logs", "panic")
	shows("apps/fragile/tasks", "panic")
	shows("topics/gifts/readers", "group/")
	b.visit("members") // the former address of the page "nodes"
	b.fill("Find an actor", "planted")
	shows(".", "group/")
	b.visit("topics")
	b.sees("td", "__proto__")

	s.post("/api/v1/topics/orders/trace", "")
	r := client.Record{Topic: "orders", Key: []byte("key" + markup), Value: []byte("value" + markup), Headers: []record.Header{
		{Key: "name" + markup, Value: []byte("header" + markup)},
	}}
	_, err = s.Client().Produce(t.Context(), r)
	check(t, err)
	b.visit("topics/orders")
	b.fill("Key", "key"+markup)
	b.press("Search")
	b.sees(".summary", "1 found")
	b.press(eval[string](b, "document.querySelector('summary').textContent"))
	shows(".", "key", "value", "name", "header")
	b.press("Follow this record")
	b.sees(".trace", "customer-totals")
	shows(".", "key", "value")
	b.visit("apps/order-counts/stores")
	b.press("Query")
	shows(".", "key")

	b.visit("topics")
	b.press("New topic")
	b.fill("Name", markup)
	b.press("Create")
	b.sees("dialog .problem", "<img id=planted")
	shows(".")
}

// Goal: the policy has the browser refuse markup, foreign scripts and other hosts; and these tests notice that, which is their
// control. Method: the page is made to try each, at a server of the test.
func TestPolicyHolds(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the page has asked for %s", r.URL)
	}))
	defer other.Close()
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("Content Security Policy", "TrustedHTML", "TrustedScript", "asked for "+other.URL)
	for _, try := range []string{"document.body.innerHTML = %s", "document.createElement('script').src = %s", "await fetch(%s)"} {
		if eval[bool](b, "(async () => { "+try+" })().then(() => true, () => false)", other.URL) {
			t.Errorf("the page may do this: %s", try)
		}
	}
	eval[string](b, "new Image().src = %s", other.URL)
	harness.Await(t, patience, func() bool { return b.logged("Content Security Policy") && b.logged("asked for") }, "the faults are noticed")
}

// Goal: a page of another origin changes nothing. Method: such a page sends what a browser lets it send without asking, to each family of
// routes; the console sends the same, which is the control.
func TestOtherOriginsCannotWrite(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "notes")
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<p>another") }))
	defer other.Close()
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("asked for "+other.URL, "status of 403")
	write := func(path string) {
		eval[bool](b, "fetch(%s, {method: 'POST', mode: 'no-cors', body: %s}).then(() => true)",
			b.root+path, `{"records":[{"value":"eA=="}],"value":{"data":"x"}}`)
	}
	write("api/v1/topics/notes/records")
	b.do(chromedp.Navigate(other.URL))
	for _, path := range []string{"api/v1/topics/notes/records", "topics/notes", "v3/clusters/" + s.ClusterID() + "/topics/notes/records"} {
		write(path)
		harness.Await(t, patience, func() bool { return b.logged("(Forbidden) " + b.root + path) }, "%s is refused", path)
	}
	if at, err := s.Client().Produce(t.Context(), client.Record{Topic: "notes"}); err != nil || at != 1 {
		t.Errorf("%d records were written, %v; want the console's one", at, err)
	}
}
