package http

import (
	"context"
	"encoding/json"
	"io"
	"net"
	nethttp "net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

// handler is everything that the door serves, on a mux of its own.
func handler(port func() broker.Port, o Options, loopback bool) nethttp.Handler {
	mux, in := nethttp.NewServeMux(), porter{port: port, asks: o.Security.Authenticator != nil}
	if o.Metrics != nil {
		mux.Handle("GET /metrics", in.needs(access.Describe, o.Metrics.ServeHTTP))
	}
	check := func(w nethttp.ResponseWriter, r *nethttp.Request, reasons []string) {
		if in.confides(w, r) {
			report(w, r, len(reasons) == 0, reasons, o.Notes())
		} else {
			report(w, r, len(reasons) == 0, nil, nil)
		}
	}
	mux.HandleFunc("GET /healthz", func(w nethttp.ResponseWriter, r *nethttp.Request) { check(w, r, o.Health()) })
	mux.HandleFunc("GET /readyz", func(w nethttp.ResponseWriter, r *nethttp.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), o.CheckTimeout)
		defer cancel()
		check(w, r, o.Ready(ctx))
	})
	reports(mux, in, o.CheckTimeout)
	if o.Routes != nil {
		o.Routes(mux, in.who)
	}
	// Profiles take time from everybody, and tell of all that the process does.
	p := profiles{allowance: o.WriteTimeout}
	mux.HandleFunc("GET /debug/pprof/{$}", in.needs(access.Alter, p.index))
	mux.HandleFunc("GET /debug/pprof/{name}", in.needs(access.Alter, p.named))
	mux.HandleFunc("GET /debug/pprof/profile", in.needs(access.Alter, p.cpu))
	mux.HandleFunc("GET /debug/pprof/trace", in.needs(access.Alter, p.trace))
	return watched(guarded(mux, loopback || len(o.Hosts) > 0, o.Hosts), o.Observer)
}

// reports tells what the port knows, as JSON.
func reports(mux *nethttp.ServeMux, in porter, timeout time.Duration) {
	serve := func(path string, tell func(context.Context, broker.Port, broker.Who, string) (any, error)) {
		mux.HandleFunc("GET "+path, func(w nethttp.ResponseWriter, r *nethttp.Request) {
			who, err := in.who(w, r)
			p := in.port()
			if err == nil && p == nil {
				err = starting()
			}
			var report any
			if err == nil {
				ctx, cancel := context.WithTimeout(r.Context(), timeout)
				defer cancel()
				report, err = tell(ctx, p, who, r.PathValue("name"))
			}
			if err != nil {
				refuse(w, err)
				return
			}
			document(w, report)
		})
	}
	serve("/damage", func(_ context.Context, p broker.Port, who broker.Who, _ string) (any, error) {
		if err := in.allowed(who, access.Describe); err != nil {
			return nil, err // the port would tell of no damage, which looks like good news
		}
		return p.Damage(who), nil
	})
	serve("/groups/{name}", func(ctx context.Context, p broker.Port, who broker.Who, name string) (any, error) {
		return p.InspectGroup(ctx, who, name)
	})
	serve("/apps", func(_ context.Context, p broker.Port, who broker.Who, _ string) (any, error) {
		return p.Apps(who), nil
	})
	serve("/apps/{name}", func(_ context.Context, p broker.Port, who broker.Who, name string) (any, error) {
		return p.App(who, name)
	})
}

// document answers with JSON that people can read too.
func document(w nethttp.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v)
}

// guarded refuses, if it is strict, requests under a name that is not among hosts: such a name resolves to this machine
// because somebody's page wants a browser here to ask for it (DNS rebinding).
func guarded(next nethttp.Handler, strict bool, hosts []string) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		if strict && !ownHost(r.Host, hosts) {
			nethttp.Error(w, "host "+strconv.Quote(r.Host)+" is not served: "+
				"ask for localhost or an address, or add the name to the setting http.hosts", nethttp.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// ownHost reports whether a Host header names an address, localhost or one of hosts. HTTP/1.0 clients send none.
func ownHost(hostport string, hosts []string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	is := func(name string) bool { return strings.EqualFold(host, name) }
	return host == "" || is("localhost") || net.ParseIP(host) != nil || slices.ContainsFunc(hosts, is)
}

// report answers a check: 200 where all is fine, else 503 with the reasons, one a line, or as
// JSON to those who ask for it. Notes follow in either case.
func report(w nethttp.ResponseWriter, r *nethttp.Request, fine bool, reasons, notes []string) {
	status, word := nethttp.StatusOK, "ok"
	if !fine {
		status, word = nethttp.StatusServiceUnavailable, "unavailable"
	}
	if strings.Contains(r.Header.Get("Accept"), "application/json") {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(struct {
			Status  string   `json:"status"`
			Reasons []string `json:"reasons,omitempty"`
			Notes   []string `json:"notes,omitempty"`
		}{word, reasons, notes})
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	lines := reasons
	if len(reasons) == 0 {
		lines = []string{word}
	}
	for _, n := range notes {
		lines = append(slices.Clip(lines), "note: "+n)
	}
	_, _ = io.WriteString(w, strings.Join(lines, "\n")+"\n")
}

// watched tells the observer of each answer.
func watched(next nethttp.Handler, o Observer) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		began := time.Now()
		n := &noted{ResponseWriter: w, status: nethttp.StatusOK}
		defer func() { o.Answered(route(r.Pattern), n.status, time.Since(began)) }()
		next.ServeHTTP(n, r)
	})
}

// route is the path of a mux pattern.
func route(pattern string) string {
	if _, path, ok := strings.Cut(pattern, " "); ok {
		return strings.TrimSuffix(path, "{$}")
	}
	return "other"
}

// noted remembers the status of an answer.
type noted struct {
	nethttp.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (n *noted) WriteHeader(status int) {
	n.status = status
	n.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController find the connection.
func (n *noted) Unwrap() nethttp.ResponseWriter { return n.ResponseWriter }
