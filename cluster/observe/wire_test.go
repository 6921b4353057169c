package observe

import (
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds read each other's metrics. Method: committed samples are decoded and encoded again.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt", promise.JSON[part]("metrics"))
}
