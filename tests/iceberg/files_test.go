//go:build integration

package iceberg

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/lakereaders"
)

func pathOf(url string) string { return strings.TrimPrefix(url, "file://") }

// compareFolder checks that a table's folder has the referenced files, and no others.
func compareFolder(files lakereaders.Files) error {
	referenced, unreferenced := map[string]bool{}, []string{}
	for _, url := range files.Referenced {
		referenced[pathOf(url)] = true
	}
	err := filepath.WalkDir(path.Dir(path.Dir(pathOf(files.Data[0]))), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !referenced[name] {
			unreferenced = append(unreferenced, name)
		}
		delete(referenced, name)
		return err
	})
	if err == nil && len(referenced)+len(unreferenced) > 0 {
		err = fmt.Errorf("%d files are missing and %d unreferenced: %.500s", len(referenced), len(unreferenced),
			fmt.Sprint(referenced, unreferenced))
	}
	return err
}

// checkFiles waits until the sink is idle, and has expired all snapshots but the current one.
func (w *world) checkFiles(table string, commits int) {
	w.t.Helper()
	var files lakereaders.Files
	w.await(func() (err error) {
		if files, err = w.readers[0].Files(w.sink, table); err != nil || files.Snapshots > 1 {
			return fmt.Errorf("%s has %d snapshots: %v", table, files.Snapshots, err)
		}
		return compareFolder(files)
	})
	said := fmt.Sprintf("%s has had %d snapshots, and has %d data files, %d delete files, %d manifests and %d files in all",
		table, files.Sequence, len(files.Data), len(files.Deletes), files.Manifests, len(files.Referenced))
	if w.t.Log(said); files.Sequence < commits || len(files.Data) > 40 || len(files.Deletes) > 30 || files.Manifests > 40 {
		w.t.Error(said)
	}

	// The negative controls.
	lost := pathOf(files.Data[0])
	if err := os.Link(lost, lost+"~"); err != nil || compareFolder(files) == nil {
		w.t.Errorf("an unreferenced file is not found: %v", err)
	}
	if err := errors.Join(os.Remove(lost+"~"), os.Remove(lost)); err != nil || compareFolder(files) == nil {
		w.t.Errorf("a missing file is not found: %v", err)
	}
}

// Goal: maintenance bounds the files of a table, deletes all that it no longer needs, and no other. Method: with a buffer of one byte,
// each of 1,000 records is a commit of an upserted table, and a file of an appended one. PyIceberg lists their files.
func TestThousandCommits(t *testing.T) {
	t.Parallel()
	const commits = 1000
	w, compact := newWorld(t, inFolder, 1), "compact"
	appended, upserted := w.feed("appended", nil), w.feed("upserted", map[string]*string{"cleanup.policy": &compact})
	w.putSink(settings{
		"topics": "appended,upserted", "buffer.bytes": "1", "iceberg.control.commit.interval-ms": "10", "snapshot.retention.ms": "500",
	})
	latest := map[int]row{}
	for part := range 10 { // each has the whole time limit
		var changes []*kgo.Record
		for i := range commits / 10 {
			n := part*commits/10 + i
			key := n * n % 499
			change := &kgo.Record{Topic: upserted.topic, Partition: int32(key % 3), Key: fmt.Append(nil, key)}
			if delete(latest, key); part == 0 || n%7 != 0 { // a tombstone before the first row would be no commit
				change.Value, latest[key] = fmt.Appendf(nil, `{"id":%d,"n":%d}`, key, n), row{"id": fmt.Sprint(key), "n": fmt.Sprint(n)}
			}
			changes = append(changes, change)
		}
		if err := upserted.client.ProduceSync(t.Context(), changes...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		appended.send(len(changes), jsonEvent(0))
		w.awaitTask("lags", func(task report.TaskState) bool { return task.Records >= int64(2*len(appended.want)) })
	}
	appended.await()
	w.awaitRows(upserted.topic, slices.Collect(maps.Values(latest)), ownColumns...)
	w.checkFiles(appended.topic, 10)
	w.checkFiles(upserted.topic, commits)
}
