package standalone

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const partLimit = time.Hour

// RunParts runs the parts in a comma-separated list, each with its own result of setUp, and prints the table. A missing server ends it
// with a note.
func RunParts[B any](list string, parts map[string]func(B, context.Context), out *measure.Results, setUp func(*TB) B) error {
	names := strings.Split(list, ",")
	for _, name := range names {
		if parts[name] == nil {
			return fmt.Errorf("-parts: %q is none of %s", name, strings.Join(slices.Sorted(maps.Keys(parts)), ","))
		}
	}
	for _, name := range names {
		err := Run(func(t *TB) error {
			ctx, cancel := context.WithTimeout(context.Background(), partLimit)
			defer cancel()
			parts[name](setUp(t), ctx)
			return nil
		})
		if errors.Is(err, ErrMissing) {
			out.Note("left out: %v", err)
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	out.Table()
	return nil
}
