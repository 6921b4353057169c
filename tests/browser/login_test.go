package browser

import (
	"net/url"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: behind an authentication the page may do what its user may, and one who may not see the cluster still has their own
// topics. Method: a real node with TLS; the browser is given passwords in the address, which it keeps as it would typed ones.
func TestLogins(t *testing.T) {
	browser, keys := startBrowser(t), harness.NewKeys(t)
	server := harness.StartServer(t, t.TempDir(), append(keys.Options(), "--tls-client-ca", "", "--security-certificate-names", "")...)
	admin, err := kgo.NewClient(append(keys.As("admin", keys.Admin), kgo.SeedBrokers(server.Kafka()))...)
	check(t, err)
	defer admin.Close()
	check(t, harness.AddUser(t.Context(), admin, "ann", "a password of ann"))
	check(t, harness.AddRules(t.Context(), admin, harness.Rules("ann", access.Topic, "anns", access.Read)))
	as := func(user, password string) *tab {
		root := url.URL{Scheme: "https", Host: server.HTTP(), Path: "/"}
		first := root
		first.User = url.UserPassword(user, password)
		return openTabAt(browser, t, root.String(), first.String())
	}

	b := as("admin", keys.Admin)
	b.sees("#status", "live")
	for _, name := range []string{"anns", "secrets"} {
		b.visit("topics")
		b.press("New topic")
		b.fill("Name", name)
		b.press("Create")
		b.sees("h1", name)
	}

	b = as("ann", "a password of ann")
	b.expect("status of 403")
	b.sees("#notice", "ann")
	b.press("Topics")
	b.sees("td", "anns")
	if names := eval[[]string](b, "[...document.querySelectorAll('td a')].map(e => e.text)"); !slices.Equal(names, []string{"anns"}) {
		t.Errorf("ann sees %q", names)
	}
	b.press("anns")
	b.sees(".summary", "no records yet")
	b.press("Write a record")
	b.press("Write")
	b.sees("dialog .problem", "ann")
}
