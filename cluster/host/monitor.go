package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/millstream-io/millstream/cluster/app"
	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

const (
	maxMonitorConnections = 256
	// lagTime is how long a scrape waits for the cluster's offsets.
	lagTime = 2 * time.Second
)

// monitor serves metrics and health checks on Config.HTTP. A nil monitor serves and counts nothing.
type monitor struct {
	h        *Host
	metrics  *appmetrics.Metrics
	listener net.Listener
	server   *http.Server
	serving  sync.WaitGroup
	scrapes  sync.RWMutex // read-locked by each scrape, which uses the host's state databases

	mu     sync.Mutex
	failed map[string]bool // applications whose last Run has returned an error
}

// newMonitor opens the listener, if one is configured.
func newMonitor(h *Host) (*monitor, error) {
	if h.c.HTTP == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", h.c.HTTP)
	if err != nil {
		return nil, fault.New(fault.InvalidConfig, "host.Config.HTTP: %w", err).WithHint("give each instance a port of its own, or port 0")
	}
	m := &monitor{h: h, listener: netutil.LimitListener(l, maxMonitorConnections), failed: map[string]bool{}}
	var scrape http.Handler
	m.metrics, scrape = appmetrics.ForJob(m.snapshot)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", scrape)
	mux.Handle("GET /healthz", check(m.unhealthy))
	mux.Handle("GET /readyz", check(m.notReady))
	m.server = &http.Server{
		Handler: mux, ReadTimeout: peerTime, WriteTimeout: 2 * peerTime, IdleTimeout: peerIdle, MaxHeaderBytes: 8 << 10,
		ErrorLog: slog.NewLogLogger(h.c.Logger.Handler(), slog.LevelWarn),
	}
	return m, nil
}

// HTTPAddr is the address on which the host serves metrics and health checks, or "" without Config.HTTP.
func (h *Host) HTTPAddr() string {
	if h.monitor == nil {
		return ""
	}
	return h.monitor.listener.Addr().String()
}

func (m *monitor) serve() {
	if m == nil {
		return
	}
	m.serving.Go(func() {
		if err := m.server.Serve(m.listener); !errors.Is(err, http.ErrServerClosed) {
			m.h.c.Logger.Error("metrics and health checks are not served any more", "err", err)
		}
	})
}

// close returns when no scrape uses the host any more. The host must be closing.
func (m *monitor) close() {
	if m == nil {
		return
	}
	_, _ = m.server.Close(), m.listener.Close() // the server closes the listener only if it has started
	m.scrapes.Lock()
	defer m.scrapes.Unlock()
	m.serving.Wait()
}

func (m *monitor) observer() apphost.Observer {
	if m == nil {
		return apphost.Observer{}
	}
	return apphost.Observer{
		Runs: m.metrics.AppRuns, Task: m.metrics.Task, QueriedRow: m.metrics.QueriedRow, QueriedPage: m.metrics.QueriedPage,
		Moved: m.metrics.TaskMoved, Fenced: m.metrics.TaskFenced,
	}
}

// stateCounts returns the value of statedb.Options.Counts.
func (m *monitor) stateCounts() func(task string) *statedb.Counts {
	if m == nil {
		return nil
	}
	return func(task string) *statedb.Counts { return m.metrics.State(appOf(task)) }
}

// appOf returns the application in the full name of a task.
func appOf(task string) string {
	name, _, _ := strings.Cut(task, "/")
	return name
}

func (m *monitor) snapshot() (s appmetrics.JobSnapshot) {
	m.scrapes.RLock()
	defer m.scrapes.RUnlock()
	ctx, cancel := context.WithTimeout(m.h.closing, lagTime)
	defer cancel()
	if ctx.Err() != nil {
		return s
	}
	s.Apps, s.Lags, s.Calls = m.h.apps.Apps(local), map[string]int64{}, m.h.calls.Stats()
	for _, d := range m.h.states.InMemory() {
		s.States = append(s.States, appmetrics.State{App: appOf(d.Task), Bytes: d.MemTable + d.CacheBytes, AtRest: d.AtRest})
	}
	for _, r := range s.Apps {
		if d, err := m.h.apps.DescribeApp(ctx, local, r.Name, false); err == nil {
			s.Lags[r.Name] = d.LagRecords
		}
	}
	return s
}

// setFailed records whether an application's last Run has failed.
func (m *monitor) setFailed(name string, failed bool) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if delete(m.failed, name); failed {
		m.failed[name] = true
	}
}

// unhealthy lists the problems that do not pass by themselves. It omits the errors, which may quote records.
func (m *monitor) unhealthy() (reasons []string) {
	m.mu.Lock()
	for _, name := range slices.Sorted(maps.Keys(m.failed)) {
		reasons = append(reasons, fmt.Sprintf("application %s has failed", name))
	}
	m.mu.Unlock()
	return append(reasons, m.tasksIn(app.TaskFailed)...)
}

// notReady adds why the instance does not do its share of the work right now.
func (m *monitor) notReady() []string {
	reasons, reports := m.unhealthy(), m.h.apps.Reports()
	if len(reports) == 0 {
		reasons = append(reasons, "no application runs")
	}
	for _, r := range reports {
		if !m.h.apps.Leased(r.Name) {
			reasons = append(reasons, fmt.Sprintf("application %s is not in contact with its group", r.Name))
		}
	}
	return append(reasons, m.tasksIn(app.TaskStarting, app.TaskRestoring, app.TaskRestarting)...)
}

func (m *monitor) tasksIn(states ...app.TaskState) (reasons []string) {
	for _, r := range m.h.apps.Reports() {
		for _, t := range r.Tasks {
			if slices.Contains(states, t.State) {
				reasons = append(reasons, fmt.Sprintf("task %s/%s: %s", r.Name, t.Task, t.State))
			}
		}
	}
	return reasons
}

// check responds with "ok", or with status 503 and one reason on each line.
func check(problems func() []string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if reasons := problems(); len(reasons) > 0 {
			http.Error(w, strings.Join(reasons, "\n"), http.StatusServiceUnavailable)
			return
		}
		_, _ = fmt.Fprintln(w, "ok") // the client has disconnected
	}
}
