//go:build node || integration

package cluster

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// resultTexts collects the texts of a result.
type resultTexts []string

func (*resultTexts) Begin(statements.Header) error { return nil }
func (*resultTexts) Flush() error                  { return nil }

func (c *resultTexts) Row(r row.Row, _ bool) error {
	*c = append(*c, r[0].Text)
	return nil
}

// Goal: an erased record leaves a table's index without another read, and a restart keeps the rows. Method: a node in fake time.
func TestErasureReachesIndex(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := streamUser{t, startGroups(t, Config{SQL: &statements.Config{}}).Member, "words"}
		u.create(1, nil)
		refusedWith(t, "records", u.produce(record.CodecNone, nil, worded("other"), worded("secret")), fault.None)
		_, err := u.m.SQL().Execute(t.Context(), statements.Request{
			Who: own.Who, Text: "CREATE TABLE t (k VARCHAR PRIMARY KEY, v VARCHAR) WITH (KAFKA_TOPIC = 'words', FORMAT = 'KAFKA')",
		})
		refusedWith(t, "the table", err, fault.None)
		rows := func() (all resultTexts) {
			_, err := u.m.SQL().Query(t.Context(), statements.Request{Who: own.Who, Text: "SELECT v FROM t"}, &all)
			refusedWith(t, "the query", err, fault.None)
			return all
		}
		u.is("the rows", rows(), "[other secret]")
		u.is("the index", stateHas(t, u.m.dir, "secret"), "true")
		refusedWith(t, "the erasure", u.erase(1), fault.None)
		u.awaitErased()
		<-time.After(10 * time.Second) // the time that the manual promises
		u.is("the files", stateHas(t, u.m.dir, "secret"), "false")
		u.is("the rows", rows(), "[other]")
		refusedWith(t, "the stop", u.m.Close(), fault.None)
		u.m = startGroups(t, Config{DataDir: u.m.dir, SQL: &statements.Config{}}).Member
		u.is("after a restart", rows(), "[other]")
	})
}

// stateHas reports whether a word stands in a file of the state databases.
func stateHas(t *testing.T, dir, word string) (has bool) {
	synctest.Wait()
	err := filepath.WalkDir(filepath.Join(dir, datadir.StateFolder), func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(name)
		has = has || bytes.Contains(b, []byte(word))
		return err
	})
	refusedWith(t, "the search", err, fault.None)
	return has
}
