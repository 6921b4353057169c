package host

import (
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/topology/query"
)

// Goal: instances of a job with different builds query each other's stores. Method: committed samples, named by their paths, are
// decoded and encoded again.
func TestPeerQueriesStay(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt",
		promise.JSON[peerRequest[query.Get]](rowPath+"-request"), promise.JSON[peerResponse[query.Got]](rowPath+"-response"),
		promise.JSON[peerRequest[query.Scan]](pagePath+"-request"), promise.JSON[peerResponse[query.Page]](pagePath+"-response"))
}
