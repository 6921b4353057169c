package directory

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors/scrub"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/internal/damage"
	"github.com/millstream-io/millstream/proto/record"
)

// StartScrubber has the logs of all replicas verified once in each interval; a negative one means never. read hears of the verified
// bytes, and passed of the end of each pass.
func (d *Directory) StartScrubber(interval time.Duration, read func(bytes int), passed func()) error {
	if interval < 0 {
		return nil
	}
	d.c.System.Register(scrub.Kind(scrub.Ports{
		Store:    &damage.Store{LogStore: d.c.Storage.Log.Uncached(), Damage: d.c.Storage.Damage},
		Replicas: func() []record.ReplicaID { return d.here.Load().IDs() },
		Interval: interval, Read: read, Passed: passed,
	}, supervise.Task()))
	if _, err := d.c.System.Activate(scrub.KindName, "log", 1); err != nil {
		return fmt.Errorf("start the scrubber: %w", err)
	}
	return nil
}
