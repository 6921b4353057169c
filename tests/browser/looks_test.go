package browser

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// serious lists what axe-core finds to be serious or worse.
const serious = `axe.run({resultTypes: ['violations']}).then(r => r.violations.filter(v => ['serious', 'critical'].includes(v.impact))
	.map(v => v.id + ': ' + v.nodes.slice(0, 3).map(n => n.html.slice(0, 120) + ' ' + n.failureSummary).join('; ')))`

// sight is a page in a state worth looking at.
type sight struct {
	name, page string
	prepare    func(b *tab)
}

// sightSet is the sights of one part of the console, and what they need on a busy shop.
type sightSet struct {
	setup  func(*shop)
	sights []sight
}

var sightSets = map[string]sightSet{}

// addSights registers pages with TestLooks. setup, which may be nil, should put markup into the fields that users fill.
func addSights(name string, setup func(*shop), sights ...sight) bool {
	sightSets[name] = sightSet{setup, sights}
	return true
}

var _ = addSights("basics", func(s *shop) { s.read("reader"+markup, "group"+markup, "gifts") }, sights...)

var sights = []sight{
	{"flow", "", func(b *tab) { b.sees(".node", "mailer"); b.sees(".lag", "lag") }},
	{"topics", "topics", nil},
	{"new-topic", "topics", func(b *tab) { b.press("New topic") }},
	{"records", "topics/orders", func(b *tab) { b.press(eval[string](b, "document.querySelector('summary').textContent")) }},
	{"write", "topics/orders/partitions", func(b *tab) { b.press("Write a record") }},
	{"follow", "topics/orders/follow", func(b *tab) { b.press("Follow the next"); b.await("document.querySelector('.steps')") }},
	{"topic-history", "topics/orders/history", func(b *tab) { b.await("document.querySelectorAll('.uplot').length === 2") }},
	{"readers", "topics/gifts/readers", func(b *tab) { b.sees("td", markup) }},
	{"settings", "topics/orders/settings", nil},
	{"groups", "groups", func(b *tab) { b.sees("tbody tr", "packerssharestable") }},
	{"reset", "groups/billing", func(b *tab) {
		b.press("Reset offsets")
		b.choose("To", "The end")
		b.press("Dry run")
		b.sees(".plan", "orders")
	}},
	{"apps", "apps", nil},
	{"group", "groups/billing", nil},
	{"share-group", "groups/packers", func(b *tab) { b.sees("[aria-label=Settings]", "share.") }},
	{"topology", "apps/order-counts", func(b *tab) { b.press("per-customer") }},
	{"tasks", "apps/order-counts/tasks", nil},
	{"stores", "apps/order-counts/stores", func(b *tab) { b.press("Query"); b.sees("footer", "rows") }},
	{"connectors", "connectors", nil},
	{"connector", "connectors/visitors", nil},
	{"nodes", "nodes", nil},
	{"logs", "logs", func(b *tab) { b.await("document.querySelector('.log li')") }},
	{"health", "health", nil},
}

// Goal: every page fits windows of 390 and 1,440 pixels, axe-core finds nothing serious in it, light or dark, the keyboard reaches its
// controls, and it parses no markup. Method: a busy shop for each set of sights. A button without a name is axe-core's control.
func TestLooks(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(sightSets)) {
		t.Run(name, sightSets[name].inspect)
	}
	if *axe == "" {
		t.Skip("the pages fit, but axe-core was not asked: name its file with -axe")
	}
}

func (set sightSet) inspect(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.topics(2, "clicks")
	s.post("/connectors", `{"name":"visitors","config":{"connector.class":"generator","topic":"clicks","rate":"200"}}`)
	s.sell("web-shop")
	s.read("mailer", "gift-cards", "gifts")
	s.join(kgo.ShareGroup("packers"))
	if set.setup != nil {
		set.setup(s)
	}
	b := openTab(browser, t, s.HTTPAddr())
	if *axe != "" {
		source, err := os.ReadFile(*axe)
		check(t, err)
		eval[bool](b, string(source)+"; Boolean(window.nameless = document.body.appendChild(document.createElement('button')))")
		if len(eval[[]string](b, serious+".finally(() => nameless.remove())")) == 0 {
			t.Error("axe-core does not find a button without a name")
		}
	}
	for _, one := range set.sights {
		b.look(1440, "light")
		b.visit("nowhere") // two sights of one page both begin anew
		b.visit(one.page)
		if one.prepare != nil {
			one.prepare(b)
		}
		for _, width := range []int64{390, 1440} {
			b.judge(one.name, width, "light")
			b.judge(one.name, width, "dark")
		}
		if missed := b.unreachable(); len(missed) > 0 {
			t.Errorf("%s: the key Tab does not reach %q", one.name, missed)
		}
		if eval[bool](b, planted) {
			t.Errorf("%s has parsed what a user wrote", one.name)
		}
	}
}

func (b *tab) judge(name string, width int64, scheme string) {
	b.t.Helper()
	b.picture(name, width, scheme)
	if *axe != "" && (width == 1440 || width == 390 && scheme == "light") {
		for _, finding := range eval[[]string](b, serious) {
			b.t.Errorf("%s-%d-%s: %s", name, width, scheme, finding)
		}
	}
}

// picture checks that the page fits a window, and saves a screenshot if asked to.
func (b *tab) picture(name string, width int64, scheme string) {
	b.t.Helper()
	b.look(width, scheme)
	name = fmt.Sprintf("%s-%d-%s", name, width, scheme)
	if eval[bool](b, "document.documentElement.scrollWidth > innerWidth") {
		b.t.Errorf("%s is wider than its window", name)
	}
	if *shots != "" {
		eval[bool](b, "!void scrollTo(0, 0)")
		picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
		check(b.t, err)
		check(b.t, os.WriteFile(filepath.Join(*shots, name+".png"), picture, 0o644))
	}
}
