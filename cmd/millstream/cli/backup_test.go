//go:build node || integration

package cli

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: the JSON of backups stays, and mistakes have their exit codes. Method: a node with a folder; ids and times are masked.
func TestBackupCommands(t *testing.T) {
	dir := t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", Backup: backup.Config{URL: dir}})
	do := func(code int, args ...string) outcome {
		return commandLine(t, "", nil, append([]string{"backup"}, args...)...).must(t, code)
	}
	do(exitNotFound, "verify", dir).says(t, "no complete backup")
	printed := do(exitOK, "create", "--http", m.HTTPAddr(), "--output", "json").stdout + do(exitOK, "ls", dir, "--output", "json").stdout
	golden(t, "backup.txt", regexp.MustCompile(`: "[^"]+"`).ReplaceAllString(printed, `: "…"`))
	do(exitNotFound, "restore", "--topic", "none", "--http", m.HTTPAddr()).says(t, `no topic "none"`)
	for _, option := range []string{"--key-file=keys", "--allow-plaintext"} {
		do(exitUsage, "restore", "--topic", "none", option, "--http", m.HTTPAddr()).says(t, "their own keys")
	}
	do(exitUsage, "restore", dir).says(t, "--data", "--topic")
	printed = do(exitOK, "prune", "../../../tests/stored/testdata/backups/losses", "--keep", "1", "--dry-run").stdout
	if !regexp.MustCompile(`(?s)would delete backup.*kept backup .* lost records.*acknowledge.*take a backup`).MatchString(printed) {
		t.Error(printed)
	}

	if _, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "logs-1", Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	create := []string{"create", "--http", m.HTTPAddr(), "--allow-partial", "--exclude"}
	do(exitOK, append(create, "logs-*")...).says(t, "lacks logs-1/0: all records (excluded)")
	do(exitUsage, append(create, "[")...).says(t, "no pattern")
	do(exitUsage, append(create, "__consumer_offsets")...).says(t, "cannot be left out")
	printed = do(exitOK, "prune", dir, "--keep", "1").stdout + do(exitOK, "ls", dir).stdout + do(exitOK, "verify", dir).stdout
	if !regexp.MustCompile(`(?s)\scomplete.*\spartial.* is partial`).MatchString(printed) {
		t.Error(printed)
	}

	if _, err := m.Client().Produce(t.Context(), client.Record{Topic: "logs-1"}); err != nil {
		t.Fatal(err)
	}
	do(exitOK, "create", "--http", m.HTTPAddr())
	if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
	do(exitOK, "ls", dir).says(t, "cannot be used")
}

// Goal: topics can be listed while one is withheld, and the hints for one that the backup lacks lead to a way out. Method: follow them.
func TestTopicExcludedFromBackup(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	var m *cluster.Member
	start := func(data string) {
		c := cluster.Config{DataDir: data, HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0", Backup: backup.Config{URL: dir}}
		m = clustertest.Start(t, c)
	}
	do := func(code int, args ...string) outcome { return commandLine(t, "", nil, args...).must(t, code) }
	start(t.TempDir())
	do(exitOK, "topic", "create", "logs", "--addr", m.GRPCAddr())
	whole, err := m.Backup(t.Context(), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	do(exitOK, "backup", "create", "--exclude", "logs", "--exclude", "typo", "--http", m.HTTPAddr()).says(t, `matches --exclude "typo"`)
	const remedy = "--allow-partial and the --id of a backup that has it"
	if o := do(exitOK, "backup", "restore", dir, "--data", data); !strings.Contains(o.stdout, remedy) {
		t.Error(o.stdout)
	}
	start(data)
	if o := do(exitOK, "topic", "ls", "--addr", m.GRPCAddr()); !regexp.MustCompile(`logs.*\s-\n`).MatchString(o.stdout) {
		t.Error(o.stdout)
	}
	do(exitOK, "topic", "describe", "logs", "--addr", m.GRPCAddr())
	fill := []string{"backup", "restore", "--topic", "logs", "--http", m.HTTPAddr()}
	do(exitFailure, fill...).says(t, remedy)
	do(exitFailure, append(fill, "--id", whole.ID)...).says(t, remedy)
	do(exitOK, append(fill, "--id", whole.ID, "--allow-partial")...)

	if err := os.WriteFile(filepath.Join(dir, "backups", "29990101-000000-00000000.manifest"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	commandLine(t, "", nil, "backup", "restore", dir, "--data", t.TempDir()).says(t, "an earlier backup with --id")
}

// Goal: --if-new restores into a new directory and then leaves it alone, so that it can precede every start. It fails for a node with
// other data. Method: a node without others; the tests of package membership have those with.
func TestRestoreIfNew(t *testing.T) {
	location, original, data := t.TempDir(), t.TempDir(), t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: original, HTTP: "127.0.0.1:0", Backup: backup.Config{URL: location}})
	// This is the variable of a node that listens on all addresses, as in a pod.
	everywhere := "MILLSTREAM_HTTP_LISTEN=" + strings.Replace(m.HTTPAddr(), "127.0.0.1", "0.0.0.0", 1)
	s := &shell{Process: Process{Environ: []string{everywhere}}}
	if at, err := s.address("", httpDoor); at != m.HTTPAddr() {
		t.Errorf("commands connect to %s: %v", at, err)
	}
	commandLine(t, "", s.Environ, "backup", "create").must(t, exitOK)
	own := []string{"MILLSTREAM_BACKUP_URL=" + t.TempDir()}
	restore := func(options ...string) outcome {
		return commandLine(t, "", own, append([]string{"backup", "restore", location, "--if-new"}, options...)...)
	}
	for _, want := range []string{"^restored node 1", "^the node keeps its data.*\nrestored node 1"} {
		if printed := restore("--data", data).must(t, exitOK).stdout; !regexp.MustCompile(want).MatchString(printed) {
			t.Errorf("want %q: %s", want, printed)
		}
	}
	all, err := cluster.BackupStore{URL: location}.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	restore("--data", data, "--id", all[0].ID).must(t, exitOK) // the newest, which it has restored
	restore("--data", data, "--id", all[0].ID, "--local").must(t, exitFailure)
	restore("--data", data, "--id", "other").must(t, exitFailure).says(t, "began with another restore", "earlier values", "empty directories")
	restore("--data", data, "--exclude", "logs").must(t, exitFailure).says(t, "began with another restore")
	restore("--data", original).must(t, exitFailure).says(t, "did not begin with a restore")
	restore("--data", data, "--nodes", "a:7080").must(t, exitUsage).says(t, "the others join it")
	restore("--topic", "orders").must(t, exitUsage).says(t, "--data")
}

// Goal: after a restore that has lost records, --if-new lets the node start, and names the loss before every start. Without it the exit
// code tells. Method: delete the records of a backup.
func TestRestoreIfNewRepeatsLosses(t *testing.T) {
	location, data := t.TempDir(), t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}})
	if _, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "logs", Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Client().Produce(t.Context(), client.Record{Topic: "logs"}); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Backup(t.Context(), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(location, "data")); err != nil {
		t.Fatal(err)
	}
	restore := []string{"backup", "restore", location, "--allow-partial", "--data"}
	commandLine(t, "", nil, append(restore, t.TempDir())...).must(t, exitPartial)
	own := []string{"MILLSTREAM_BACKUP_URL=" + t.TempDir()}
	for range 2 {
		printed := commandLine(t, "", own, append(restore, data, "--if-new")...).must(t, exitOK).stdout
		if !strings.Contains(printed, "missing: logs/0") {
			t.Error(printed)
		}
	}
}

// Goal: a restored node that loses its directory does not go back behind its own backups, and both remedies work. Method: restore, back up,
// and restore into an empty directory; with the original's location and with another, and after the original has gone on.
func TestRestoreIfNewAfterLostVolume(t *testing.T) {
	for _, shared := range []bool{false, true} {
		location, own := t.TempDir(), filepath.Join(t.TempDir(), "not-yet")
		if shared {
			own = location
		}
		start := func(data, url string) *cluster.Member {
			return clustertest.Start(t, cluster.Config{DataDir: data, Backup: backup.Config{URL: url}})
		}
		backUp := func(m *cluster.Member) string {
			made, err := m.Backup(t.Context(), backup.Options{})
			if err != nil {
				t.Fatal(err)
			}
			return made.ID
		}
		restore := func(from, id, data, url string) outcome {
			return commandLine(t, "", []string{"MILLSTREAM_BACKUP_URL=" + url}, "backup", "restore", from, "--if-new", "--id="+id, "--data", data)
		}
		original, data := start(t.TempDir(), location), t.TempDir()
		if _, err := original.Client().CreateTopic(t.Context(), client.NewTopic{Name: "logs", Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		old := backUp(original)
		backUp(original) // a later backup of the same cluster is no obstacle
		restore(location, old, data, own).must(t, exitOK)
		newer := backUp(start(data, own))

		restore(location, old, data, own).must(t, exitOK) // it has its data
		restore(location, old, t.TempDir(), own).must(t, exitConflict).says(t, "restored before", "--id "+newer, "another backup.url")
		restore(own, newer, t.TempDir(), own).must(t, exitOK)
		restore(location, old, t.TempDir(), t.TempDir()).must(t, exitOK)
		last := backUp(original)
		restore(location, last, t.TempDir(), own).must(t, exitOK)              // a restore after a rehearsal
		if err := os.Remove(filepath.Join(own, "restores", old)); err != nil { // from here on only the backups tell
			t.Fatal(err)
		}
		if shared { // then the restored cluster was a rehearsal
			restore(location, old, t.TempDir(), own).must(t, exitOK)
		} else {
			restore(location, "", t.TempDir(), own).must(t, exitConflict).says(t, "--id "+newer)
			if err := os.WriteFile(filepath.Join(own, "backups", newer+".manifest"), []byte("damaged"), 0o600); err != nil {
				t.Fatal(err)
			}
			restore(location, old, t.TempDir(), own).must(t, exitOK).says(t, "backup "+newer+", which is later")
		}
	}
}

// Goal: a restored node that loses its directory before any backup of its own does not restore again, with or without the id, and the
// remedies work, once. Method: restore into empty directories; with the original's location and with another.
func TestRestoreIfNewHappensOnce(t *testing.T) {
	location := t.TempDir()
	original := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}})
	backUp := func() string {
		made, err := original.Backup(t.Context(), backup.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return made.ID
	}
	restore := func(id, url string) outcome {
		env := []string{"MILLSTREAM_BACKUP_URL=" + url}
		return commandLine(t, "", env, "backup", "restore", location, "--if-new", "--id="+id, "--data", t.TempDir())
	}
	for _, own := range []string{location, filepath.Join(t.TempDir(), "not-yet")} {
		id, records := backUp(), filepath.Join(own, "restores")
		record := filepath.Join(records, id)
		restore(id, own).must(t, exitOK)
		commandLine(t, "", nil, "backup", "prune", location, "--keep", "100", "--delete-unexplained").must(t, exitOK)
		for _, again := range []string{id, ""} {
			restore(again, own).must(t, exitConflict).says(t, "this restore was done before", record, "delete", "another backup.url")
			restore(again, t.TempDir()).must(t, exitOK)
		}
		if err := os.Remove(record); err != nil {
			t.Fatal(err)
		}
		restore("", own).must(t, exitOK)
		restore(id, own).must(t, exitConflict).says(t, record)
		restore("", own).must(t, exitConflict).says(t, record, filepath.Join(records, "newest"))

		newer := backUp()
		restore("", own).must(t, exitConflict).says(t, "a restore was done before", "name it with --id "+newer)
		restore(newer, own).must(t, exitOK)
	}
	restore("", "").must(t, exitUsage).says(t, "MILLSTREAM_BACKUP_URL")
}

// Goal: no node starts before its restore is recorded, a failed restore leaves no record, and the record follows backup.url. Later starts
// need no store. Method: take the backup's records away for a while; a link to nowhere makes a folder unwritable, also for root.
func TestRestoreIfNewRecordsBeforeTheStart(t *testing.T) {
	location, own, moved, data := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}})
	_, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "logs", Partitions: 1})
	check(err)
	_, err = m.Client().Produce(t.Context(), client.Record{Topic: "logs"})
	check(err)
	_, err = m.Backup(t.Context(), backup.Options{})
	check(err)
	restore := func(data, url string) outcome {
		return commandLine(t, "", []string{"MILLSTREAM_BACKUP_URL=" + url}, "backup", "restore", location, "--if-new", "--data", data)
	}
	check(os.Rename(filepath.Join(location, "data"), filepath.Join(location, "away")))
	restore(t.TempDir(), own).must(t, exitFailure).says(t, notRestored)
	check(os.Rename(filepath.Join(location, "away"), filepath.Join(location, "data")))

	records := filepath.Join(own, "restores")
	check(os.Symlink(filepath.Join("no", "where"), records))
	check(os.WriteFile(filepath.Join(data, recordedName), []byte(own), 0o600)) // an earlier node has left it
	for range 2 {
		restore(data, own).must(t, exitFailure).says(t, "complete, but not recorded", "keeps the data")
	}
	check(os.Remove(records))
	for _, url := range []string{own, moved} {
		restore(data, url).must(t, exitOK)
		restore(t.TempDir(), url).must(t, exitConflict)
	}
	check(os.RemoveAll(moved))
	check(os.WriteFile(moved, nil, 0o600))
	restore(data, moved).must(t, exitOK)
	restore(data, filepath.Join(moved, "below")).must(t, exitFailure).says(t, "present backup.url", "setting has changed")
}

// Goal: a node that has joined records the request of its receipt, and no id that it gets later. Method: a node's directory with such a
// receipt, and a new backup.url.
func TestJoinedNodeRecordsItsReceipt(t *testing.T) {
	location, own, data := t.TempDir(), t.TempDir(), t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}})
	if _, err := m.Backup(t.Context(), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	restore := func(id, url string) outcome {
		return commandLine(t, "", []string{"MILLSTREAM_BACKUP_URL=" + url}, "backup", "restore", location, "--if-new", "--id="+id, "--data", data)
	}
	restore("", t.TempDir()).must(t, exitOK)
	receipt := filepath.Join(data, receiptName)
	text, err := os.ReadFile(receipt)
	if err != nil {
		t.Fatal(err)
	}
	request, _, _ := strings.Cut(string(text), "\n")
	if err := replaceFile(receipt, []byte(request+"\n"+joinsReport)); err != nil {
		t.Fatal(err)
	}
	restore("never-restored", own).must(t, exitOK)
	if records, err := os.ReadDir(filepath.Join(own, "restores")); err != nil || len(records) != 1 || records[0].Name() != "newest" {
		t.Errorf("records: %v, %v", records, err)
	}
}

// Goal: a node that has joined a restored cluster starts when the request gets the backup's id. Method: its receipt.
func TestRestoreIfNewOfJoinedNode(t *testing.T) {
	receipt := filepath.Join(t.TempDir(), receiptName)
	s := &shell{Process: Process{Stdout: io.Discard}}
	request := func(id string) string { return "--id=" + id }
	for earlier, accepted := range map[string]bool{"": true, "a": true, "b": false} {
		if err := replaceFile(receipt, []byte(request(earlier)+"\n"+joinsReport)); err != nil {
			t.Fatal(err)
		}
		if err := s.repeatReport(receipt, "a", request); (err == nil) != accepted {
			t.Errorf("after --id=%q: %v", earlier, err)
		}
	}
}
