package metasync

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Goal: a promotion names a table about whose growth it has not heard, unless the other cluster is Apache Kafka. Method: ListOffsets fails,
// with and without the request that tells them apart. The control precedes the failure.
func TestUnansweredGrowth(t *testing.T) {
	for _, isKafka := range []bool{false, true} {
		t.Run(fmt.Sprint("isKafka=", isKafka), func(t *testing.T) {
			versions := kversion.Stable()
			if !isKafka {
				versions.SetMaxKeyVersion(kmsg.AlterReplicaLogDirs.Int16(), -1)
			}
			w := newWorld(t, nil, kfake.MaxVersions(versions))
			w.create("a", 2, "cleanup.policy=compact")
			w.refresh()
			isNamed := func() bool {
				warnings, _ := Finish(t.Context(), w.request(), nil)
				return strings.Contains(fmt.Sprint(warnings), "topic a: "+unknownGrowth.what)
			}
			w.equal("named with a response", isNamed(), "false")
			w.fail(kmsg.ListOffsets, kerr.UnknownServerError, kfake.Fault{})
			w.equal("named without one", isNamed(), fmt.Sprint(!isKafka))
		})
	}
}
