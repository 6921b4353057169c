//go:build integration

package iceberg

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

var expiredSnapshot = regexp.MustCompile(`"snapshot-ids":\[(\d+)`)

// Goal: a snapshot that is tagged while the sink expires it stays readable. Method: a proxy holds back the first expiry, and sets the tag.
func TestTagDuringExpiry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, external, 1)
	var isTagged atomic.Bool
	w.proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		body, _ := io.ReadAll(r.Body) // after an error, the proxy finds the body too short
		r.Body = io.NopCloser(bytes.NewReader(body))
		if found := expiredSnapshot.FindSubmatch(body); found != nil && !isTagged.Swap(true) {
			tag := textOf(row{"requirements": []row{}, "updates": []row{
				{"action": "set-snapshot-ref", "ref-name": "audit", "type": "tag", "snapshot-id": json.Number(found[1])},
			}})
			response, err := http.Post(w.catalog.URI+r.URL.Path, "application/json", strings.NewReader(tag))
			if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
				t.Errorf("set the tag: %v, %v", response, err)
			}
		}
		return seaweedfs.NoFault
	})
	f := w.feed("events", nil)
	w.putSink(settings{"topics": "events", "snapshot.retention.ms": "1"})
	for range 15 { // enough to merge the first files away
		f.send(2, jsonEvent(0))
		w.await(func() error { return w.hasRows(f) })
	}
	file := regexp.MustCompile(`s3://\S+\.json`).FindString(w.awaitWarning(`lost its tag or branch "audit"`))
	if rows, err := w.readers[0].RowsOfTag(file, "audit"); err != nil || len(rows) == 0 || len(rows) > 2 {
		t.Errorf("the tag has %d rows: %v", len(rows), err)
	}
	f.await()
}
