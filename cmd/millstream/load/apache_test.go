//go:build integration

package load

import (
	"testing"

	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: bench works against Apache Kafka. Method: that of TestKafkaDoor.
func TestKafkaDoorAtApacheKafka(t *testing.T) { kafkaDoor(t, kafkaserver.Start(t)) }
