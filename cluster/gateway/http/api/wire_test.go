//go:build node || integration

package api

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds read each other's logs. Method: committed samples are decoded and encoded again.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt", promise.JSON[logRequest]("logs-request"), promise.JSON[logbuffer.Page]("logs"),
		promise.JSON[NodeReport]("node"))
}
