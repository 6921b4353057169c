package link

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds read each other's frames. Method: the name of the protocol and the header of each kind of frame,
// against the list of what was released. The payloads are in the list of proto/peer/v1.
func TestFramesStay(t *testing.T) {
	have := []string{"ALPN " + laneProtocol, fmt.Sprint("payload of taken: bytes ", takenBytes)}
	for name, kind := range map[string]frameKind{
		"greeting": frameGreeting, "batch": frameBatch, "alive": frameAlive, "taken": frameTaken, "end": frameEnd, "denied": frameDenied,
	} {
		have = append(have, fmt.Sprintf("header of %s: % x", name, appendFrameHeader(nil, kind, 0x010203)))
	}
	promise.Keep(t, "testdata/promised_frames.txt", have)
}
