//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

const oldSecret, newSecret = "old-marker-0123456789", "new-marker-0123456789"

// searchableLog is a log that tests can search while it is written.
type searchableLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *searchableLog) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(b)
}

func (s *searchableLog) count(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(s.text.String(), text)
}

func (s *searchableLog) logger() *slog.Logger { return slog.New(slog.NewTextHandler(s, nil)) }

// secretNodes are nodes on real sockets, each with a file of secrets and a log of its own.
type secretNodes struct {
	t       *testing.T
	ctx     context.Context
	members []*Member
	logs    []*searchableLog
}

func (k *secretNodes) until(what string, fact func() bool) {
	k.t.Helper()
	for !fact() {
		select {
		case <-time.After(2 * time.Millisecond):
		case <-k.ctx.Done():
			k.t.Fatalf("%s did not come", what)
		}
	}
}

func writeSecrets(t *testing.T, file string, secrets ...string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(file+".new", []byte(strings.Join(secrets, "\n")), 0o600), os.Rename(file+".new", file)); err != nil {
		t.Fatal(err)
	}
}

func (k *secretNodes) add() {
	log, file := &searchableLog{}, filepath.Join(k.t.TempDir(), "secrets")
	writeSecrets(k.t, file, oldSecret)
	c := Config{Link: "127.0.0.1:0", ClusterSecretFile: file, Logger: log.logger(), network: network{secretFileEvery: 10 * time.Millisecond}}
	if len(k.members) > 0 {
		c.Join = []string{k.members[0].LinkAddr().String()}
	}
	m, err := Start(k.ctx, c)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { _ = m.Close() })
	k.members, k.logs = append(k.members, m), append(k.logs, log)
}

// setSecrets returns when a node has taken the secrets.
func (k *secretNodes) setSecrets(n int, secrets ...string) {
	before := k.logs[n].count("cluster secrets changed")
	writeSecrets(k.t, k.members[n].config.ClusterSecretFile, secrets...)
	k.until("the change of secrets", func() bool { return k.logs[n].count("cluster secrets changed") > before })
}

// Goal: the cluster secret is changed in three steps without a failed write; then the connections of the old one have ended, and
// a node that has only that one is rejected. Method: three nodes over TCP, which all produce meanwhile and take each step one
// after the other.
func TestClusterSecretChanges(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	k := &secretNodes{t: t, ctx: ctx}
	for range 3 {
		k.add()
	}
	k.until("a topic", func() bool {
		_, err := k.members[0].Client().CreateTopic(ctx, client.NewTopic{Name: "t", Partitions: 1, Replicas: 3})
		return err == nil || errors.Is(err, fault.TopicAlreadyExists)
	})
	var written [3]atomic.Int64
	var load sync.WaitGroup
	var over atomic.Bool
	stop := func() { over.Store(true); load.Wait() }
	defer stop()
	for n, m := range k.members {
		k.until("the news of the topic", func() bool { return m.table.Load().Topics["t"] != nil })
		load.Go(func() {
			for ; !over.Load(); written[n].Add(1) {
				name := fmt.Append(nil, n, "-", written[n].Load())
				if _, err := m.Client().Produce(ctx, client.Record{Topic: "t", Key: name, Value: name}); err != nil {
					t.Errorf("a write at node %d: %v", m.ID(), err)
					cancel()
					return
				}
			}
		})
	}
	for _, step := range [][]string{{oldSecret, newSecret}, {newSecret, oldSecret}, {newSecret}} {
		for n := range k.members {
			k.setSecrets(n, step...)
			for i := range written {
				before := written[i].Load()
				k.until("more writes", func() bool { return written[i].Load() > before+1 })
			}
		}
	}
	stop()
	total := int(written[0].Load() + written[1].Load() + written[2].Load())
	if got := readAll(ctx, t, k.members[1].Client(), "t", 1, total); len(got) != total {
		t.Errorf("%d records of %d", len(got), total)
	}
	if k.logs[0].count("connections_ended=0") != 2 {
		t.Error("the removal of the old secret has ended no connection, or another step has")
	}

	k.setSecrets(2, oldSecret)
	k.until("the refusal", func() bool { return k.logs[2].count("cluster secret: give all nodes the same") > 0 })
	for _, log := range k.logs {
		if log.count("-marker-") > 0 {
			t.Error("a secret is in the log")
		}
	}
}

// Goal: a node does not start without its file of secrets, nor with a secret beside it. Method: both.
func TestSecretFileIsRequired(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secrets")
	c := Config{Link: "127.0.0.1:0", ClusterSecretFile: file}
	if _, err := Start(t.Context(), c); fault.CodeOf(err) != fault.InvalidConfig {
		t.Errorf("a start without the file: %v", err)
	}
	c.ClusterSecret = oldSecret
	if c.Validate() == nil {
		t.Error("a secret beside the file is taken")
	}
}
