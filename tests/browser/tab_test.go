package browser

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/tests/servers"
)

var (
	axe     = flag.String("axe", "", "the `file` axe.min.js")
	shots   = flag.String("shots", "", "a `folder` for pictures of the pages")
	measure = flag.Bool("measure", false, "measure what the console costs")
)

const patience = time.Minute

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startBrowser runs a Chromium until the test ends.
func startBrowser(t *testing.T) context.Context {
	t.Helper()
	names := []string{os.Getenv("CHROMIUM"), "chromium", "chromium-browser", "google-chrome"}
	at := slices.IndexFunc(names, func(name string) bool { _, err := exec.LookPath(name); return err == nil })
	if at < 0 {
		t.Skip("no chromium on the PATH, and $CHROMIUM names none")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(names[at]), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.IgnoreCertErrors, // of the authority that a test makes
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.WSURLReadTimeout(patience))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // else it does not start
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	err := chromedp.Do(ctx)
	if err != nil && strings.Contains(err.Error(), "websocket url timeout") { // chromedp has no error value for it
		integration.SetupTimedOut(t, "Chromium was not ready within %s", patience)
	}
	check(t, err)
	return ctx
}

// tab is a page of the console, and what it has done wrong.
type tab struct {
	t    *testing.T
	ctx  context.Context
	root string

	mu       sync.Mutex
	faults   []string
	expected []string // parts of faults that the test brings about
}

// openTab shows the console at an address. The test fails at its end if the page has logged an error or asked another host.
func openTab(browser context.Context, t *testing.T, address string) *tab {
	t.Helper()
	return openTabAt(browser, t, "http://"+address+"/", "http://"+address+"/")
}

// openTabAt is openTab for a console at root, which is entered by the URL first.
func openTabAt(browser context.Context, t *testing.T, root, first string) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	b := &tab{t: t, ctx: ctx, root: root}
	b.do(chromedp.EmulateViewport(1280, 800))
	messages, requests := chromedp.Console(ctx), chromedp.Events(ctx, network.RequestWillBeSent)
	var listeners sync.WaitGroup
	listeners.Go(func() {
		for m, err := range messages {
			if err == nil && slices.Contains([]string{"error", "warning", "exception"}, string(m.Type)) {
				b.fault(fmt.Sprintf("%s: %s %s", m.Type, m.Text, m.URL))
			}
		}
	})
	listeners.Go(func() {
		for r, err := range requests {
			if err == nil && !slices.ContainsFunc([]string{root, first, "data:", "blob:" + root}, func(own string) bool {
				return strings.HasPrefix(r.Request.URL, own)
			}) {
				b.fault("asked for " + r.Request.URL)
			}
		}
	})
	t.Cleanup(func() {
		cancel()
		listeners.Wait()
		for _, f := range b.faults {
			if !slices.ContainsFunc(b.expected, func(part string) bool { return strings.Contains(f, part) }) {
				t.Error(f)
			}
		}
	})
	if folder := os.Getenv("CONSOLE_DIR"); folder != "" {
		b.serveFromDisk(folder, &listeners)
	}
	b.do(chromedp.Navigate(first))
	if strings.Contains(first, "@") { // with credentials in the URL, leaving the first page while it loads seems to fail its modules
		b.await("document.querySelector('main h1')")
	}
	return b
}

func (b *tab) fault(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = append(b.faults, text)
}

// expect lets the faults pass that hold one of the parts. The browser logs each error and each connection that fails.
func (b *tab) expect(parts ...string) { b.expected = append(b.expected, parts...) }

func (b *tab) logged(part string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.faults, func(f string) bool { return strings.Contains(f, part) })
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	check(b.t, chromedp.Do(b.ctx, steps...))
}

// eval gives the value of an expression, in which each %s is one of the texts.
func eval[T any](b *tab, expression string, texts ...string) T {
	b.t.Helper()
	for _, text := range texts {
		quoted, _ := json.Marshal(text) // of a string
		expression = strings.Replace(expression, "%s", string(quoted), 1)
	}
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	check(b.t, err)
	return v
}

// pageText tells what a page says when a test has waited in vain.
type pageText struct{ *tab }

func (p pageText) String() string {
	return strings.Join(strings.Fields(eval[string](p.tab, "document.body.innerText")), " ")
}

func (b *tab) await(expression string, texts ...string) {
	b.t.Helper()
	harness.Await(b.t, patience, func() bool { return eval[bool](b, "Boolean("+expression+")", texts...) },
		"%s with %q, on a page that says:\n%s", expression, texts, pageText{b})
}

// sees waits until an element that a selector finds holds a text.
func (b *tab) sees(selector, text string) {
	b.t.Helper()
	b.await("[...document.querySelectorAll(%s)].some(e => e.textContent.includes(%s))", selector, text)
}

func (b *tab) lacks(selector string) {
	b.t.Helper()
	b.await("!document.querySelector(%s)", selector)
}

// drawn waits until the page has drawn what it was about to.
func (b *tab) drawn() {
	b.t.Helper()
	eval[bool](b, "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))")
}

// visit goes to a page, and waits until that has its responses.
func (b *tab) visit(page string) {
	b.t.Helper()
	eval[string](b, "location.hash = %s", "#/"+page)
	b.loaded()
}

// loaded waits until the page has its modules and responses.
func (b *tab) loaded() {
	b.t.Helper()
	b.drawn()
	b.await("!/Loading …|Reading …/.test(document.querySelector('main').textContent)")
}

// nameOf is what the people who use an element call it.
const nameOf = `(e => (e.getAttribute('aria-label') ?? (e.labels?.[0]?.querySelector('span') ?? e.labels?.[0] ??
	e.querySelector(':scope > g > title') ?? e).textContent))`

// reach presses Tab until the focus is on the control whose name begins so.
func (b *tab) reach(name string) {
	b.t.Helper()
	const controls = "[...(document.querySelector('dialog[open]') ?? document)" +
		".querySelectorAll('a, button, input, select, textarea, summary, [role=textbox], .plot')]"
	b.await(controls+".some(e => "+nameOf+"(e).startsWith(%s))", name)
	for range 500 {
		if eval[bool](b, controls+".includes(document.activeElement) && "+nameOf+"(document.activeElement).startsWith(%s)", name) {
			return
		}
		b.do(chromedp.KeyEvent(kb.Tab))
	}
	b.t.Fatalf("the key Tab does not reach %q", name)
}

func (b *tab) press(name string) {
	b.t.Helper()
	b.reach(name)
	if eval[bool](b, "document.activeElement.type === 'checkbox'") {
		b.do(chromedp.KeyEvent(" "))
	} else {
		b.do(chromedp.KeyEvent(kb.Enter))
	}
	b.drawn()
}

// fill puts a text in the place of what a field holds.
func (b *tab) fill(name, text string) {
	b.t.Helper()
	b.reach(name)
	if eval[bool](b, "document.activeElement.isContentEditable") {
		b.do(chromedp.KeyEvent("a", chromedp.KeyModifiers(kb.ModifierCtrl)))
	} else {
		eval[bool](b, "!document.activeElement.select()")
	}
	b.do(chromedp.KeyEvent(kb.Backspace))
	_, err := chromedp.Call(b.ctx, input.InsertText, input.InsertTextParams{Text: text})
	check(b.t, err)
}

// choose moves a list to the choice that begins so.
func (b *tab) choose(name, choice string) {
	b.t.Helper()
	b.reach(name)
	b.do(chromedp.KeyEvent(kb.Home))
	for range 100 {
		if eval[bool](b, "document.activeElement.selectedOptions[0].text.startsWith(%s)", choice) {
			b.drawn()
			return
		}
		b.do(chromedp.KeyEvent(kb.ArrowDown))
	}
	b.t.Fatalf("%q has no choice %q", name, choice)
}

// look gives the window a width and a scheme of colours.
func (b *tab) look(width int64, scheme string) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, max(740, width*9/16)))
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	check(b.t, err)
	b.drawn()
}
