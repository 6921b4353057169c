//go:build node || integration

package cluster

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds understand each other during a rolling upgrade. Method: a committed sample of every codec number,
// and of the reports that travel inside message 61, is decoded and encoded again. The controls are in package promise.
func TestWireFormatStays(t *testing.T) {
	messages := []promise.Message{
		promise.JSON[live.Part](sampler.LiveReport), promise.JSON[live.Actors](sampler.ActorsReport),
		promise.JSON[trace.Request](status.TraceReport + "-request"), promise.JSON[[]trace.Response](status.TraceReport),
		promise.JSON[[]app.NodeWorkers](workerapps.StatusReport),
	}
	for _, c := range peers.Codecs(promise.Now) {
		m := promise.Message{Name: fmt.Sprint(c.Number), Type: c.Type, Encode: c.Encode, Decode: c.Decode}
		if c.Bulk {
			m.Encode = func(message any) ([]byte, error) {
				b, err := c.Encode(message)
				if err != nil {
					return nil, err
				}
				return b[actors.LetterRoom:], nil
			}
		}
		messages = append(messages, m)
	}
	promise.KeepMessages(t, "testdata/promised_messages.txt", messages...)
}
