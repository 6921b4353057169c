// Package console serves the page that shows a cluster in a browser. The page is the folder page as it stands: ES modules and
// CSS that nothing builds. It asks the routes of the HTTP door like any other client.
//
//	GET /                 the page, to browsers; others get what they got before
//	GET /console/FILE     its modules, style and icon
//
//	main.js (address → page) → a page (flow.js, topics.js, …: what is known → elements) → dom.js (changes what differs)
//	live.js (the feed) and api.js (requests) tell what is known; parts.js, dialog.js, graph.js and chart.js are shared by pages
//
// Invariants:
//   - The page asks no other host, and runs no script but its own files: its content security policy forbids both.
//   - Users' text becomes text nodes. No module parses markup, and the policy has the browser refuse any that would.
//   - Where the door asks for a login, the files need one too, so that the browser asks for it once.
//
// It must not know anything of the cluster.
package console
