// Package browser tests the console in a real headless Chromium, against real nodes. It is a module of its own, so that
// nobody else needs chromedp.
//
//	go test ./...                        skips where there is no chromium on the PATH, or in $CHROMIUM
//	go test ./... -args -axe axe.min.js  also runs axe-core (tests/foreign/fetch axe installs it)
//	go test -run Looks -args -shots DIR  writes a picture of every page, at two widths, light and dark
//	go test -run NATS -args -nats-js DIR runs nats.js in a page (.ci/install node/browser puts it into $CI_TOOLS/node/browser)
//	go test -run Costs -args -measure    measures first paint and what open pages cost a node, on a quiet machine
//
// With CONSOLE_DIR set to the page's folder, modules and styles come from the disk, so a built test binary sees each edit.
//
// Invariants:
//   - The tests operate the page by keyboard only.
//   - Each page of pages.js has a sight (addSights), which checks its looks, its use by keyboard and that text stays text.
//   - Each of them fails when the page logs an error or contacts another host.
//
// It must not stand in for a node: every response comes from a real one.
package browser
