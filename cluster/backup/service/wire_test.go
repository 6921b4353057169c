package service

import (
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds make a backup together. Method: committed samples are decoded and encoded again.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt",
		promise.JSON[request]("backup-request"), promise.JSON[response]("backup-response"), promise.JSON[part]("backup-part"),
		promise.JSON[Activity]("backup-activity"))
}
