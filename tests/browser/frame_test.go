package browser

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// section is an entry of pages.js.
type section struct {
	Path, Title string
	Detail      bool
}

func (b *tab) sections() []section {
	b.t.Helper()
	return eval[[]section](b, `import('./console/pages.js')
		.then(m => m.sections.map(s => ({Path: s.path, Title: s.title, Detail: Boolean(s.detail)})))`)
}

// withoutSight names the pages of a section that TestLooks does not visit.
func (s section) withoutSight() []string {
	pages := []string{s.Path}
	if s.Detail {
		pages = append(pages, s.Path+"/NAME")
	}
	for _, set := range sightSets {
		for _, one := range set.sights {
			route, _, _ := strings.Cut(one.page, "?")
			if path, name, _ := strings.Cut(route, "/"); name != "" {
				route = path + "/NAME"
			}
			pages = slices.DeleteFunc(pages, func(page string) bool { return page == route })
		}
	}
	return pages
}

// unreachable presses Tab until each visible control has had the focus, and returns those that never get it.
func (b *tab) unreachable() []string {
	b.t.Helper()
	controls := eval[int](b, `{
		const usable = e => e.isConnected && e.checkVisibility({visibilityProperty: true}) && !e.matches(':disabled, [type=radio]');
		const all = new Set([...(document.querySelector('dialog[open]') ?? document.querySelector('main')).querySelectorAll('*')]
			.filter(e => usable(e) && (e.onclick || e.matches('a, button, input, select, textarea, summary, [role=textbox], .plot'))));
		document.onkeyup = () => void all.delete(document.activeElement);
		window.unreached = () => [...all].filter(usable).map(e => e.outerHTML.slice(0, 120));
		all.size
	}`)
	const atOnce = 5
	for range 3 * (controls + 40) / atOnce { // several rounds, since rows move
		if eval[int](b, "unreached().length") == 0 {
			break
		}
		b.do(chromedp.KeyEvent(strings.Repeat(kb.Tab, atOnce)))
	}
	return eval[[]string](b, "unreached()")
}

// Goal: each page of the table has a sight, opens from the menu of a phone on an empty node, and takes markup in its address as a name.
// Method: the table is read in the browser. A section that nobody looks at, and a control for the mouse only, are the controls.
func TestEveryPage(t *testing.T) {
	b := openTab(startBrowser(t), t, openMember(t).HTTPAddr())
	b.expect("Failed to load resource") // the names do not exist, and this node lacks some services
	b.look(390, "light")
	for _, s := range b.sections() {
		if missing := s.withoutSight(); len(missing) > 0 {
			t.Errorf("add a sight of %q with addSights", missing)
		}
		b.press("Menu")
		b.press(s.Title)
		b.loaded()
		b.await("document.title.startsWith(%s) && document.querySelector('h1') && !pages.checkVisibility()", s.Title)
		b.visit(s.Path + "/" + url.PathEscape(markup))
		if b.await("document.querySelector('h1')"); eval[bool](b, planted) {
			t.Fatalf("%s has parsed its address", s.Title)
		}
	}
	if len((section{Path: "unseen", Detail: true}).withoutSight()) != 2 {
		t.Error("pages without a sight are not found")
	}
	eval[bool](b, "!page.append(Object.assign(document.createElement('p'), {textContent: 'mouse only', onclick() {}}))")
	if missed := b.unreachable(); len(missed) != 1 {
		t.Errorf("the control for the mouse is not the one unreachable: %q", missed)
	}
}

// Goal: parameters change the address without making the page again, and Back returns to the earlier ones. Method: the page's element
// is marked.
func TestParametersInTheAddress(t *testing.T) {
	b := openTab(startBrowser(t), t, openMember(t).HTTPAddr())
	b.visit("topics?a=1&b=2")
	const text = "?/#&= ü%"
	eval[bool](b, `import('./console/url.js').then(m => {
		window.url = m;
		m.setParams({a: %s, b: null}, {push: true});
		return page.firstChild.marked = true;
	})`, text)
	b.drawn()
	b.await("page.firstChild.marked && url.params().size === 1 && url.params().get('a') === %s && url.route() === '#/topics'", text)
	eval[bool](b, "!history.back()")
	b.await("!page.firstChild.marked && url.params().get('b') === '2'")
}
