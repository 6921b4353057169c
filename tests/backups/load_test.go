//go:build integration

package backups

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// Goal: a backup under load, with a node killed in the middle and a failing store, restores on one node and on three with whole
// transactions, exact SQL sums, and a group that skips nothing. Method: the binary and SeaweedFS; the proxy kills the node at an
// upload. TestCut has the controls of the audit.
func TestUnderLoad(t *testing.T) {
	t.Parallel()
	proxy := seaweedfs.Shared(t).Proxy(t)
	url := proxy.NewURL()
	c := newProcesses(t, proxy.S3, "--backup-url", url)
	c.Found()
	b := openBank(t, c.Brokers())
	createTopic(t, c.Brokers(), "copies", partitions)
	stopCopier := copyCredits(t, c.Brokers())
	run(t, proxy.S3, "sql", "--http", c.Servers[0].HTTP(), "-e", `SET 'auto.offset.reset' = 'earliest';
		CREATE STREAM credits (account INT, amount BIGINT) WITH (KAFKA_TOPIC = 'credits', VALUE_FORMAT = 'JSON');
		CREATE TABLE totals AS SELECT account, sum(amount) AS total FROM credits GROUP BY account`)
	clustertest.Await(t, "sums and copies", func() bool {
		return len(totals(t, proxy.S3, c.Servers[0])) > 0 && len(committed(t, c.Brokers(), "copier", "credits")) == partitions
	})
	run(t, proxy.S3, "backup", "create", "--http", c.Servers[0].HTTP())

	acknowledged := b.awaitMore(t)
	faults, kill := seaweedfs.EveryNth(7, seaweedfs.SlowDown, seaweedfs.ShortBody, seaweedfs.DropResponse), sync.OnceFunc(c.Servers[2].Kill)
	proxy.SetDelay(2 * time.Millisecond)
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/data/") {
			kill()
		}
		return faults(r)
	})
	if out := run(t, proxy.S3, "backup", "create", url, "--http", c.Servers[0].HTTP()); !strings.Contains(out, "retrying") {
		t.Fatalf("the backup has not noticed the death of a node:\n%s", out)
	}
	b.awaitMore(t)
	b.stop()
	stopCopier()
	c.Servers[0].Kill()
	c.Servers[1].Kill()
	run(t, proxy.S3, "backup", "prune", url, "--keep", "1")
	run(t, proxy.S3, "backup", "verify", url)

	t.Run("one node", func(t *testing.T) {
		dir := t.TempDir()
		run(t, proxy.S3, "backup", "restore", url, "--data", dir)
		checkBank(t, proxy.S3, harness.StartServer(t, dir), acknowledged)
	})
	t.Run("three nodes", func(t *testing.T) {
		c := newProcesses(t, proxy.S3)
		var told []string
		for i, dir := range c.Dirs {
			args := []string{"backup", "restore", url, "--data", dir, "--nodes", strings.Join(c.Link[:], ","), "--node", fmt.Sprint(i + 1)}
			out := run(t, proxy.S3, append(args, told...)...)
			told = append(told, strings.Fields(regexp.MustCompile(`--id \S+ --cluster-id \S+`).FindString(out))...)
		}
		c.Found()
		c.Servers[0].Kill() // the replicas are complete from the start
		checkBank(t, proxy.S3, c.Servers[1], acknowledged)
	})
}

func checkBank(t *testing.T, s3 seaweedfs.S3, node *harness.Server, acknowledged [tellers]int64) {
	brokers := node.Kafka()
	if faults := audit(t, brokers, acknowledged); len(faults) > 0 {
		t.Fatal(faults)
	}
	pending, orphans := uncopied(t, brokers)
	offsets := committed(t, brokers, "copier", "credits")
	skipped := slices.ContainsFunc(pending, func(r *kgo.Record) bool { return r.Offset < offsets[r.Partition].At })
	if skipped || orphans > 0 || len(offsets) != partitions {
		t.Fatalf("the group at %v skips credits: %t; %d copies have no credit", offsets, skipped, orphans)
	}
	teller := dialTeller(t, brokers, 0)
	for n := range int64(20) {
		check(t, new(bank).transfer(within(t), teller, posting{N: 1e9 + n, Amount: 7}))
	}
	defer copyCredits(t, brokers)()
	clustertest.Await(t, "a copy of every credit", func() bool {
		pending, _ := uncopied(t, brokers)
		return len(pending) == 0
	})
	want := map[int32]int64{}
	for _, r := range read(t, brokers, "credits") {
		var p posting
		check(t, json.Unmarshal(r.Value, &p))
		want[p.Account] += p.Amount
	}
	clustertest.Await(t, fmt.Sprint("the sums ", want), func() bool { return maps.Equal(totals(t, s3, node), want) })
}

func totals(t *testing.T, s3 seaweedfs.S3, node *harness.Server) map[int32]int64 {
	out, _ := command(t, s3, "sql", "--http", node.HTTP(), "--output", "json", "-e", "SELECT * FROM totals").Output() // it may be starting
	sums := map[int32]int64{}
	for line := range bytes.Lines(out) {
		var row struct {
			Account int32
			Total   int64
		}
		check(t, json.Unmarshal(line, &row))
		sums[row.Account] = row.Total
	}
	return sums
}
