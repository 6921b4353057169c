package client

import (
	"context"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: who waits for an application in vain hears why, also where his time ends during a try. Method: the second try ends it.
func TestTimeEndsDuringAQuery(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	tries := 0
	err := new(Client).whileStarting(ctx, true, func() error {
		if tries++; tries == 1 {
			return fault.New(fault.UnknownApp, "not yet")
		}
		cancel()
		return ctx.Err()
	})
	if fault.CodeOf(err) != fault.UnknownApp {
		t.Errorf("after %d tries: %v", tries, err)
	}
}
