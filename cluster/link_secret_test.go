//go:build node || integration

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/link"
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

// Goal: a file that is broken, gone or half written leaves the secrets as they were, and says so once. Method: look by hand.
func TestSecretFileBreaks(t *testing.T) {
	log, file := &searchableLog{}, filepath.Join(t.TempDir(), "secrets")
	c := Config{Link: "127.0.0.1:0", ClusterSecretFile: file}
	if _, err := Start(t.Context(), c); fault.CodeOf(err) != fault.InvalidConfig {
		t.Errorf("a start without the file: %v", err)
	}
	c.ClusterSecret = oldSecret
	if c.Validate() == nil {
		t.Error("a secret beside the file is taken")
	}
	ring, err := link.NewSecrets([]byte(oldSecret))
	if err != nil {
		t.Fatal(err)
	}
	f := &secretFile{name: file, logger: log.logger(), ring: ring, taken: [][]byte{[]byte(oldSecret)}}
	f.look()
	for i, c := range []struct {
		text, taken     string
		warnings, notes int
	}{
		{"a-marker-", oldSecret, 2, 1}, {"a-marker-", oldSecret, 2, 1}, {"", oldSecret, 3, 1}, {oldSecret, oldSecret, 3, 0},
		{newSecret[:17], oldSecret, 3, 0}, {newSecret, oldSecret, 3, 0}, {newSecret, newSecret, 3, 0},
	} {
		writeSecrets(t, file, c.text)
		if f.look(); string(f.taken[0]) != c.taken || log.count("WARN") != c.warnings || len(f.notes()) != c.notes || log.count("-marker-") > 0 {
			t.Errorf("look %d: %s, notes %q, log %s", i, f.taken, f.notes(), &log.text)
		}
	}
	if _, err := readSecrets(t.TempDir()); err == nil {
		t.Error("a directory is read")
	}
}

// Goal: the secrets of a file are the same whichever editor wrote it, and what could be taken wrongly is rejected without being
// shown. Method: seeded ways to write two secrets, and examples.
func TestParseSecrets(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	some := func(of ...string) string { return of[rng.IntN(len(of))] }
	for range 200 {
		text := some("", "\ufeff") + some("", " ", "\r\n") + oldSecret + some("\n", "\r", "\r\n", " \t\n\n", "\n\ufeff") +
			newSecret + some("", "\n", "\r\n \r\n")
		if got, err := parseSecrets([]byte(text)); err != nil || fmt.Sprintf("%s", got) != "["+oldSecret+" "+newSecret+"]" {
			t.Fatalf("%q: %q, %v", text, got, err)
		}
	}
	byPowerShell := "\xff\xfe" + strings.Join(strings.Split(oldSecret+"\r\n", ""), "\x00") + "\x00"
	if got, err := parseSecrets([]byte(byPowerShell)); err != nil || string(got[0]) != oldSecret {
		t.Errorf("UTF-16: %q, %v", got, err)
	}
	for _, text := range []string{
		"", "\n \n", "a-marker-", "#" + oldSecret, oldSecret + "\t" + newSecret, "\xff\xfe" + oldSecret, oldSecret + "\x00",
		"\xff" + oldSecret, byPowerShell + newSecret, byPowerShell + newSecret + "\n", // one of these two has an even length
		strings.Repeat(oldSecret+"\n", link.MaxSecrets+1),
	} {
		if _, err := parseSecrets([]byte(text)); err == nil || strings.Contains(err.Error(), "marker") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Goal: no file crashes its reader, and what it takes the link takes. Method: fuzz.
func FuzzSecretFile(f *testing.F) {
	f.Add([]byte("\ufeff" + oldSecret + "\r\n\r\n" + newSecret))
	f.Fuzz(func(t *testing.T, text []byte) {
		secrets, err := parseSecrets(text)
		if err != nil {
			return
		}
		if _, err := link.NewSecrets(secrets...); err != nil || bytes.ContainsAny(slices.Concat(secrets...), "\r\n") {
			t.Errorf("%q: %v", secrets, err)
		}
	})
}
