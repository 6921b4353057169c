package schemajson

import (
	"context"

	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// ForDisplay returns Converter.Decode for one request that only shows the JSON. It waits for the registry no longer than ctx allows.
func ForDisplay(ctx context.Context, r registered.Registry, compile readable.Compiler) func([]byte) ([]byte, error) {
	c := New(requestRegistry{r, ctx}, Codecs{Decoder: compile})
	return func(b []byte) ([]byte, error) { return OnlyJSON(c.Decode(b)) }
}

// requestRegistry reads with the context of a request, since a registered.Reader takes none.
type requestRegistry struct {
	registered.Registry
	ctx context.Context
}

func (r requestRegistry) Schema(_ context.Context, id schema.ID) (schema.Schema, error) {
	return r.Registry.Schema(r.ctx, id)
}

func (r requestRegistry) Version(_ context.Context, subject string, n schema.Number, w schema.Which) (schema.Version, error) {
	return r.Registry.Version(r.ctx, subject, n, w)
}
