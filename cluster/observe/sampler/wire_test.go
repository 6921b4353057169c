package sampler

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds read each other's lags and health. Method: committed samples are decoded and encoded again. Those
// of the exported reports are in package cluster.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt",
		promise.JSON[live.Part](lagsReport), promise.JSON[[]app.DegradedEntry](degradedReport), promise.JSON[advisories](advisoriesReport))
}
