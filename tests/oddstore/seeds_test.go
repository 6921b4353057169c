//go:build integration

package oddstore

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

var (
	binary    = flag.String("binary", "", "the program to test, in place of this checkout's")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "how many seeds run")
	rounds    = flag.Int("rounds", 2, "how many rounds a seed has at least")
)

const (
	limit       = 2 * time.Minute
	extraRounds = 12 // for the events that chance has left out
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

// event is an odd response, an operation or an effect of one.
type event string

// tally counts events. It is safe for concurrent use.
type tally struct {
	mu     sync.Mutex
	counts map[event]int
}

func (t *tally) add(e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[e]++
}

func (t *tally) has(e event) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[e] > 0
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprint(t.counts)
}

// missing returns the events that every seed must have, and that have not occurred.
func (t *tally) missing() []event {
	required := []event{
		errorAs200, htmlAs200, slowDown, gatewayTimeout, noResponse, shortPage, repeatedPage, falseLastPage, archivedListing,
		tieredWrite, tieredRead, tieredDelete, backupDelete, trim, expiry, nodeRestore, topicRestore,
	}
	for _, o := range operations {
		required = append(required, o.goal)
	}
	return slices.DeleteFunc(required, t.has)
}

// Goal: odd responses and kills cost no backup and no record. Method: the rounds of the package comment, until every event has occurred.
func TestSeeds(t *testing.T) { runSeeds(t, false) }

// Goal: the same holds with encryption, and no record is uploaded in plain text. Method: the same, with a key.
func TestEncryptedSeeds(t *testing.T) { runSeeds(t, true) }

func runSeeds(t *testing.T, encrypted bool) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSeed(t, seed, encrypted) })
	}
}

func runSeed(t *testing.T, seed uint64, encrypted bool) {
	w := newWorld(t, seed, encrypted)
	defer t.Log(w.seen)
	w.begin()
	for round := 0; round < *rounds || len(w.seen.missing()) > 0; round++ {
		if round == *rounds+extraRounds {
			t.Fatalf("these have never occurred: %q", w.seen.missing())
		}
		due := slices.DeleteFunc(slices.Clone(operations), func(o operation) bool { return w.seen.has(o.goal) })
		if round < *rounds || len(due) == 0 {
			due = operations
		}
		w.round(due)
	}
	w.check(w.checkRestore(w.normalBackup()))
	if w.seen.has(plainUpload) == encrypted {
		t.Errorf("%s: %v, with encryption: %v", plainUpload, encrypted, encrypted)
	}
}

// begin makes remote records and a backup of them, and returns its id.
func (w *world) begin() string {
	w.write(10)
	w.awaitRelease(0)
	return w.normalBackup()
}

func (w *world) normalBackup() string {
	id := w.backup("backup with normal responses", nobody)
	if id == "" {
		w.t.Fatal("a backup has failed although the store responds normally")
	}
	return id
}

func (w *world) round(due []operation) {
	written := min(len(w.model[history][0].records), len(w.model[history][1].records))
	for _, i := range w.random.Perm(len(due)) {
		w.t.Logf("%s %s", time.Now().Format("15:04:05.0"), due[i].goal)
		w.proxy.setOdd(true)
		w.write(1)
		due[i].run(w)
		w.proxy.setOdd(false)
		w.proxy.setArchived(nil)
		w.check(w.checkBackups()) // at once, because the next backup would upload what is missing
		w.proxy.expireLeases("")
	}
	w.awaitRelease(int64(written))
	w.check(w.checkCluster())
	for _, id := range w.storedBackups() {
		w.check(w.checkRestore(id))
	}
	starts, err := listOffsets(w.t.Context(), w.client, expiring, earliest)
	if w.check(err); slices.Min(starts[:]) > 0 {
		w.seen.add(expiry)
	}
}

// Goal: each check finds the loss that it is there for. Method: change the model, and delete objects behind the cluster's back.
func TestNegativeControls(t *testing.T) {
	w := newWorld(t, *firstSeed, false)
	id := w.begin()
	finds := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	remove := func(keys ...string) {
		for _, key := range keys {
			w.check(w.bucket.Delete(t.Context(), key))
		}
	}
	w.check(w.checkBackups())
	w.check(w.checkCluster())
	if !slices.Contains(w.seen.missing(), errorAs200) {
		t.Error("an odd response was counted although there was none")
	}

	records := w.model[history][0].records
	end := int64(len(records))
	finds(w.model.now().compare(history, 0, observedLog{start: 1, end: end}), "starts at 1")
	finds(w.model.now().compare(history, 0, observedLog{end: end - 1}), "ends at")
	finds(w.model.now().compare(history, 0, observedLog{end: end, records: map[int64]*kgo.Record{0: records[0]}}), "offset 1 is missing")
	records[3].Value[500] ^= 1
	finds(w.checkRestore(id), "history/0: offset 3 differs")
	records[3].Value[500] ^= 1

	segment := pick(w.random, w.keys(backupSegments))
	remove(segment)
	finds(w.checkBackups(), segment)
	remove(w.keys(manifests)...)
	finds(w.checkBackups(), "is gone")
	remove(w.keys(tieredObjects)...)
	finds(w.checkCluster(), "CORRUPT_MESSAGE")
}
