// Package http is the door for operators: metrics, health, readiness and profiles over HTTP. Its own routes change nothing;
// those of package rest are added by Options.Routes.
//
//	listener (at most so many connections) → net/http server (timeouts, header limit) → host check → own mux:
//	  GET /metrics        what the member counts, as Prometheus reads it
//	  GET /healthz        200 while the member can do its work, else 503 and why
//	  GET /readyz         200 once it answers for all that lives on it, else 503 and why
//	  GET /damage         what of the log is damaged, as JSON
//	  GET /groups/NAME    a consumer group that this member coordinates, and why it rebalanced, as JSON
//	  GET /apps           the applications that this member runs, and their tasks, as JSON
//	  GET /apps/NAME      one of them
//	  GET /debug/pprof/   profiles of the whole process
//
// Damage, groups and applications are asked for at broker.Port, with who asks. A member that starts has none yet: these
// paths say so with 503, all others answer.
//
// Where the door asks for a login, the two checks answer everybody, with reasons only for who may describe the cluster. Metrics
// and damage need that right, and profiles the one to alter it. While the member starts, only super users have any.
//
// Invariants:
//   - Nothing is registered on http.DefaultServeMux: the program that embeds a member may serve that to anybody.
//     net/http/pprof does so when it is imported, therefore the profiles are written by runtime/pprof here.
//   - A client that is slow, silent or one too many costs its own connection only.
//   - On a loopback listener without TLS a request must name the host by address or as localhost, so that a page in a browser
//     cannot reach it under a name of its own. Options.Hosts adds names, and has every listener check them.
//   - Serve returns after every goroutine that it started.
//
// It must not decide what healthy or ready means: it is told.
package http
