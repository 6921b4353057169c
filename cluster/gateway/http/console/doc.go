// Package console serves the web console. The page is the folder page, unchanged: ES modules and CSS without a build step. It
// uses the HTTP API like any other client. page/lib has libraries as built files; tools/run makes them, and checks the modules.
//
//	GET /                 the page, for browsers; other clients get the next handler
//	GET /console/FILE     its modules, libraries, styles and icon
//
//	main.js (URL) → pages.js (loads on demand) → a page (flow.js, topics.js, …: state → elements) → dom.js (updates what differs)
//	live.js (the feed) and api.js (requests) provide the state; parts.js, dialog.js, graph.js and chart.js are shared by pages
//
// Invariants:
//   - The page contacts no other host, and runs no script but its own files: its content security policy forbids both.
//   - Text from users becomes DOM text nodes. No module parses markup, and the policy makes the browser block any that tries.
//   - The modules import each other in no cycle, and the first page is drawn without a library.
//   - If the listener requires authentication, so do the files, so that the browser prompts for credentials once.
//
// It must not know anything about the cluster.
package console
