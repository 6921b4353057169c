package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: a cluster before Kafka 0.11 is rejected when the mirror is added. Method: the versions of Metadata of 0.10.2 and 0.11.
func TestMirrorRejectsAncientBrokers(t *testing.T) {
	for version, blamed := range map[int16]string{2: "bootstrap.servers", 4: ""} {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), version)
		other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.MaxVersions(versions))
		must(t, err)
		t.Cleanup(other.Close)
		connecttest.Blames(t, Mirror(), connect.Config{"bootstrap.servers": other.ListenAddrs()[0], "source.topics": "t"}, blamed)
	}
}
