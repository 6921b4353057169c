package registry

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

// Topic holds the registry's rows.
const Topic = "_schemas"

// writeHeader is on each record that this registry writes. Its value is a random id of the write.
const writeHeader = "millstream.write"

// batchBytes is the size at which the rows of one decision are split into several appends. A row of the largest schema may have
// six times its size.
const batchBytes = 2 << 20

// retryBackoff is the backoff between two attempts of an append.
const retryBackoff = 50 * time.Millisecond

var errOvertaken = errors.New("another node has written first")

func topicConfigs() map[string]string {
	return map[string]string{config.KeyCleanupPolicy: "compact", config.KeyMaxMessageBytes: strconv.Itoa(config.MaxMaxMessageBytes)}
}

func (r *Registry) makeTopic(ctx context.Context) error {
	if _, err := r.o.Client.EnsureTopic(ctx, client.NewTopic{Name: Topic, Partitions: 1, Configs: topicConfigs()}); err != nil {
		return fmt.Errorf("make the topic %s: %w", Topic, err)
	}
	return nil
}

// claim rejects a topic that another registry has written, or that would lose rows. With adopt it repairs that instead.
func (r *Registry) claim(ctx context.Context, at position, adopt bool) error {
	if adopt {
		return r.o.Client.AlterConfigs(ctx, client.ConfigChange{Topic: Topic, Set: topicConfigs()})
	}
	if at.foreign {
		return schema.Refuse(schema.NotPermitted, "another registry has written the topic %s, so it is only read here; "+
			"stop that one, then run `millstream schema adopt`", Topic)
	}
	configs, err := r.o.Client.DescribeConfigs(ctx, Topic)
	if slices.ContainsFunc(configs, func(e client.ConfigEntry) bool { return e.Key == config.KeyCleanupPolicy && e.Value != "compact" }) {
		return schema.Refuse(schema.NotPermitted, "the topic %s would lose schemas with time, since its %s is not compact; "+
			"`millstream schema adopt` sets it", Topic, config.KeyCleanupPolicy)
	}
	return err
}

// append writes rows from an offset on. Only the deletion of a very large subject takes several batches.
func (r *Registry) append(ctx context.Context, at record.Offset, rows []schema.Row) error {
	for len(rows) > 0 {
		write := rand.Text()
		var batch []client.Record
		for size := 0; len(rows) > 0 && size < batchBytes; rows = rows[1:] {
			batch = append(batch, client.Record{
				Key: rows[0].Key, Value: rows[0].Value, Headers: []record.Header{{Key: writeHeader, Value: []byte(write)}},
			})
			size += len(rows[0].Key) + len(rows[0].Value) + len(writeHeader) + len(write)
		}
		began := r.o.Now()
		if err := r.appendBatch(ctx, at, batch); err != nil {
			return fmt.Errorf("write the topic %s: %w", Topic, err)
		}
		r.took, at = r.o.Now().Sub(began), at+record.Offset(len(batch))
	}
	return nil
}

// appendBatch retries until it knows whose records are at an offset.
func (r *Registry) appendBatch(ctx context.Context, at record.Offset, batch []client.Record) error {
	for unsure := false; ; unsure = true {
		err := r.o.Client.ProduceAt(ctx, client.Position{Topic: Topic, Offset: at}, batch...)
		switch code := fault.CodeOf(err); {
		case err == nil:
			return nil
		case code == fault.ConditionFailed && !unsure:
			return errOvertaken
		case code == fault.ConditionFailed: // perhaps because an earlier attempt succeeded
			if known, err := r.whose(ctx, at, writeOf(batch[0])); known {
				return err
			}
		case !code.Retryable():
			return err
		}
		if ended := backoff.Sleep(ctx, retryBackoff); ended != nil {
			return errors.Join(ended, err)
		}
	}
}

// whose returns errOvertaken unless the record at an offset belongs to this write. That is unknown until the record is committed.
func (r *Registry) whose(ctx context.Context, at record.Offset, write string) (known bool, whose error) {
	if end, err := r.committed(ctx); err != nil || end <= at {
		return false, nil
	}
	whose = errOvertaken
	err := r.scan(ctx, at, at+1, func(records []client.Record, _ record.Offset) error {
		if len(records) > 0 && writeOf(records[0]) == write {
			whose = nil
		}
		return nil
	})
	return err == nil, whose
}

// writeOf is empty for a record of another writer.
func writeOf(rec client.Record) string {
	for _, h := range rec.Headers {
		if h.Key == writeHeader {
			return string(h.Value)
		}
	}
	return ""
}
