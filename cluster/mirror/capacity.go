package mirror

import "context"

// Capacity tells a dry run whether topics would fit into a Target. It changes nothing.
type Capacity interface {
	// Check returns why Logs.Create would fail, for each topic in order.
	Check(ctx context.Context, topics []NewTopic) []error
	// FreeBytes estimates how many bytes of records the disks can still take, with each byte counted once for all its replicas.
	FreeBytes(ctx context.Context) (int64, error)
}
