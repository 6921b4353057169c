//go:build integration

package connect

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/capturing"
	"github.com/millstream-io/millstream/tests/servers"
)

// captureUnderKills has two connectors capture a table whose writers' transactions overlap, and are open when the connectors are
// created. One has soon read its snapshot, and is killed in the log. The other reads through a throttling proxy, and is killed in
// its snapshot.
func captureUnderKills(t *testing.T, w *world, db *servers.Database, name, space string, own settings) {
	db.Exec(t, "CREATE TABLE items (id bigint PRIMARY KEY, version int, filler varchar(200) DEFAULT '"+strings.Repeat("x", 200)+"')")
	seed := rand.Uint64()
	load := capturing.NewLoad(t, db, "items", capturing.NumberKey, min(4000*max(*kills, 1), 60_000), seed)
	step := func(int) {
		if err := load.Step(); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 8 {
		step(i)
	}
	narrowPort, widen := narrowPipe(t, db.Address)
	var connectors []settings
	for name, port := range map[string]string{name + "-log": db.Port, name + "-snapshot": narrowPort} {
		c := settings{
			"name": name, "topic.prefix": name, "database.hostname": "127.0.0.1", "database.port": port, "database.user": db.User,
			"database.password": servers.DatabasePassword,
		}
		maps.Copy(c, own)
		connectors = append(connectors, c)
	}
	w.underKills(t, step, connectors...)
	widen()
	table := load.End(t)
	for _, c := range connectors {
		var faults []string
		var records []*kgo.Record
		var lacking int
		await(t, func() bool {
			records = w.records(t, c["name"]+"."+space+".items", len(table))
			faults, lacking = capturing.Faults(changesOf(t, records), table)
			return len(faults) > 0 || lacking == 0
		}, "%s to have all rows", c["name"])
		if t.Logf("%s: %d records, the rows of the snapshot from %d views", c["name"], len(records), views(records)); len(faults) > 0 {
			t.Errorf("%s, seed %d: %q", c["name"], seed, faults)
		}
	}
}

func changesOf(t *testing.T, records []*kgo.Record) (changes []capturing.Change) {
	t.Helper()
	for _, r := range records {
		var key struct{ ID int64 }
		var value struct {
			Op    string
			After struct{ Version int }
		}
		if json.Unmarshal(r.Key, &key) != nil || r.Value != nil && json.Unmarshal(r.Value, &value) != nil {
			t.Fatalf("%s has the record %s %s", r.Topic, r.Key, r.Value)
		}
		changes = append(changes, capturing.Change{Key: fmt.Sprint(key.ID), Op: value.Op, Version: value.After.Version})
	}
	return changes
}

// views counts the sequences, other than the log, that records say they are from.
func views(records []*kgo.Record) int {
	seen := map[string]bool{}
	for _, r := range records {
		for _, h := range r.Headers {
			if where, _, _ := bytes.Cut(h.Value, []byte("@")); bytes.Contains(where, []byte(":table/")) {
				seen[string(where)] = true
			}
		}
	}
	return len(seen)
}

// narrowPipe is a throttling proxy for a server on loopback. Until widen is called, each connection receives less than a megabyte
// a second.
func narrowPipe(t *testing.T, to string) (port string, widen func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	wide := make(chan struct{})
	var running sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); running.Wait() })
	carry := func(client, server net.Conn) {
		defer func() { _, _ = client.Close(), server.Close() }()
		running.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
		defer context.AfterFunc(t.Context(), func() { _, _ = client.Close(), server.Close() })()
		for {
			if _, err := io.CopyN(client, server, 16<<10); err != nil {
				return
			}
			select {
			case <-wide:
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", to); err == nil {
				running.Go(func() { carry(client, server) })
			} else {
				_ = client.Close()
			}
		}
	})
	_, port, _ = net.SplitHostPort(listener.Addr().String())
	return port, func() { close(wide) }
}
