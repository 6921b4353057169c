//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: an append that was prepared before a growth fails after another node's fence. Method: both happen right after its check of the
// count. The control has no fence.
func TestWritesAreFencedAfterGrowth(t *testing.T) {
	node, who := clustertest.Start(t, cluster.Config{SQL: &statements.Config{}}), caller.Local("test")
	port := statements.PortOf(node.SQL())
	for name, want := range map[string]error{"fenced": atomicwrite.ErrConflict, "control": nil} {
		if _, err := node.Client().EnsureTopic(t.Context(), client.NewTopic{Name: name, Partitions: 1}); err != nil {
			t.Fatal(err)
		}
		old, _ := port.Topic(who, broker.TopicRef{Name: name})
		grown := false
		current := func(ctx context.Context) error {
			if grown {
				return atomicwrite.ErrConflict
			}
			grown = true
			if err := node.Client().AddPartitions(ctx, name, 2); err != nil || want == nil {
				return err
			}
			topic, _ := port.Topic(who, broker.TopicRef{Name: name})
			if err := atomicwrite.New(port, who, 2).Fence(ctx, topic); err != nil {
				t.Error(err)
			}
			return nil
		}
		records := []atomicwrite.Record{{Record: record.Record{Key: []byte("k"), Value: []byte("1")}}}
		condition := atomicwrite.Condition{Read: atomicwrite.Ends{0}, Current: current}
		err := atomicwrite.New(port, who, 1).AppendIf(t.Context(), old, records, condition)
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
}

// Goal: a record that is placed with the old count after a change of its row wins, or readers are warned. Method: write it after an UPDATE
// and a DELETE, with the present time and an earlier one, and read the table and views from before and after the growth.
func TestLateRecordAfterGrowth(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		key := movingKey()
		for i, c := range []struct {
			change string
			age    time.Duration
			rows   string
		}{
			{"UPDATE %s SET n = 2", 0, "[3]"}, {"UPDATE %s SET n = 2", time.Minute, "[2]"},
			{"DELETE FROM %s", 0, "[3]"}, {"DELETE FROM %s", time.Minute, "[]"},
		} {
			name := fmt.Sprint("t", i)
			w.topic(name, 1)
			w.do(fmt.Sprintf(`CREATE TABLE %s (k VARCHAR PRIMARY KEY, n INT); INSERT INTO %[1]s VALUES ('%s', 1);
				CREATE MATERIALIZED VIEW %[1]s_old AS SELECT k, n FROM %[1]s; FLUSH`, name, key))
			w.ok(w.m.Client().AddPartitions(w.ctx, name, 2))
			w.do(fmt.Sprintf("CREATE MATERIALIZED VIEW %s_new AS SELECT k, n FROM %[1]s;", name) + fmt.Sprintf(c.change, name) + "; FLUSH")
			<-time.After(time.Second) // the clock is fake
			w.produce(client.Record{Topic: name, Key: key, Value: []byte(`{"n":3}`)}.Timed(time.Now().Add(-c.age).UnixMilli()).At(0))
			w.do("FLUSH")
			for _, reader := range []string{name, name + "_old", name + "_new"} {
				a := &answer{begun: make(chan struct{})}
				end, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT n FROM " + reader}, a)
				w.ok(err)
				w.equal(a.rows, c.rows)
				w.has(slices.Concat([]string{reader}, a.header.Notes, end.Notes), "is a guess from timestamps")
			}
		}
	})
}

// movingKey returns a key that leaves partition 0 when its topic gets a second one.
func movingKey() []byte {
	key := []byte("a")
	for record.PartitionFor(key, 2) == 0 {
		key[0]++
	}
	return key
}

// Goal: a change of a grown table never overwrites a record that it has not read. Method: one reaches the old partition long after the
// fence, with each kind of timestamp. The control has another key.
func TestOldPartitionIsAlwaysChecked(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		port, who, key := statements.PortOf(w.m.SQL()), caller.Local("test"), movingKey()
		writer := atomicwrite.New(port, who, 2)
		for _, name := range []string{"LogAppendTime", "CreateTime"} {
			_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{
				Name: name, Partitions: 2, Configs: map[string]string{"message.timestamp.type": name},
			})
			w.ok(err)
			topic, _ := port.Topic(who, broker.TopicRef{Name: name})
			w.ok(writer.Fence(w.ctx, topic))
			<-time.After(10 * time.Minute)
			w.produce(client.Record{Topic: name, Key: key}.At(0))
			for _, c := range []struct {
				conflicts bool
				want      error
			}{{false, nil}, {true, atomicwrite.ErrConflict}} {
				condition := atomicwrite.Condition{Read: atomicwrite.Ends{1, 1}, Conflicts: func(r *record.Record) bool {
					return c.conflicts && r.Value == nil // not the record of the control
				}}
				err = writer.AppendIf(w.ctx, topic, []atomicwrite.Record{{Record: record.Record{Key: key, Value: key}, Partition: 1}}, condition)
				if !errors.Is(err, c.want) {
					t.Errorf("%s: %v, want %v", name, err, c.want)
				}
			}
		}
	})
}
