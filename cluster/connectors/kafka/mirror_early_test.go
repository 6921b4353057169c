//go:build node || integration

package kafka_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/worker"
)

// Goal: a consumer without membership that starts before its group is copied, and so resets to the end, skips no record. Method: the other
// cluster fails to list its groups for a while; the test sends the requests of such a consumer. The partitions are in two tasks.
func TestMirrorCopiesGroupsBeforeRecords(t *testing.T) {
	there := sitetest.New(t)
	w := &metadataWorld{t: t, here: clustertest.Start(t, withMirrorPlugin(cluster.Config{Kafka: "127.0.0.1:0"}))}
	w.settings = map[string]string{
		"connector.class": "mirror", "bootstrap.servers": there.Addresses[0], "refresh.interval.ms": "100", "tasks.max": "2",
	}
	sitetest.Must(t, there.Source.CreateTopic("a", 2, nil))
	there.Produce("a", 0, "u v w x y")
	there.Produce("a", 1, "u v w")
	sitetest.Must(t, there.Source.DeleteRecords("a", 0, 2))
	w.commit(there.Admin, "flink", 3)
	outage := there.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListGroups}, Err: kerr.UnknownServerError, Count: -1})
	w.put()
	w.becomes("true", func() (any, error) {
		s, err := worker.MirrorsOf(w.here.Connect()).Status(t.Context(), w.who, "old")
		return strings.Contains(fmt.Sprint(s), "the groups are copied before"), err
	})

	consumer := kadm.NewClient(w.client(w.here))
	ends := func() (any, error) {
		listed, err := consumer.ListEndOffsets(t.Context(), "a")
		return []int64{listed["a"][0].Offset, listed["a"][1].Offset}, cmp.Or(err, listed.Error())
	}
	w.groupBecomes("flink", "nothing")
	if got, err := ends(); err != nil || fmt.Sprint(got) != "[2 0]" {
		t.Fatalf("the consumer would begin at %v, and not at the starts: %v", got, err)
	}
	outage.Remove()
	w.becomes("[5 3]", ends)
	w.groupBecomes("flink", "3 -1 m")
	w.warnsOf()
}
