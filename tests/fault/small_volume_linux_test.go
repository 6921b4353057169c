//go:build integration

package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a node with its defaults is of use on a volume of 96 MB: when it is full, writes are rejected with the reason, and
// continue soon after a topic was deleted. Method: fill a tmpfs through one topic, delete that, and write to another.
func TestSmallVolume(t *testing.T) {
	t.Parallel()
	v := newTmpfs(t, "96m")
	s := harness.StartServer(t, v.data())
	create(t, s.Kafka(), "small", "large")
	var acked journal
	rng := rand.New(rand.NewPCG(*seed, 16))
	var err error
	harness.Await(t, limit, func() bool {
		err = write(t, s.Kafka(), "large", newValue(rng, 900_000), &journal{})
		return err != nil
	}, "a refused write")
	if !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("a write on a full disk ends with %v", err)
	}
	c := connect(t, s.Kafka(), kgo.RequestRetries(0))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if answer, err := kadm.NewClient(c).DeleteTopics(ctx, "large"); err != nil || answer.Error() != nil {
		t.Fatal(err, answer)
	}
	for range 10 {
		value := newValue(rng, 900_000)
		harness.Await(t, limit, func() bool {
			return write(t, s.Kafka(), "small", value, &acked) == nil
		}, "room for a write; the log:\n%s", s.Log())
	}
	served(t, s, &acked, "a topic was deleted")
	s.Stop()
}
