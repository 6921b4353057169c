//go:build node || integration

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/backoff"
)

// probedNode is a node with all listeners, which it probes often.
type probedNode struct {
	*Member
	t *testing.T

	mu  sync.Mutex
	log bytes.Buffer
}

func startProbed(t *testing.T, adjust func(*Config)) *probedNode {
	n := &probedNode{t: t}
	supplied, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := Config{
		Kafka: ":0", GRPC: ":0", NATSListener: supplied, HTTP: ":0", Postgres: ":0", SQL: &statements.Config{},
		KafkaListeners: []NamedListener{{Name: "outside", Address: ":0"}},
		Logger:         slog.New(slog.NewTextHandler(n, nil)), probeInterval: 10 * time.Millisecond,
	}
	adjust(&c)
	n.Member = startWatched(t, c)
	return n
}

func (n *probedNode) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(line)
}

// logged returns the log since the node became ready.
func (n *probedNode) logged() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, since, _ := strings.Cut(n.log.String(), "member ready")
	_, since, _ = strings.Cut(since, "\n")
	return since
}

func (n *probedNode) scrape() string {
	w := httptest.NewRecorder()
	n.MetricsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

func (n *probedNode) await(what string, fact func() bool) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), watchLimit)
	defer cancel()
	for !fact() {
		if backoff.Sleep(ctx, 5*time.Millisecond) != nil {
			n.t.Fatalf("waited for %s: %+v\n%s", what, n.probes.Statuses(), n.logged())
		}
	}
}

// serverTLS writes a certificate that does not name the node's address, and its authority as that of the clients.
func serverTLS(t *testing.T) TLS {
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Server("node.test")
	dir := t.TempDir()
	files := TLS{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), ClientCA: filepath.Join(dir, "ca")}
	err = errors.Join(err, os.WriteFile(files.Cert, pair.Cert, 0o600), os.WriteFile(files.Key, pair.Key, 0o600),
		os.WriteFile(files.ClientCA, authority.Pair().Cert, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// traces matches the metrics that would show a probe as a client that has failed, or has authenticated.
var traces = regexp.MustCompile(`(?m)^millstream_(security_(logins|turned|denied|throttle)\w*(\{.*\})?|` +
	`\w+_closed_connections_total\{cause="(malformed|timeout|login|limit|slow|panic)"\}) [1-9].*$`)

// Goal: every listener answers its probe with any kind of security, and nothing shows that. Method: several rounds on real sockets, and a
// look at the log, the metrics and the topics; as the control, a client that speaks nonsense leaves its traces.
func TestProbesPassQuietly(t *testing.T) {
	files := serverTLS(t)
	for name, security := range map[string]Security{
		"plain": {}, "passwords": {AdminPassword: "a long password"}, "TLS": {TLS: TLS{Cert: files.Cert, Key: files.Key}},
		"client certificates": {TLS: files},
	} {
		t.Run(name, func(t *testing.T) {
			n := startProbed(t, func(c *Config) { c.Security = security })
			n.await("five answers of six listeners", func() bool {
				return len(slices.DeleteFunc(slices.Clone(n.probes.Statuses()), func(s probe.Status) bool { return s.Answered < 5 })) == 6
			})
			noise := func() (found []string) {
				for line := range strings.Lines(n.logged()) {
					if strings.Contains(line, "remote=") || strings.Contains(line, "probe") || strings.Contains(line, "lib=") {
						found = append(found, line)
					}
				}
				return append(found, traces.FindAllString(n.scrape(), -1)...)
			}
			topics := slices.DeleteFunc(slices.Collect(maps.Keys(n.table.Load().Topics)), func(name string) bool { return name == "__audit" })
			if found := noise(); len(found) > 0 || len(topics) > 0 || len(n.status.Unready(t.Context())) > 0 {
				t.Errorf("traces %q, topics %v, unready %v", found, topics, n.status.Unready(t.Context()))
			}
			stranger, err := net.Dial("tcp", n.KafkaAddr())
			if err == nil {
				_, err = stranger.Write([]byte{0x16, 3, 1, 0, 1, 0xff, 0xff, 0xff, 0xff})
				err = errors.Join(err, stranger.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
			n.await("the traces of a client", func() bool { return len(noise()) > 0 })
		})
	}
}

// Goal: a node that does not serve fails readiness and the cluster's health, but not /healthz; the log and a metric say so; and it is over
// with its cause. Method: one client waits for memory that another holds; then the embedding program closes its listener.
func TestUnservedClientsFailReadiness(t *testing.T) {
	n := startProbed(t, func(*Config) {})
	expect := func(name, cause string) {
		t.Helper()
		n.await(cause, func() bool { return len(n.probes.Problems()) > 0 })
		if code, text := ask(t, n.HTTPAddr(), "/readyz"); code != 503 || !strings.Contains(text, cause) || !strings.Contains(text, "remedy: ") {
			t.Errorf("/readyz: %d %s", code, text)
		}
		if code, text := ask(t, n.HTTPAddr(), "/healthz"); code != http.StatusOK {
			t.Errorf("/healthz: %d %s", code, text)
		}
		state, err := n.Client().ClusterState(t.Context())
		found := func(c client.HealthCheck) bool {
			return c.Level == 2 && strings.Contains(c.Says, cause) && c.Remedy != ""
		}
		if err != nil || !slices.ContainsFunc(state.Checks, found) {
			t.Errorf("health: %+v, %v", state.Checks, err)
		}
		if series := fmt.Sprintf("millstream_member_probe_failing{probe=%q} 1", name); !strings.Contains(n.scrape(), series) {
			t.Errorf("no %s", series)
		}
	}
	holder, waiter := n.memory.Requests.Account("User:holder"), n.memory.Requests.Account("User:waiter")
	holder.Force(n.memory.Requests.Limit())
	var waiting sync.WaitGroup
	waiting.Go(func() { waiter.Take(t.Context().Done(), 1<<20) })
	expect("memory/requests", "User:holder holds the most")
	holder.Release()
	waiting.Wait()
	waiter.Release()
	n.await("readiness", func() bool { return len(n.status.Unready(t.Context())) == 0 })
	if log := n.logged(); strings.Count(log, "clients are not served") != 1 || strings.Count(log, "clients are served again") != 1 {
		t.Errorf("the log:\n%s", log)
	}

	if err := n.config.NATSListener.Close(); err != nil {
		t.Fatal(err)
	}
	expect("nats", "the NATS listener on "+n.NATSAddr())
}

// Goal: a certificate that is not valid now is one line of the cluster's health and one note for doctor, the node starts and stays ready,
// and new files end it. Method: all listeners start with an expired certificate, then get a future one, then a valid one.
func TestInvalidCertificateFailsHealth(t *testing.T) {
	const year = 365 * 24 * time.Hour
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	files := serverTLS(t)
	issue := func(from, until time.Duration) {
		pair, err := authority.Between(time.Now().Add(from), time.Now().Add(until)).Server("127.0.0.1", "localhost")
		if err := errors.Join(err, os.WriteFile(files.Cert, pair.Cert, 0o600), os.WriteFile(files.Key, pair.Key, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	issue(-year, -time.Hour)
	n := startProbed(t, func(c *Config) { c.Security.TLS = TLS{Cert: files.Cert, Key: files.Key} })
	expect := func(lines int, cause string) {
		t.Helper()
		n.ReloadCertificates()
		n.await("readiness", func() bool { return len(n.status.Unready(t.Context())) == 0 })
		state, err := n.Client().ClusterState(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		found := slices.DeleteFunc(state.Checks, func(c client.HealthCheck) bool { return c.Name != "certificates" })
		if len(found) != lines || lines > 0 && (found[0].Level != 2 || !strings.Contains(found[0].Says, cause)) {
			t.Errorf("%s: health has %+v", cause, found)
		}
		if notes := strings.Join(n.listeners.SecurityNotes(), "\n"); strings.Count(notes, cause) != lines {
			t.Errorf("%s: the notes are %q", cause, notes)
		}
	}
	expect(1, " expired ")
	issue(time.Hour, year)
	expect(1, "is not valid before")
	issue(-time.Hour, year)
	expect(0, "is not valid before")
}
