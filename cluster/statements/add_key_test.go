//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: an INSERT warns if its rows without a key were accepted although ADD PRIMARY KEY has configured the topic. Method: the
// configuration arrives after the rows, while an open transaction makes the INSERT wait. The control has no such change.
func TestInsertWarnsOfAddedKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for i, c := range []struct{ rows, policy string }{{"(1)", "compact"}, {"(1), (2)", "compact"}, {"(1)", "delete"}} {
			name := fmt.Sprint("t", i)
			w.do(inPostgres + "CREATE TABLE " + name + " (id int)")
			configured := make(chan error, 1)
			w.ok(w.m.Client().Transact(w.ctx, name, func(tx *client.Tx) error {
				if _, err := tx.Produce(w.ctx, client.Record{Topic: name, Value: []byte(`{"id":0}`)}); err != nil {
					return err
				}
				time.AfterFunc(time.Second, func() {
					configured <- w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: name, Set: map[string]string{"cleanup.policy": c.policy}})
				})
				notes := fmt.Sprint(w.do("INSERT INTO " + name + " VALUES " + c.rows).Notes)
				if strings.Contains(notes, "write them again") != (c.policy == "compact") {
					t.Errorf("%v: %s", c, notes)
				}
				return <-configured
			}))
		}
	})
}
