//go:build node || integration

package api_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// beginTransaction leaves a transaction open with a record in each topic. commit tries to end it.
func (d testNode) beginTransaction(id string, topics ...string) (commit func() error) {
	d.t.Helper()
	written, end, result := make(chan error, 1), make(chan struct{}), make(chan error, 1)
	c := d.NewClient(client.WithTransactionTimeout(limit))
	go func() {
		defer close(written)
		result <- c.Transact(d.ctx, id, func(tx *client.Tx) (err error) {
			for i := 0; err == nil && i < len(topics); i++ {
				_, err = tx.Produce(d.ctx, client.Record{Topic: topics[i], Value: []byte("open")})
			}
			written <- err
			<-end
			return err
		})
	}()
	commit = sync.OnceValue(func() error {
		close(end)
		return errors.Join(<-result, c.Close())
	})
	d.t.Cleanup(func() { _ = commit() })
	check(d.t, <-written)
	return commit
}

// Goal: an open transaction shows what it holds back, and an abort releases that. Method: records before and after its own.
func TestAdminTransactions(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{AutoCreateTopics: true})
	d.want(200, `"transactions":[]`, "GET transactions", "")
	d.want(200, "", "POST topics/t/records", "before")
	commit := d.beginTransaction("pay/1", "t", "u")
	d.want(200, "", "POST topics/t/records", "after")
	d.want(200, `"partitions":{"t":[0],"u":[0]}`, "GET transactions", "")
	var shown struct {
		StartMs int64 `json:"start_ms"`
	}
	const path = "transactions/pay%2F1"
	check(t, json.Unmarshal([]byte(d.want(200, `{"topic":"t","partition":0,"first_offset":1,"held_back":2}`, "GET "+path, "")), &shown))

	known, err := d.Client().OpenTransactions(d.ctx, "t")
	check(t, err)
	d.want(409, "no such transaction hangs", "POST hanging-transactions/abort", fmt.Sprintf(
		`{"topic":"t","producer":%d,"epoch":%d,"first_offset":1,"last_write_ms":%d}`, known[0].Producer, known[0].Epoch, known[0].LastWriteMs))
	d.want(409, "ended meanwhile", "POST "+path+"/abort", fmt.Sprintf(`{"start_ms":%d}`, shown.StartMs-1))
	d.finds("before", "topics/t/records")
	d.want(204, "", "POST "+path+"/abort", fmt.Sprintf(`{"start_ms":%d}`, shown.StartMs))
	d.finds("before after", "topics/t/records")
	d.until(`"transactions":[]`, "GET transactions")
	if commit() == nil {
		t.Error("the aborted transaction has committed")
	}
	d.want(404, "", "GET transactions/none", "")
}
