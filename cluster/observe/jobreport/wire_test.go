package jobreport

import (
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: a node reads the reports of a job of another build. Method: committed samples are decoded and encoded again.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt", promise.JSON[Report]("job-report"))
}
