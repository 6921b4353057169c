package capture

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the remedy for a lost log can be pasted. Method: offsets that lack the log's.
func TestRemedyNamesConnector(t *testing.T) {
	from := connect.Resume{Positions: map[string]connect.Position{"other": {}}}
	err := NewSource(connect.Task{Connector: "orders-in"}, &Settings{}, nil).Open(t.Context(), from)
	if !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), "connect offsets orders-in --reset") {
		t.Error(err)
	}
}
